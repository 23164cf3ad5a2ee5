/** Upserts, lifetimes and migrations of quorum tables. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../../src/testing/index.ts'
import { rowsOf } from './rows.ts'

const hits = `create table hits (site int, page int, n bigint, who text, primary key (site, page))
  with (replication = quorum, "merge.n" = counter, partition_key = site, clustering_order = 'page desc')`
const hit = (page: number) =>
  `insert into hits values (1, ${page}, 1, 'first') on conflict (site, page) do update set n = hits.n + 1`

test('concurrent first hits all count, also after a deletion and a purge', async () => {
  await using cluster = await simCluster({ seed: 1 })
  const clients = Array.from({ length: 8 }, (_, i) => rowsOf(cluster.connect(1 + (i % 3))))
  const [rows] = clients
  await rows(hits)
  await rows('create index on hits (who)')
  for (const pause of ['1s', '40s']) {
    await rows('delete from hits where site = 1')
    for (let page = 0; page < 50; page++) await Promise.all(clients.map((run) => run(hit(page))))
    await cluster.advance(pause)
    assert.deepEqual(await rows("select sum(n) from hits where who = 'first'"), ['400'])
  }
})

test('an upsert that missed a row keeps its other cells', async () => {
  await using cluster = await simCluster({ seed: 1 })
  const [a, b] = [1, 2].map((node) => rowsOf(cluster.connect(node)))
  await a(hits)
  await a('begin')
  await a(hit(1))
  assert.deepEqual(await a(`${hit(1)}, page = excluded.page returning old.n was, n`), ['1 2'])
  await a('insert into hits values (1, 2, 5) on conflict do nothing')
  await b("insert into hits values (1, 1, 10, 'b'), (1, 2, 20, 'b')")
  await a('commit')
  assert.deepEqual(await a('select n, who from hits order by page'), ['12 b', '20 b'])
  for (const clause of [' where hits.n < 9', ', page = 7', ", who = hits.who || 'x'"])
    await assert.rejects(a(hit(1) + clause), { sqlstate: '0A000' })
  await assert.rejects(a(hit(3).replace('values', "values (1, 3, 1, ''),")), { sqlstate: '21000' })
  const durations: number[] = []
  for (const count of [1, 1000]) {
    const began = cluster.now
    await b(`insert into hits select 2, generate_series(1, ${count}) on conflict do nothing`)
    durations.push(cluster.now - began)
  }
  assert.ok(durations[1] < 30 * durations[0], `the lookups are batched: ${durations}`)
})

test('lattice.ttl gives each write its lifetime', async () => {
  await using cluster = await simCluster({ nodes: 1, seed: 1 })
  const rows = rowsOf(cluster.connect(1))
  const within = async (ttl: string, ...statements: string[]) => {
    for (const sql of [`set lattice.ttl = '${ttl}'`, ...statements]) await rows(sql)
  }
  await rows(hits)
  await within('30s', ...[1, 2, 3].map(hit), 'insert into hits values (1, 4)')
  await within('100s', ...Array.from({ length: 80 }, () => hit(2)))
  await within('infinity', "update hits set who = 'kept' where page = 3")
  await within('', hit(1), hit(5))
  await within('5s', hit(5))
  await assert.rejects(within('-1s', hit(6)), { sqlstate: '22023' })
  await cluster.advance('31s')
  await within('', hit(1))
  await cluster.advance('60s')
  assert.deepEqual(await rows('select page, n from hits order by page'), ['1 1', '2 81', '3 1'])
  await cluster.advance('60s')
  assert.deepEqual(await rows('select live_rows from lattice_tombstones'), ['2'])
})

test('renames, a new counter and more replicas keep the rows', async () => {
  await using cluster = await simCluster({ seed: 1 })
  const db = cluster.connect(2)
  const rows = rowsOf(db)
  await db.script(
    `${hits.replace('quorum', 'quorum, replicas = 1')}; create index on hits (who); insert into hits select i, i, 1, 'a' from generate_series(1, 50) i`,
  )
  await db.script(`alter table hits rename to t; alter table t rename n to views; alter table t rename site to s; alter table t rename page to p;
    alter table t add n bigint, set ("merge.n" = counter, replicas = 3)`)
  await rows('update t set views = views + 1, n = n + 3')
  await assert.rejects(rows('alter table t reset ("merge.n")'), { sqlstate: '0A000' })
  for (const option of ['replicas = 0', '"merge.who" = counter', '"merge.none" = counter'])
    await assert.rejects(rows(`alter table t set (${option})`), { sqlstate: '22023' })
  assert.doesNotMatch(String(await rows("select reloptions from pg_class where relname = 't'")), /first_|site|page/)
  await cluster.until(
    async () => (await rows("select from lattice_ring where relname = 't' and ranges = 1024")).length === 3,
    '60s',
  )
  for (const node of cluster.nodes) await cluster.crash(node)
  for (const node of [2, 3].map((id) => cluster.restart(id))) await node
  await cluster.advance('5s')
  assert.deepEqual(await rowsOf(cluster.connect(3))("select sum(views) a, sum(n) b from t where who = 'a'"), [
    '100 150',
  ])
  await cluster.restart(1)
  await cluster.advance('5s')
  const again = rowsOf(cluster.connect(2))
  for (const sql of ['truncate t', 'insert into t values (1, 1)']) await again(sql)
  assert.match(String(await again('explain (consistency) table t')), /Asked: 2 of 3/)
})
