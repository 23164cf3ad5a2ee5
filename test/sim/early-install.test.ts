/** A node that has applied all staged shares of a transaction shows its rows, before any record is written. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { countTrips } from '../sql/gateway/count-trips.ts'
import { recover } from './operations/quorum-loss.ts'
import { runScenario } from './operations/scenario.ts'

const write = 'update t set v = v + 1 where k in (1, 11)'
const storeOf = (cluster: SimCluster, node: number) => cluster.opened(node).opened.store
const replicasAt = (cluster: SimCluster, node: number) =>
  [...storeOf(cluster, node).host.replicas.values()].sort((a, b) =>
    Buffer.compare(a.partition.start, b.partition.start),
  )
const preparesAt = (cluster: SimCluster, node: number) =>
  replicasAt(cluster, node).flatMap((one) => [...storeOf(cluster, node).machine.state(one).prepared.values()])
const values = async (cluster: SimCluster, node: number) =>
  (await cluster.connect(node).sql`select v from t where k in (1, 11)`).map(({ v }) => v)

/** Node 1 leads the partitions of keys 1 and 11. */
async function prepare(cluster: SimCluster) {
  await cluster.connect(1).script(`create table t (k int primary key, v int);
    insert into t select i, 0 from generate_series(1, 20) i`)
  await cluster.splitAt('t', 10)
  for (const at of [0, 1]) await cluster.transferPartition(at, 1)
  await cluster.advance('2s')
  return cluster
}
const start = async () => prepare(await simCluster({ nodes: 3 }))

function neverRecord(cluster: SimCluster) {
  for (const node of cluster.nodes) storeOf(cluster, node).resolution.record = () => new Promise<never>(() => {})
}

/** The node's replica of key 11 ignores Raft messages until this is disposed of. */
function stall(cluster: SimCluster, node: number) {
  const replica = replicasAt(cluster, node).at(-1)!
  replica.step = () => {}
  return { [Symbol.dispose]: () => void Reflect.deleteProperty(replica, 'step') }
}

test('reads and writes through any node do not wait for the record', async () => {
  await using cluster = await start()
  neverRecord(cluster)
  for (const node of cluster.nodes) {
    await cluster.connect(node).query(write)
    for (const reader of cluster.nodes) assert.deepEqual(await values(cluster, reader), [node, node])
  }
  await cluster.advance('300ms')
  assert.equal(await countTrips(cluster, () => values(cluster, 3)), 0)
})

test('a commit over two partitions of one leader takes one write of the log, and leaves nothing behind', async () => {
  await using cluster = await start()
  const { log } = storeOf(cluster, 1).host
  const before = log.stats().groups
  for (let i = 0; i < 30; i++) await cluster.connect(1).query(write)
  await cluster.advance('300ms')
  const groups = log.stats().groups - before
  assert.ok(groups <= 30 + 12, `${groups} log groups`)
  for (const node of cluster.nodes) assert.deepEqual(preparesAt(cluster, node), [])
})

test('a share is not installed while another is missing', async () => {
  await using cluster = await start()
  using _ = stall(cluster, 3)
  await cluster.connect(1).query(write)
  await cluster.advance('50ms')
  const installed = (node: number) => preparesAt(cluster, node).map((one) => one.isInstalled)
  assert.deepEqual([installed(2), installed(3)], [[true, true], [false]])
})

for (const [name, leader] of [
  ['the same leader', 1],
  ['the next leader', 2],
] as const)
  test(`a replica that lacks the other share orders the rows before a later write of ${name}`, async () => {
    await using cluster = await start()
    {
      using _ = stall(cluster, 3)
      neverRecord(cluster)
      await cluster.connect(1).query(write)
      await cluster.advance('20ms')
      await cluster.transferPartition(0, leader)
      await cluster.connect(1).query('update t set v = 5 where k = 1')
      await cluster.advance('20ms')
      void storeOf(cluster, 3).engine.flush()
      await cluster.advance('50ms')
    }
    await cluster.advance('1s')
    await cluster.transferPartition(0, 3)
    assert.deepEqual(await values(cluster, 3), [5, 1])
  })

test('a leader whose install entry was lost with its term logs it again', async () => {
  await using cluster = await start()
  neverRecord(cluster)
  await cluster.connect(1).query(write)
  const state = storeOf(cluster, 1).machine.state(replicasAt(cluster, 1).at(-1)!)
  for (const one of state.prepared.values()) one.announcedTerm = replicasAt(cluster, 1).at(-1)!.raft.term
  for (const node of [2, 1]) await cluster.transferPartition(1, node)
  await cluster.connect(1).query('update t set v = 5 where k = 11')
  assert.equal([...state.prepared.values()][0].isAnnounced, true)
})

test('a split does not wait for the deferred record', async () => {
  await using cluster = await start()
  await cluster.connect(1).query(write)
  const began = cluster.now
  await cluster.splitAt('t', 15)
  assert.ok(cluster.now - began < 150, `${cluster.now - began} ms`)
})

test('recovery after quorum loss discards installed rows whose other share is lost', async () => {
  const { violations } = await runScenario({ seed: '1' }, async (scenario) => {
    const { cluster } = scenario
    await cluster.boot()
    await prepare(cluster)
    neverRecord(cluster)
    stall(cluster, 3)
    await cluster.connect(1).query(write)
    await cluster.connect(1).query('update t set v = 5 where k = 2')
    await cluster.advance('100ms')
    for (const node of cluster.nodes) await cluster.crash(node)
    await recover(scenario, [3])
    await cluster.restart(3)
    assert.deepEqual(await values(cluster, 3), [0, 0])
  })
  assert.deepEqual(violations, [])
})
