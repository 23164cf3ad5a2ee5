/**
 * OR over several indexed columns reads each by its index, and queries whose columns are all in an index read no rows. Both
 * give what a scan of the whole table gives: after changes, within a transaction that has changes of its own, and in a
 * snapshot that others have changed the table behind.
 */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'

let db: Client

before(async () => {
  db = await open(':memory:')
  await db.query(
    `create table t (id int8 primary key, a int, b int, s text, d date, u bool, n numeric(9, 2), v varchar(9), z timestamptz)`,
  )
  await db.query(`insert into t select g::int8 * 3000000, nullif(g % 500, 7) - 100, g % 777, 'x' || chr(96 + g % 20), date '1999-12-25' + g % 13,
    g % 2 = 0, g % 9, nullif('v' || g % 5, 'v3'), timestamptz '1999-12-31 23:00Z' + g * interval '1 minute' from generate_series(1, 8000) g`)
  await db.query('create index on t (a)')
  await db.query('create index on t (b, s, d, u)')
  await db.query('create index on t (z, v)')
  await db.query('create index on t (n, a)')
  await db.query('create index on t (d desc, a)')
  await db.query('create index on t (s) where b < 100')
  await db.query('analyze t')
})
after(() => db.close())

type Run = (sql: string) => Promise<{ readonly rows: readonly object[] }>

/** The answer, which must be the one that a scan of the table gives. */
async function same(run: Run, sql: string): Promise<string[]> {
  const sorted = async () => (await run(sql)).rows.map((r) => JSON.stringify(r)).sort()
  const found = await sorted()
  await run('set enable_indexscan = off')
  const scanned = await sorted()
  await run('set enable_indexscan = on')
  assert.deepEqual(found, scanned, sql)
  return found
}

async function plan(sql: string): Promise<string> {
  return (await db.query<{ 'QUERY PLAN': string }>(`explain (costs off) ${sql}`)).rows
    .map((r) => r['QUERY PLAN'])
    .join('\n')
}

const unions = [
  'select * from t where a = 1 or b = 2',
  'select id from t where a in (1, 2) or b = 2 and s > $$xc$$ or id = 9000000',
  'select id, s from t where (a = 1 or b = 2) and u',
  'select count(*) from t where a = 5 or a = 5 or b = 5',
  'select id from t where a is null or id in (6000000, 12000000)',
  'select x.id, y.id as other from t x join t y on y.a = x.b or y.b = x.a where x.id = 60000000',
  'select id from t where (a = 1 or b = 2) and (a = 3 or b = 2)',
]
const covered = [
  'select a from t where d = date $$1999-12-26$$ and a > 380',
  'select a from t where a = 5',
  'select id, a from t where a between -3 and 12',
  'select count(*) from t where b < 20',
  'select b, s, d, u, id from t where b in (3, 4, 776)',
  'select z, v from t where z < $$2000-01-01 00:30Z$$',
  'select a, id from t where n = 3.00 and a > 350',
  'select max(a) from t',
  'select count(*), max(a) from t where a is null',
]
const fetched = [
  // numeric loses its scale in a key; rows that are locked are read.
  'select n from t where n = 3',
  'select a, b from t where a = 5',
  'select a from t where a = 5 for update',
  'select xmin is null as x from t where a = 5',
]

for (const sql of unions) {
  test(sql, async () => {
    assert.match(await plan(sql), /Index Union/)
    assert.ok((await same((q) => db.query(q), sql)).length > 0)
  })
}
test('a scan pays for each alternative that it tests, so a long list of composite keys uses the index', async () => {
  await db.script(`create table pair (a int, b int, primary key (a, b));
    insert into pair select g % 100, g / 100 from generate_series(1, 12000) g; analyze pair`)
  const keys = Array.from({ length: 300 }, (_, i) => `(${i % 100}, ${i % 119})`)
  const sql = `select * from pair where (a, b) in (${keys})`
  assert.match(await plan(sql), /Index Union/)
  assert.ok((await same((q) => db.query(q), sql)).length > 0)
})
for (const sql of covered) {
  test(sql, async () => {
    assert.match(await plan(sql), /Index Only Scan/)
    assert.ok((await same((q) => db.query(q), sql)).length > 0)
  })
}
for (const sql of fetched) {
  test(`${sql}: rows are fetched`, async () => {
    assert.doesNotMatch(await plan(sql), /Index Only Scan/)
    assert.ok((await same((q) => db.query(q), sql)).length > 0)
  })
}

test('an alternative without an index leaves a scan', async () => {
  assert.match(await plan('select id from t where a = 1 or u'), /Seq Scan/)
  assert.match(await plan('select id from t where a < 1000 or b < 1000'), /Seq Scan/)
})

test('a snapshot and a transaction see their own versions', async () => {
  const queries = [...unions, ...covered]
  await using old = await db.begin({ isolation: 'repeatable read' })
  const seen: string[][] = []
  for (const sql of queries) seen.push(await same((q) => old.query(q), sql))
  await using tx = await db.begin()
  await tx.query('update t set a = a + 1, b = b - 1, z = z - interval $$1 day$$ where a = 5 or b = 4 or a = 1')
  await tx.query('delete from t where a = 2 or b = 3')
  await tx.query('insert into t (id, a, b) values (1, 5, 3), (2, 1, 2)')
  const changed: string[][] = []
  for (const sql of queries) changed.push(await same((q) => tx.query(q), sql))
  await tx.commit()
  for (const [i, sql] of queries.entries()) {
    assert.deepEqual(await same((q) => old.query(q), sql), seen[i], sql)
    assert.deepEqual(await same((q) => db.query(q), sql), changed[i], sql)
  }
  assert.notDeepEqual(changed, seen)
})
