/** Merges survive a power cut at any moment, and replicas that miss them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setKnobs } from '../../src/base/index.ts'
import { covers } from '../../src/replication/index.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { sampled, scaled } from '../scale.ts'
import { eventually } from './scenario.ts'

async function splitTable(seed: number) {
  const cluster = await simCluster({ seed })
  await cluster
    .connect(1)
    .script('create table t (id int primary key, v int); insert into t select generate_series(1, 20), 0')
  await cluster.splitAt('t')
  await cluster.splitAt('t', 11)
  await cluster.connect(1).query('update t set v = 1')
  await cluster.advance('200ms')
  const [left, right] = await cluster.partitionsOf('t')
  const { changes } = cluster.opened(1).opened.controller
  return { cluster, merge: () => changes.run({ kind: 'merge', partition: left.id, right: right.id }) }
}

/** Writes both sides, and then reads them with each node as the leaseholder. */
async function check(cluster: SimCluster): Promise<number> {
  await cluster.connect(2).query('update t set v = v + 1')
  await cluster.settle()
  for (const node of cluster.nodes) {
    await cluster.transferLeader('t', node)
    assert.deepEqual(await cluster.connect(node).sql`select count(*)::int, min(v), max(v) from t`, [
      { count: 20, min: 2, max: 2 },
    ])
  }
  return (await cluster.partitionsOf('t')).length
}

for (const victims of scaled([[1, 2, 3]], [[1], [3], [1, 2, 3]]))
  test(`a power cut on nodes ${victims} at any moment of a merge`, async () => {
    const outcomes = new Set<number>()
    for (let micros = 0; micros <= 36_000; micros += 3_000) {
      const made = await splitTable(micros)
      await using cluster = made.cluster
      made.merge().catch(() => {})
      await cluster.advance(`${micros}us`)
      for (const node of victims) await cluster.crash(node)
      await cluster.advance('1500ms')
      await Promise.all(victims.map((node) => cluster.restart(node)))
      outcomes.add(await check(cluster))
    }
    assert.deepEqual([...outcomes].sort(), [1, 2])
  })

for (const splitsAgain of sampled([undefined, 11, 5, 15], 2))
  test(`a replica that missed the commit gets a snapshot${splitsAgain ? `, after a split at ${splitsAgain}` : ''}`, async () => {
    const made = await splitTable(1)
    await using cluster = made.cluster
    const { machine } = cluster.opened(1).opened.host
    const { exportOutcomes } = machine
    machine.exportOutcomes = (replica) => {
      void cluster.kill(3)
      return exportOutcomes.call(machine, replica)
    }
    await Promise.all([made.merge(), cluster.advance('1s')])
    if (splitsAgain) await cluster.splitAt('t', splitsAgain)
    // Enough entries and bytes that the log is truncated behind node 3.
    for (const node of [1, 2]) Object.assign(cluster.opened(node).opened.host, { keptEntries: 5 })
    for (let i = 0; i < 20; i++) await cluster.connect(1).query('update t set v = v')
    for (const node of [1, 2]) await cluster.connect(node).query('checkpoint')
    await cluster.advance('12s')
    await cluster.restart(3)
    await eventually(cluster, 30, () =>
      cluster.log.some(({ node, event, at }) => node === 3 && event === 'snapshot-installed' && at > 12_000),
    )
    assert.equal(await check(cluster), splitsAgain ? 2 : 1)
    await cluster.crash(3)
    await cluster.restart(3)
    await cluster.settle()
  })

test('a gateway that missed the merge divides its two-phase commit again', async () => {
  const made = await splitTable(1)
  await using cluster = made.cluster
  const { store } = cluster.opened(3).opened
  const routes = store.host.router.routes
  await Promise.all([made.merge(), cluster.advance('1s')])
  const tx = await cluster.connect(3).begin()
  await tx.query('update t set v = 7 where id in (1, 20)')
  store.partitionOf = (key) => routes.find(({ partition }) => covers(partition, key))!.partition.id
  using restore = new DisposableStack()
  restore.defer(setKnobs)
  setKnobs({ parallelCommits: false })
  const { commits } = cluster.opened(1).opened.store.leaseholder
  const prepare = commits.prepare.bind(commits)
  let prepares = 0
  commits.prepare = (request) => {
    prepares++
    Reflect.deleteProperty(store, 'partitionOf')
    return prepare(request)
  }
  await tx.commit()
  await cluster.advance('100ms')
  assert.equal(prepares, 2)
  assert.deepEqual(await cluster.connect(2).sql`select id from t where v = 7`, [{ id: 1 }, { id: 20 }])
})

test('row locks on the right side outlive the merge', async () => {
  const made = await splitTable(1)
  await using cluster = made.cluster
  await using tx = await cluster.connect(2).begin()
  await tx.query('update t set v = 7 where id = 15')
  await Promise.all([made.merge(), cluster.advance('1s')])
  await assert.rejects(cluster.connect(3).query('select from t where id = 15 for update nowait'), { sqlstate: '55P03' })
  await tx.commit()
})

test('partitions of large rows merge back after most rows are deleted, and disks keep their size', async () => {
  const MiB = 2 ** 20
  await using cluster = await simCluster({ nodes: 4, splitBytes: MiB, diskBytes: Array(4).fill(100 * MiB) })
  const db = cluster.connect(1)
  await db.query("create table t (id int primary key, v text) with (compression = 'none')")
  for (let id = 0; id < 200; id += 10) {
    await db.query("insert into t select generate_series($1::int, $1 + 9), repeat('x', 40000)", [id])
    await cluster.advance('1s')
  }
  await cluster.advance('40s')
  const before = (await cluster.partitionsOf('t')).length
  assert.ok(before >= 8, `${before} partitions`)
  // A moved replica leaves several tables that share one file, which must count once.
  assert.deepEqual(await db.sql`select node_id from lattice_nodes where capacity_bytes > ${101 * MiB}`, [])
  await db.query('delete from t where id % 10 > 0')
  await eventually(cluster, 400, async () => (await cluster.partitionsOf('t')).length <= before / 2)
  assert.deepEqual(await db.sql`select count(*)::int from t`, [{ count: 20 }])
})
