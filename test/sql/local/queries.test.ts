/** Indexes, live queries, migrations and large inserts on local tables. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setKnobs } from '../../../src/base/index.ts'
import { open } from '../../../src/client/index.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { until } from '../../wait.ts'
import { Draw } from '../differential/random.ts'
import { rowsOf } from '../quorum/rows.ts'
import { reached } from '../resources/server.ts'
import { meet, openHere } from './open.ts'

const merging =
  'create table t (id int primary key, a int, b text, n int) with (replication = local, "merge.n" = counter)'
const growOnly = 'create table t (id int, a int, b text, n int) with (replication = local)'

for (const [kind, create] of Object.entries({ merging, 'grow-only': growOnly })) {
  test(`an index of a ${kind} table finds what a scan does, after writes, sync and erasure`, async (t) => {
    const seed = Number(process.env.SEED ?? 1)
    const [here, there, draw] = [await openHere(), await openHere(), new Draw(seed)]
    setKnobs({ localPageRows: 100 })
    t.after(() => Promise.all([here.close(), there.close()]).then(() => setKnobs()))
    for (const site of [here, there]) await site.rows(create)
    await here.rows("insert into t select i, i % 100, 'b' || i % 7, 0 from generate_series(1, 300) i")
    await here.client.script('create index on t (a, b desc); create index on t using hash (n)')
    const isIndexed = async (where: string) =>
      (await reached('localIndexSearched', () => here.rows(`select from t where ${where}`))) > 0
    await until('the indexes', 60_000, async () => (await isIndexed('a = 1')) && isIndexed('n = 1'))
    const { store } = await here.store('t')
    await using snapshot = await here.client.begin({ isolation: 'repeatable read' })
    await snapshot.script("select from t limit 1; insert into t values (0, 1, 'b1', 1)")
    const assertEqualsScan = async (rows: ReturnType<typeof rowsOf>, where: string) =>
      assert.deepEqual(
        await rows(`select * from t where ${where} order by id`),
        await rows(`select * from t where (${where})::int = 1 order by id`),
        `SEED=${seed}: ${where}`,
      )
    for (let i = 0; i < 24; i++) {
      const [id, a] = [draw.below(5) + 1, draw.below(5)]
      const changes = [
        `insert into t values (${id}, ${a}) on conflict (id) do update set a = excluded.a, n = t.n + 1`,
        `delete from t where id = ${id + 100}`,
      ]
      await draw
        .of([here, there])
        .rows(
          draw.of([
            `insert into t values (${2000 + i}, ${a}, repeat('b', ${draw.below(400)}), 1)`,
            ...(create === merging ? changes : []),
          ]),
        )
      await meet(here, there, 't')
      if (i > 20) await store.redact([(await store.changes(id, 1)).events[0].key])
      const where = draw.of([
        `a = ${a}`,
        `a in (${a}, null, 2)`,
        `a > 0 and a <= ${a}`,
        `a = ${a} and b > 'b3'`,
        'n = 1',
      ])
      assert.ok(await isIndexed(where), where)
      for (const rows of [here.client, snapshot].map(rowsOf)) await assertEqualsScan(rows, where)
    }
    await here.rows('insert into t values (9000, 500)')
    await assertEqualsScan(rowsOf(here.client), 'a = 500')
    const plan = await rowsOf(here.client)('explain analyze select * from t where a = 500')
    assert.match(plan.join(), /actual.* rows=1\b.*Index: t_a_b_idx/)
    assert.doesNotMatch(plan.join(), /Removed by Filter: [1-9]/)
  })

  test(`an insert into a ${kind} table that exceeds the memory is atomic`, async (t) => {
    const db = await openHere()
    setKnobs({ leaderlessSpillBytes: 64 << 10 })
    t.after(() => db.close().then(() => setKnobs()))
    const { memory, store } = db.opened.database as Database
    Object.assign(memory.sessions, { limit: 2 << 20 })
    Object.assign(store, { budget: { ...store.budget, isExplicit: true } })
    const rows = rowsOf(db.client)
    const insert = (id: string) => `insert into t select ${id}, 1, repeat('x', 500), 1 from generate_series(1, 1200) i`
    await rows(create)
    assert.equal((await db.refusal(insert('i + 0 / (1200 - i)'))).state, '22012')
    if (create === merging) assert.equal((await db.refusal(insert('i % 1199'))).state, '23505')
    await db.client.script(
      `begin; insert into t values (0); savepoint s; ${insert('-i')}; rollback to s; ${insert('i')}; commit`,
    )
    assert.deepEqual(await rows('select count(*), sum(n), min(id) from t'), ['1201 1200 0'])
    if (create === merging) assert.equal((await db.client.query("update t set b = 'y'")).rowCount, 1201)
  })
}

test("live queries see another node's writes to a local table, also through a policy and a continuous view", async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await cluster.connect(1).script(`${merging}; create table log (v int) with (replication = local);
    create materialized view totals with (continuous) as select v, count(*) n from log group by v;
    create table doc as select generate_series(1, 3) id; create role app; grant select on doc, t, totals to app;
    alter table doc enable row level security; create policy shared on doc using (id in (select id from t))`)
  const seen: string[] = []
  const queries = ['select id from t where a = 1', 'select id from doc order by 1', 'select n from totals'].map((sql) =>
    cluster.connect(3).live(sql, [], { role: 'app' }),
  )
  const readers = queries.map(async (live, i) => {
    for await (const { rows } of live) seen[i] = rows.map(Object.values).join()
  })
  for (const [write, expected] of [
    ['select', '||'],
    ['insert into t values (1, 1), (2, 2)', '1|1,2|'],
    ['delete from t where id = 1; update t set a = 1', '2|2|'],
    ['insert into log values (1), (1); delete from doc where id = 2', '2||2'],
  ]) {
    await cluster.connect(2).script(write)
    await cluster.until(() => seen.join('|') === expected)
  }
  await Promise.all([...queries.map((live) => live.close()), ...readers])
})

test('renamed and widened columns keep their values, also for a site that has not migrated', async (t) => {
  const [here, there] = [await openHere(), await openHere()]
  t.after(() => Promise.all([here.close(), there.close()]))
  for (const site of [here, there]) await site.client.script(`${merging}; insert into t values (1, 1, 'b', 1)`)
  await here.client.script(`alter table t rename n to hits; alter table t rename b to n; alter table t add b text; alter table t rename id to k;
    alter table t alter a type bigint; create schema s; alter table t set schema s; alter schema s rename to r; alter table r.t rename to u`)
  await there.rows("update t set b = 'new', n = n + 1")
  await meet(here, there, 't')
  await here.rows('update r.u set hits = hits + 10')
  await meet(here, there, 't')
  const [{ n: hits }] = await there.rows('select n from t')
  assert.ok(Number(hits) > 11)
  assert.deepEqual(await here.rows('table r.u'), [{ k: 1, a: 1, n: 'new', hits, b: null }])
})

test('concurrent upserts of a new key all count', async () => {
  await using db = await open(':memory:')
  await db.query(merging)
  const hit = (id: number) =>
    db.query('insert into t (id, n) values ($1, 1) on conflict (id) do update set n = t.n + 1', [id])
  for (let id = 0; id < 10; id++) await Promise.all(Array.from({ length: 8 }, () => hit(id)))
  assert.deepEqual(await rowsOf(db)('select count(*), sum(n) from t'), ['10 80'])
  await assert.rejects(db.query('insert into t values (1), (1) on conflict (id) do update set a = 1'), {
    sqlstate: '21000',
  })
})
