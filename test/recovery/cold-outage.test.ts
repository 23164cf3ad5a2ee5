/** A simulated cluster keeps running while its cold store is down. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../src/testing/index.ts'

test('restarts, splits and snapshots survive an outage of the cold store', async () => {
  await using cluster = await simCluster({ nodes: 3, encrypted: true, coldAfterSeconds: 1, callTimeout: '120s' })
  await cluster.connect(1).script(`create table t (k int primary key, v text) with (compression = none);
    insert into t select i, repeat('x', 500) from generate_series(1, 6000) i`)
  // A new leaseholder is a new sender, whose snapshots start their backoff anew.
  await cluster.connect(1).query('alter system set lattice.auto_rebalance = off')
  await cluster.splitAt('t', 3000)
  const engines = () => cluster.nodes.map((node) => cluster.opened(node).opened.engine)
  await cluster.advance('2s')
  for (const engine of engines()) void engine.flush()
  await cluster.until(() => engines().every((engine) => engine.stats().tiers!.coldTables > 0), '60s')
  await cluster.advance('10s')
  cluster.world.s3.onRequest = () => 'unavailable'
  for (const node of cluster.nodes) {
    await cluster.crash(node)
    await cluster.restart(node)
  }
  const count = 'select count(*)::int as n from t where v is not null'
  for (const node of cluster.nodes)
    await assert.rejects(cluster.connect(node).query(count), /cold store .* is unavailable/)
  await assert.rejects(cluster.connect(2).query(`update t set v = '' where k in (2000, 5000)`), /is unavailable/)
  await cluster.splitAt('t', 1500)
  const added = await cluster.add()
  await cluster.connect(added).script('create table fresh (k int primary key); insert into fresh values (1)')
  await cluster.crash(1)
  await cluster.advance('15s')
  assert.deepEqual(cluster.alive, [2, 3, added])
  await cluster.advance('30s')
  const since = cluster.now
  await cluster.advance('30s')
  const failures = cluster.log.filter(({ event, at }) => event === 'snapshot-failed' && at > since)
  const counts = [...Map.groupBy(failures, ({ fields }) => fields.partition).values()].map(({ length }) => length)
  assert.ok(counts.length > 0 && Math.max(...counts) <= 3, `failed snapshots per partition in 30 s: ${counts}`)
  cluster.world.s3.onRequest = undefined
  await cluster.advance('10s')
  assert.deepEqual((await cluster.connect(added).query(count)).rows, [{ n: 6000 }])
  await cluster.until(
    () => cluster.opened(added).opened.engine.estimate({ start: new Uint8Array(0), end: undefined }).entries > 6000,
    '600s',
  )
})
