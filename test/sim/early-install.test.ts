/** Joint commits: a node that has all shares of a transaction shows its rows, and later entries settle many at once. */
import assert from 'node:assert/strict'
import { beforeEach, test } from 'node:test'
import { probeCounts, setKnobs } from '../../src/base/index.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { countTrips } from '../sql/gateway/count-trips.ts'
import { recover } from './operations/quorum-loss.ts'
import { runScenario } from './operations/scenario.ts'

beforeEach(() => setKnobs({ sharedLogs: false }))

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
  for (const node of cluster.nodes) {
    storeOf(cluster, node).leaseholder.settlement.add = () => {}
    storeOf(cluster, node).resolution.record = () => new Promise<never>(() => {})
  }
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

test('a commit takes one entry in each partition, and replicas store its rows once', async () => {
  await using cluster = await start()
  const entries = () => replicasAt(cluster, 1).reduce((sum, { raft }) => sum + raft.lastIndex, 0)
  const before = entries()
  probeCounts.clear()
  for (let i = 0; i < 40; i++) await cluster.connect(1 + (i % 3)).query(write)
  await cluster.advance('300ms')
  assert.ok(entries() - before <= 2 * 40 + 16, `${entries() - before} entries`)
  // The simulated network sometimes delivers the two commit indexes apart.
  const stored = probeCounts.get('storedShareInstalled') ?? 0
  assert.equal(probeCounts.get('earlyInstall'), 3 * 2 * 40 - stored)
  assert.ok(stored <= 24, `${stored} of 240 shares were stored with their rows`)
})

test('a share is not installed while another is logged but uncommitted', async () => {
  await using cluster = await start()
  using _2 = stall(cluster, 2)
  using _3 = stall(cluster, 3)
  void cluster
    .connect(1)
    .query(write)
    .catch(() => {})
  await cluster.advance('50ms')
  assert.deepEqual(
    preparesAt(cluster, 1).map((one) => one.isInstalled),
    [false],
  )
})

test('a replica that lacks the other share has the rows before the prepare is settled', async () => {
  await using cluster = await start()
  {
    using _ = stall(cluster, 3)
    await cluster.connect(1).query(write)
    await cluster.advance('700ms')
    assert.deepEqual(preparesAt(cluster, 3), [])
  }
  await cluster.advance('1s')
  await cluster.transferPartition(0, 3)
  assert.deepEqual(await values(cluster, 3), [1, 1])
})

test('a share is applied in the same turn in which its sibling arrives committed', async () => {
  await using cluster = await start()
  const [first, second] = replicasAt(cluster, 3)
  const held = [first, second].map((replica) => {
    const { step } = replica
    const messages = []
    // The first replica stores its entry, and only lacks the commit index.
    replica.step = (message) =>
      void (replica === first && message.entries?.length > 0 ? step.call(replica, message) : messages.push(message))
    return { replica, messages }
  })
  await cluster.connect(1).query(write)
  // Its append carries the second partition's commit index.
  await cluster.connect(1).query('update t set v = 5 where k = 12')
  await cluster.advance('50ms')
  for (const { replica, messages } of held) {
    Reflect.deleteProperty(replica, 'step')
    for (const message of messages) replica.step(message)
  }
  first.process()
  await cluster.advance('1s')
  assert.deepEqual(await values(cluster, 3), [1, 1])
})

/** Commits `write`, and returns its record. */
async function commitOnce(cluster: SimCluster) {
  await cluster.connect(1).query(write)
  const [{ transaction, timestamp, anchor }] = preparesAt(cluster, 1)
  return { transaction, timestamp, anchor }
}

async function outcomeOf(cluster: SimCluster, { transaction, timestamp, anchor }) {
  const asked = storeOf(cluster, 2).resolution.settle(transaction, anchor, timestamp - 1)
  return (await Promise.all([asked, cluster.advance('2s')]))[0]
}

test('a commit that only the other partition has settled is not aborted', async () => {
  await using cluster = await start()
  const record = await commitOnce(cluster)
  const anchor = storeOf(cluster, 1).host.replicaFor(record.anchor)!
  const { propose } = anchor
  let proposals = 0
  anchor.propose = (...args) => ++proposals > 1 || propose.apply(anchor, args)
  await cluster.advance('400ms')
  Reflect.deleteProperty(anchor, 'propose')
  assert.equal(preparesAt(cluster, 1).length, 1)
  await cluster.crash(1)
  assert.equal(await outcomeOf(cluster, record), record.timestamp)
})

test('the outcome of a settled commit survives a restart', async () => {
  await using cluster = await start()
  const record = await commitOnce(cluster)
  await cluster.advance('400ms')
  for (const node of cluster.nodes) await cluster.connect(node).query('checkpoint')
  for (const node of cluster.nodes) await cluster.crash(node)
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
  assert.equal(await outcomeOf(cluster, record), record.timestamp)
})

test('a commit record ends a joint commit whose lease has moved', async () => {
  setKnobs({ sharedLogs: false, settlementDelayMs: 900 })
  await using cluster = await start()
  probeCounts.clear()
  await cluster.connect(1).query(write)
  await cluster.transferPartition(1, 2)
  await cluster.advance('2s')
  assert.equal(probeCounts.get('settlementInterrupted'), 1)
  for (const node of cluster.nodes) assert.deepEqual(preparesAt(cluster, node), [])
  assert.deepEqual(await values(cluster, 3), [1, 1])
})

test('a share is not installed while another is missing', async () => {
  await using cluster = await start()
  using _ = stall(cluster, 3)
  await cluster.connect(1).query(write)
  await cluster.advance('50ms')
  const installed = (node: number) => preparesAt(cluster, node).map((one) => one.isInstalled)
  assert.deepEqual([installed(2), installed(3)], [[true, true], [false]])
})

for (const [name, leader, keys] of [
  ['write of the same leader', 1, '1'],
  ['write of the next leader', 2, '1'],
  ['joint commit', 1, '1, 12'],
] as const)
  test(`a replica that lacks the other share orders the rows before a later ${name}`, async () => {
    await using cluster = await start()
    {
      using _ = stall(cluster, 3)
      neverRecord(cluster)
      await cluster.connect(1).query(write)
      await cluster.advance('20ms')
      await cluster.transferPartition(0, leader)
      await cluster.connect(1).query(`update t set v = 5 where k in (${keys})`)
      await cluster.connect(1).query('update t set v = 5 where k = 2')
      await cluster.advance('20ms')
      void storeOf(cluster, 3).engine.flush()
      await cluster.advance('50ms')
    }
    await cluster.advance('1s')
    await cluster.transferPartition(0, 3)
    assert.deepEqual(await values(cluster, 3), [5, 1])
  })

test('a leader whose announcement was lost with its term logs it again', async () => {
  await using cluster = await start()
  neverRecord(cluster)
  await cluster.connect(1).query(write)
  const state = storeOf(cluster, 1).machine.state(replicasAt(cluster, 1).at(-1)!)
  for (const one of state.prepared.values()) one.announcedTerm = replicasAt(cluster, 1).at(-1)!.raft.term
  for (const node of [2, 1]) await cluster.transferPartition(1, node)
  await cluster.connect(1).query('update t set v = 5 where k = 11')
  assert.equal([...state.prepared.values()][0].isAnnounced, true)
})

test('a split does not wait for the delay of the settlement', async () => {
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

test('recovery after quorum loss discards settled rows whose other share is lost', async () => {
  const { violations } = await runScenario({ seed: '1' }, async (scenario) => {
    const { cluster } = scenario
    await cluster.boot()
    await prepare(cluster)
    stall(cluster, 3)
    await cluster.connect(1).query(write)
    await cluster.advance('700ms')
    for (const node of cluster.nodes) await cluster.crash(node)
    await recover(scenario, [3])
    await cluster.restart(3)
    assert.deepEqual(await values(cluster, 3), [0, 0])
  })
  assert.deepEqual(violations, [])
})

test('a read barrier waits for a share that the leaseholder has installed and this node has not', async () => {
  await using cluster = await start()
  await cluster.connect(1).query('alter system set lattice.read_leases = off')
  await cluster.advance('1s')
  neverRecord(cluster)
  using _ = stall(cluster, 3)
  await cluster.connect(1).query(write)
  probeCounts.clear()
  const heavy = 'select sum(v)::int / 5000 as sum from t, generate_series(1, 5000) g where k + g > 0'
  assert.deepEqual((await cluster.connect(3).query(heavy)).rows, [{ sum: 2 }])
  assert.ok(probeCounts.has('barrierWaitsForPrepare'))
})
