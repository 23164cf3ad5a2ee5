/** Partitions that commit together are led together, and balancing that hurts is undone. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { countChanges, drive, eventually } from './scenario.ts'

const leadersOf = async (cluster: SimCluster, table: string) =>
  new Set((await cluster.partitionsOf(table)).map(({ leader }) => leader))

test('the leases of shards that commit together gather on one node, and stay there', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const clients = cluster.nodes.map((node) => cluster.connect(node))
  await clients[0].script(`create table t (id int primary key, v int) with (shards = 4);
    insert into t select i, 0 from generate_series(0, 999) i`)
  const leaders = async () => new Set((await cluster.partitionsOf()).slice(1, 5).map(({ leader }) => leader)).size
  await eventually(cluster, 60, async () => (await cluster.partitionsOf()).length >= 5 && (await leaders()) > 1)
  const load = drive(cluster, cluster.nodes, 60, (node) => {
    const first = cluster.random.below(997)
    return clients[node - 1].query('update t set v = v + 1 where id between $1 and $1 + 2', [first])
  })
  await eventually(cluster, 40, async () => (await leaders()) === 1)
  const changes = countChanges(cluster)
  await cluster.advance('15s')
  await load.stop()
  assert.deepEqual([await leaders(), load.errors], [1, []])
  assert.ok(changes.count <= 1, `${changes.count} changes`)
})

test('splits and moves after which throughput falls are undone', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const db = cluster.connect(1)
  await db.query('alter system set lattice.split_load = 40')
  await db.script(
    'create table t (id int primary key, v int); insert into t select i, 0 from generate_series(0, 999) i',
  )
  const update = () => db.query('update t set v = v + 1 where id = $1', [cluster.random.below(1000)])
  const [steady, lost] = [drive(cluster, [1], 70, update), drive(cluster, [1], 70, update)]
  await eventually(cluster, 60, async () => (await cluster.partitionsOf('t')).length > 1)
  await lost.stop()
  await eventually(cluster, 60, async () => (await cluster.partitionsOf('t')).length === 1)
  await cluster.advance('20s')
  assert.deepEqual([(await cluster.partitionsOf('t')).length, [...(await leadersOf(cluster, 't'))]], [1, [1]])
  await eventually(cluster, 60, async () => (await cluster.partitionsOf('t')).length > 1)
  await steady.stop()
})
