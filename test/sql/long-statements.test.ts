/** Statements that programs write: thousands of branches, common tables, groups and conditions give right answers. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'

let db: Client
before(async () => {
  db = await open(':memory:')
  await db.query('create table t (id int primary key, a int)')
  await db.query('insert into t select g, g % 10 from generate_series(1, 100) g')
})
after(() => db.close())

const many = (n: number, one: (i: number) => string, between: string) =>
  Array.from({ length: n }, (_, i) => one(i)).join(between)

const levels = Array.from({ length: 30 }, (_, i) => i + 1)
const within = (start: string, one: (inner: string, i: number) => string) => levels.reduce(one, start)

const cases: readonly { name: string; sql: string; answer: object }[] = [
  {
    name: 'UNION ALL of 4,000 queries',
    sql: `select count(*)::int as n, sum(v)::int as s from (${many(4000, (i) => `select ${i} as v`, ' union all ')}) u`,
    answer: { n: 4000, s: 7_998_000 },
  },
  {
    name: 'UNION of 4,000 queries, one of them in another type',
    sql: `select count(*)::int as n, max(v)::text as s from (${many(4000, (i) => `select ${i % 50} as v`, ' union ')} union select 50.5) u`,
    answer: { n: 51, s: '50.5' },
  },
  {
    name: '3,000 common tables',
    sql: `with ${many(3000, (i) => `c${i} as (select ${i} as v)`, ', ')} select a.v as n, b.v as s from c0 a, c2999 b`,
    answer: { n: 0, s: 2999 },
  },
  {
    name: 'GROUP BY of 1,000 expressions',
    sql: `select count(*)::int as n, (id + 999) % 7 as s from t where id = 1 group by ${many(1000, (i) => `(id + ${i}) % 7`, ', ')}`,
    answer: { n: 1, s: 6 },
  },
  {
    name: 'OR of 2,000 look-ups',
    sql: `select count(*)::int as n, 0 as s from t where ${many(2000, (i) => `(id = ${i} and a = 3)`, ' or ')}`,
    answer: { n: 10, s: 0 },
  },
  {
    name: 'a sum of 12,000 terms of other types',
    sql: `select (${many(12_000, (i) => (i % 3 === 0 ? 'id' : i % 3 === 1 ? '1.5' : '2'), ' + ')})::int as n, 0 as s from t where id = 2`,
    answer: { n: 22_000, s: 0 },
  },
  {
    name: 'operators of one precedence from left to right',
    sql: `select (1000${' - 1 + a * 2'.repeat(5000)}) as n, length(${many(12_000, () => "'ab'", ' || ')}) as s from t where id = 3`,
    answer: { n: 26_000, s: 24_000 },
  },
  {
    name: 'EXCEPT of 10,000 queries',
    sql: `select count(*)::int as n, max(v) as s from (select id as v from t except ${many(10_000, (i) => `select ${i % 90}`, ' except ')}) u`,
    answer: { n: 11, s: 100 },
  },
  {
    name: 'INTERSECT of 10,000 queries',
    sql: `select count(*)::int as n, max(v) as s from (select id as v from t intersect ${many(10_000, (i) => `select id from t where id > ${i % 60}`, ' intersect ')}) u`,
    answer: { n: 41, s: 100 },
  },
  {
    name: 'EXCEPT ALL and INTERSECT ALL take one row for one',
    sql: `select (select count(*)::int from (select a % 2 from t except all select 1 except all select 1 except all select 0) x) as n,
      (select count(*)::int from (select a % 2 from t intersect all select a from t intersect all (select 1 union all select 1 union all select 0)) y) as s`,
    answer: { n: 97, s: 3 },
  },
]

for (const { name, sql, answer } of cases) {
  test(name, async () => {
    assert.deepEqual((await db.query(sql)).rows, [answer])
  })
}

test('hundreds of joins are planned in an order that conditions and all kinds of joins allow', async () => {
  const joins = (one: (i: number) => string) => many(400, one, ' ')
  const queries = [
    `select count(*)::int as n from t t0 ${joins((i) => `join t t${i + 1} on t${i + 1}.id = t${i}.id`)}`,
    `select count(*)::int as n from t t0 ${joins((i) => `join t t${i + 1} using (id)`)}`,
    `select count(t400.id)::int as n from t t0 ${joins((i) => `left join t t${i + 1} on t${i + 1}.id = t0.id`)}`,
  ]
  for (const sql of queries) assert.deepEqual((await db.query(sql)).rows, [{ n: 100 }])
})

test('joins and sub-queries within each other are planned once each, not twice as often at each level', async () => {
  const outer = within('t t0 join t s on s.id = t0.id', (q, i) => `t t${i} left join (${q}) on t${i}.id = t${i - 1}.id`)
  const mixed = within('t t0', (q, i) => `${q} ${i % 2 === 0 ? 'left ' : ''}join t t${i} on t${i}.id = t${i - 1}.id`)
  const star = within('t', (q, i) => `${q} left join t l${i} on l${i}.id = t.id join t t${i} on t${i}.id = t.id`)
  const queries = [
    `select count(*)::int as n from ${star}`,
    `select count(${within('a + 1 / 1', (e) => `case ${e} when 1 then 2 when 2 then 1 else 0 end`)})::int as n from t`,
    `select count(t0.id)::int as n from ${outer}`,
    `select count(t30.id)::int as n from ${mixed}`,
    `select count(*)::int as n from t where id in (${within('select id from t', (q) => `select id from t where id in (${q})`)})`,
    `select count(*)::int as n from t t31 where ${within('true', (q, i) => `exists (select from t t${i} where t${i}.id = t${i + 1}.id and ${q})`)}`,
  ]
  for (const sql of queries) assert.deepEqual((await db.query(sql)).rows, [{ n: 100 }])
})

test('columns of joins without a name of their own', async () => {
  await assert.rejects(db.query('select id from t x join t y on true'), { sqlstate: '42702' })
  await assert.rejects(db.query('select xmin from t x join t y on true'), { sqlstate: '42703' })
})

test('a long chain keeps its meaning in a view', async () => {
  await db.query(`create view v as select ${many(2000, () => 'a', ' * 1 + ')} as n from t where id = 3`)
  assert.deepEqual((await db.query('select n from v')).rows, [{ n: 6000 }])
  const { rows } = await db.query<{ text: string }>("select pg_get_viewdef('v') as text")
  assert.deepEqual((await db.query(rows[0].text)).rows, [{ n: 6000 }])
})

test('what is too deep is refused with a condition, and the next statement answered', async () => {
  const deep = [
    `select ${many(100_000, () => 'a', ' + ')} from t`,
    `select ${'abs('.repeat(4500)}1${')'.repeat(4500)}`,
    `select ${many(100_000, (i) => `select ${i}`, ' union ').slice(7)}`,
    `select ${'('.repeat(100_000)}1${')'.repeat(100_000)}`,
  ]
  for (const sql of deep) {
    await assert.rejects(db.query(sql), { name: 'DbError', sqlstate: '54001', message: 'stack depth limit exceeded' })
    assert.deepEqual((await db.query('select 1 as n')).rows, [{ n: 1 }])
  }
})

test('sub-queries that read what others have computed are planned once, and run once a row', async () => {
  const column = (test: string) =>
    within(
      'select a as x from t where id = 3',
      (q) => `select (select min(id) from t where ${test}) as x from (${q}) q`,
    )
  const nested = within('3', (q, i) => `(select min(id) from t t${i} where a = o.a and id + 0 = ${q})`)
  for (const sql of [column('a = x'), column('a = x or id = x'), `select ${nested} as x from t o where id = 3`])
    assert.deepEqual((await db.query(sql)).rows, [{ x: 3 }])
})

test('what is short and doubles at each level is refused', async () => {
  const refused = [
    [within('select a from t', (q) => `select a + a as a from (${q}) q`), '54001'],
    [`alter table t add check (${within('a > 0', (e) => `(${e}) between false and true`)})`, '54001'],
    [within('select a from t', (q) => `select *, * from (${q}) q`), '54011'],
    [`select from t group by ${many(2, () => `cube (${many(12, (i) => `a + ${i}`, ', ')})`, ', ')}`, '54000'],
  ]
  for (const [sql, sqlstate] of refused) await assert.rejects(db.query(sql), { sqlstate })
})
