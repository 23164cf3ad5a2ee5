/** Routes on demand: a gateway that holds no replica and caches no route beyond those in use. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { serviceDirectory } from '../../src/cluster/index.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { eventually, partitionsOf } from './scenario.ts'

const gateway = 7
const roles = [...Array<undefined>(6).fill(undefined), 'gateway'] as const
const hostOf = (cluster: SimCluster, node: number) => cluster.opened(node).opened.host

async function withTable(cachedRoutes: number, partitions: number): Promise<SimCluster> {
  const cluster = await simCluster({ nodes: 7, roles, cachedRoutes })
  const db = cluster.connect(1)
  await db.script(`alter system set lattice.auto_merge = off`)
  await db.script('create table t (id int primary key, v int); insert into t select generate_series(0, 999), 0')
  for (let i = 1; i < partitions; i++) await cluster.splitAt('t', Math.floor((1000 * i) / partitions))
  return cluster
}

test('a cold cache serves reads, scans in both directions and commits over many partitions', async () => {
  await using cluster = await withTable(0, 30)
  const db = cluster.connect(gateway)
  const { router } = hostOf(cluster, gateway)
  const cold = async (text: string) => {
    await cluster.until(() => router.size === 1)
    return (await db.query(text, [], { arrays: true })).rows
  }
  assert.deepEqual(await cold('select v from t where id = 500'), [[0]])
  assert.ok(router.size < 4, `${router.size} routes`)
  await cold('update t set v = v + 1 where id % 10 = 0')
  assert.deepEqual(await cold('select count(*)::int, sum(v)::int from t'), [[1000, 100]])
  const descending = Array.from({ length: 700 }, (_, i) => [699 - i])
  assert.deepEqual(await cold('select id from t where id < 700 order by id desc limit 700'), descending)
  // This one would read its own replicas below the unknown routes.
  const holder = cluster.nodes.find((node) => !hostOf(cluster, node).router.isComplete)!
  for (let end = 100; end <= 1000; end += 100) {
    await cluster.advance('3s')
    assert.deepEqual(await cluster.connect(holder).sql`select max(id) from t where id < ${end}`, [{ max: end - 1 }])
  }
  await db.query('select from t where id = 100')
  assert.deepEqual(await db.sql`select max(id) from t`, [{ max: 999 }])
  await cold('insert into t select i, 0 from generate_series(-5, -1) i union all select 1000, 0')
  await cold('create index on t (v)')
  await cluster.until(() => router.size === 1)
  assert.equal((await partitionsOf(cluster, 't', gateway)).length, 30)
  await eventually(cluster, 30, () => router.size === 1)
  const [{ leases }] = await db.sql`select sum(leases)::int as leases from lattice_nodes`
  assert.ok(leases >= 30, `${leases} leases`)
})

test('stale routes misroute no write, and cached ones serve without the directory', async () => {
  await using cluster = await withTable(1000, 2)
  const db = cluster.connect(gateway)
  await db.query('update t set v = 1')
  for (let id = 20; id < 1000; id += 35) await cluster.splitAt('t', id)
  await cluster.advance('20s')
  assert.ok(hostOf(cluster, gateway).router.size < 10)
  assert.deepEqual(await db.sql`select id from t order by id desc limit 1`, [{ id: 999 }])
  await db.query('update t set v = v + 1')
  const { transport } = hostOf(cluster, gateway)
  const { request } = transport
  transport.request = (to, service, ...rest) =>
    service === serviceDirectory
      ? request.call(transport, 0xffff, service, ...rest)
      : request.call(transport, to, service, ...rest)
  await cluster.splitAt('t', 501)
  await db.query('update t set v = v + 1')
  assert.deepEqual(await cluster.connect(1).sql`select distinct v from t`, [{ v: 3 }])
})

test('replicas move, merge away and are repaired, and the directory is rebuilt after a restart of all nodes', async () => {
  await using cluster = await withTable(0, 12)
  const strays = () =>
    cluster.alive.flatMap((node) =>
      [...hostOf(cluster, node).replicas.keys()].filter((id) => {
        const route = hostOf(cluster, cluster.opened(1).opened.controller.map.controller).router.byId(id)
        return route?.nodes.includes(node) !== true
      }),
    )
  await cluster.kill(6)
  await cluster.until(() => cluster.opened(1).opened.membership.get(6)?.state === 'dead')
  await cluster.decommission(6)
  await eventually(cluster, 60, async () => (await partitionsOf(cluster)).every((p) => p.problem === null))
  await eventually(cluster, 30, () => strays().length === 0)
  const nodes = cluster.alive
  await Promise.all(nodes.map((node) => cluster.kill(node)))
  await Promise.all(nodes.map((node) => cluster.restart(node)))
  assert.deepEqual(await cluster.connect(gateway).sql`select count(*)::int from t`, [{ count: 1000 }])
  assert.equal((await partitionsOf(cluster, 't', gateway)).length, 12)
  // The restart has forgotten that the splits were made by hand.
  await cluster.connect(1).query('alter system reset lattice.auto_merge')
  await eventually(cluster, 240, async () => (await partitionsOf(cluster, 't', gateway)).length === 1)
  await eventually(cluster, 30, () => strays().length === 0)
})
