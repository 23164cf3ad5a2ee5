/** A commit over several partitions takes one round, and recovery finds the outcome that its client was told. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { countTrips } from '../sql/gateway/count-trips.ts'
import { recover } from './operations/quorum-loss.ts'
import { runScenario } from './operations/scenario.ts'

const gateway = 3
const write = 'update t set v = v + 1 where k in (1, 11)'

/** @param leaders of keys 1 and 11 */
async function prepare(cluster: SimCluster, leaders = [1, 2]) {
  await cluster.connect(1).script(`create table t (k int primary key, v int);
    insert into t select i, 0 from generate_series(1, 20) i; create role app; grant all on t to app`)
  await cluster.splitAt('t', 10)
  for (const [at, node] of leaders.entries()) await cluster.transferPartition(at, node)
  // A new leader's clock starts ahead of the wall clock.
  await cluster.advance('2s')
  return cluster
}

const start = async (leaders?: number[]) => prepare(await simCluster({ nodes: 3 }), leaders)
const storeOf = (cluster: SimCluster, node: number) => cluster.opened(node).opened.store
const never = () => new Promise<never>(() => {})
const values = async (cluster: SimCluster) =>
  (await cluster.connect(1).sql`select v from t where k in (1, 11)`).map(({ v }) => v)

for (const [name, leaders, isolation, statements] of [
  ['one leader', [1, 1], 'read committed', [write]],
  ['two leaders', [1, 2], 'read committed', [write]],
  ['a leader that only checks', [1, 2], 'serializable', ['table t', 'update t set v = 1 where k = 1']],
] as const)
  test(`two round trips at a follower: ${name}`, async () => {
    await using cluster = await start([...leaders])
    await using tx = await cluster.connect(gateway).begin({ isolation })
    await tx.query('set local role app')
    for (const statement of statements) await tx.query(statement)
    assert.equal(await countTrips(cluster, () => tx.commit()), 2)
  })

test('an acknowledged commit survives a gateway that dies before it writes the record', async () => {
  await using cluster = await start()
  // Recovery must decide with a fence, which is the way that may abort.
  for (const node of [1, 2]) storeOf(cluster, node).stop()
  storeOf(cluster, gateway).resolution.record = never
  await cluster.connect(gateway).query(write)
  await cluster.kill(gateway)
  const { host, machine, resolution } = storeOf(cluster, 1)
  const [{ transaction, anchor }] = [...host.replicas.values()].flatMap((one) => [
    ...machine.state(one).prepared.values(),
  ])
  const settling = resolution.settle(transaction, anchor)
  await cluster.advance('1s')
  assert.ok((await settling) > 0)
  assert.deepEqual(await values(cluster), [1, 1])
})

test('a transaction that is staged on only one partition is aborted', async () => {
  await using cluster = await start()
  storeOf(cluster, 2).leaseholder.commits.stage = never
  const failed = assert.rejects(cluster.connect(gateway).query(write))
  await cluster.advance('100ms')
  await cluster.kill(gateway)
  await failed
  await cluster.advance('8s')
  assert.deepEqual(await values(cluster), [0, 0])
})

test('a share that arrives after recovery has aborted its transaction does not commit it', async () => {
  await using cluster = await start()
  const { commits } = storeOf(cluster, 2).leaseholder
  const stage = commits.stage.bind(commits)
  commits.stage = async (request) => {
    const { resolution, io } = storeOf(cluster, 2)
    await new Promise<void>((done) => io.tasks.after(20, done))
    assert.equal(await resolution.settle(request.transaction, request.anchor), 0)
    await new Promise<void>((done) => io.tasks.after(5, done))
    return stage(request)
  }
  await cluster.connect(gateway).query(write)
  assert.deepEqual(await values(cluster), [1, 1])
})

test('write skew across two leaders is rejected', async () => {
  await using cluster = await start()
  const transactions = []
  for (const [node, read, written] of [
    [1, 1, 11],
    [2, 11, 1],
  ]) {
    const tx = await cluster.connect(node).begin({ isolation: 'serializable' })
    await tx.sql`select v from t where k = ${read}`
    await tx.sql`update t set v = 1 where k = ${written}`
    transactions.push(tx)
  }
  using _ = cluster.delay(10)
  const outcomes = await Promise.all(transactions.map((tx) => tx.commit().catch((error) => error.sqlstate)))
  assert.ok(outcomes.includes('40001'), `${outcomes}`)
})

test('leaseholders whose timestamps are far apart commit after a validation', async () => {
  await using cluster = await start()
  cluster.skew(2, '400ms')
  await cluster.connect(1).query(write)
  assert.deepEqual(await values(cluster), [1, 1])
})

test('recovery after quorum loss keeps an acknowledged commit that has no record yet', async () => {
  const { violations } = await runScenario({ seed: '1' }, async (scenario) => {
    const { cluster } = scenario
    await cluster.boot()
    await prepare(cluster)
    storeOf(cluster, gateway).resolution.record = never
    await cluster.connect(gateway).query(write)
    await cluster.advance('100ms')
    for (const node of cluster.nodes) await cluster.crash(node)
    assert.deepEqual((await recover(scenario, [1])).unresolved, { committed: 1, aborted: 0 })
    await cluster.restart(1)
    assert.deepEqual(await values(cluster), [1, 1])
  })
  assert.deepEqual(violations, [])
})
