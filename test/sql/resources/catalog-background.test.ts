/** The background tasks of a cluster node follow the catalog's changes, and do not visit every table. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SpanRules, storageKey } from '../../../src/cluster/index.ts'
import { descriptorVisits } from '../../../src/sql/catalog/descriptor-map.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import type { SimCluster } from '../../../src/testing/index.ts'
import { column, session, start } from '../../sim/transactions/sessions.ts'
import { reached } from './server.ts'

const tables = (count: number): string =>
  Array.from({ length: count }, (_, i) => `create table t${i} (id int primary key)`).join(';')

const rulesAt = (cluster: SimCluster, node: number): SpanRules => cluster.opened(node).opened.controller.map.spanRules

test('DDL and automatic ANALYZE visit few of many tables', async (t) => {
  const cluster = await start(t, tables(100), { sweptUnwrittenTables: 2, autoAnalyzeMs: 1000 })
  const app = await session(cluster, 2)
  const round = async (): Promise<void> => {
    await app.query('create table brief (id int primary key)')
    for (const node of cluster.alive) rulesAt(cluster, node)
    await cluster.advance('2s')
    await app.query('drop table brief')
  }
  await round()
  const visits = descriptorVisits.count
  assert.ok((await reached('autoAnalyzeCheck', round)) < 40)
  assert.ok(descriptorVisits.count - visits < 200, `${descriptorVisits.count - visits} descriptors`)

  const estimate = async (table: string) =>
    (await column(app, `select reltuples::int from pg_class where relname = '${table}'`))[0]
  await app.query('insert into t50 select generate_series(1, 100)')
  await cluster.until(async () => (await estimate('t50')) === 100, '5s')

  // Only its turn can show that this table is outdated.
  await using admin = cluster.connect(1)
  await admin.query('alter system set autovacuum = off')
  await app.query('insert into t20 select generate_series(1, 100)')
  await cluster.advance('3s')
  await admin.query('alter system reset autovacuum')
  await cluster.until(async () => (await estimate('t20')) === 100, '60s')
})

test('span rules that follow each change equal those derived at a start', async (t) => {
  const cluster = await start(t, tables(3))
  await using admin = cluster.connect(2)
  const rules = (node: number): SpanRules => rulesAt(cluster, node)
  const storages = new Set<number>()
  const live = (): number[] => {
    const database = cluster.opened(2).database as Database
    const relations = [...database.databases()].flatMap(({ oid }) => [...database.catalog(oid).relations()])
    return relations.filter(({ relkind }) => 'ri'.includes(relkind)).map(({ storage }) => storage)
  }
  for (const text of [
    'create table placed (id int primary key, n int unique) with (replicas = 1); create table plain (n int unique)',
    'create table sharded (id int primary key) with (shards = 2); create table last (n int)',
    'create index on t1 (id); reindex table plain',
    'truncate placed, t0; alter table t2 set (replicas = 1)',
    'drop table plain, t1',
  ]) {
    await admin.script(text)
    const now = live()
    for (const storage of now) storages.add(storage)
    for (const storage of storages) {
      const span = { start: storageKey(storage), end: storageKey(storage + 1) }
      assert.equal(rules(2).holdsData(span), now.includes(storage), text)
    }
  }
  await cluster.crash(3)
  await cluster.restart(3)
  await cluster.advance('3s')
  assert.deepEqual(rules(2).rules, rules(3).rules)
  const replicasOf = async (table: string): Promise<number | undefined> => {
    const { rows } = await admin.query('select $1::regclass::int as oid', [table])
    const database = cluster.opened(2).database as Database
    const [{ storage }] = [...database.databases()].flatMap(
      ({ oid }) => database.catalog(oid).relation(rows[0].oid) ?? [],
    )
    return rules(2).at(storageKey(storage)).replicas
  }
  assert.deepEqual(await Promise.all(['placed', 't2', 't0', 'last'].map(replicasOf)), [1, 1, undefined, undefined])
})

test('a large change defers automatic ANALYZE, but only for a few rounds', async (t) => {
  const cluster = await start(t, tables(2), { autoAnalyzeMs: 1000, maxDeferredAnalyzeRounds: 8 })
  const writers = await Promise.all(cluster.alive.map((node) => session(cluster, node)))
  const app = await session(cluster, 2)
  const estimate = async () => (await column(app, "select reltuples::int from pg_class where relname = 't0'"))[0]
  await app.query('create table wide (body text)')
  for (const writer of writers) {
    await writer.query('begin')
    await writer.query('insert into wide select repeat(md5(i::text), 50) from generate_series(1, 1000) i')
  }
  await app.query('insert into t0 select generate_series(1, 100)')
  await cluster.advance('4s')
  assert.notEqual(await estimate(), 100)
  await cluster.until(async () => (await estimate()) === 100, '10s')
})
