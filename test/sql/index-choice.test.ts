/** What applications ask every day reads a few rows of a large table, by the indexes that PostgreSQL would use. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'

let db: Client

before(async () => {
  db = await open(':memory:')
  for (const sql of [
    "create type state as enum ('done', 'new', 'due')",
    'create domain email as text',
    `create table t (id int8 primary key, parent int, small int2, owner int, zoned timestamptz, plain timestamp, day date,
      weight real, flag bool, state state, mail email, name varchar(9), gone date, document jsonb)`,
    `insert into t select i, i, i, i % 100, at, at, at, i, i = 5, case when i > 4997 then 'new' else 'done' end::state, 'm' || i, 'N' || i,
      null, jsonb_build_object('k', i) from generate_series(1, 5000) i, cast(date '2000-01-01' + i as date) at`,
    ...'parent; small; owner, gone, zoned; zoned; plain; day; weight; flag; state; mail; name; lower(name); gone'
      .split(';')
      .map((columns) => `create index on t (${columns})`),
    "create index on t ((document ->> 'k'))",
    'create table job as select id, state from t',
    "create index on job (id) where state <> 'done'",
    'create view shown as table t',
    'create sequence tested',
    'analyze',
  ])
    await db.query(sql)
})
after(() => db.close())

/** Of the node that handles the most. */
function rowsRead(plan: any): number {
  const own = (plan['Actual Rows'] + (plan['Rows Removed by Filter'] ?? 0)) * plan['Actual Loops']
  return Math.max(own, ...(plan.Plans ?? []).map(rowsRead))
}

for (const from of [
  't where id between 5 and 9',
  "t where starts_with(name, 'N499')",
  "t where name ^@ 'N499'",
  "t where name ~ '^N499[0-5]?'",
  '(select distinct small from t order by small limit 5) s',
  '(select distinct on (parent) id from t order by parent limit 5) s',
  '(select id, rank() over (order by id) as r, sum(small) over (order by id) from t order by id limit 5) s where r > 0',
  '(select id from t union all select parent::int8 from t where false union all select id from t order by 1 limit 5) s',
  '(select * from (select day from t union all select day from t) u order by day limit 5 offset 2) s',
  '(select t.id from t join t p on p.id = t.parent limit 5) s',
  '(with g as (select parent, count(*) from t group by parent) select * from g where parent = 7) s',
  "t where (id, owner) in (select parent, owner from t where name = 'N1')",
  't join t p on p.id = t.id join t q on q.id = p.id where q.id = 5',
  "t, t p where (p.id = t.parent and t.name = 'N1' and p.flag) or (p.id = t.parent and t.name = 'N2')",
  't where id > 4000 order by id limit 10',
  't where small < 3',
  't where small in (1, 100000)',
  't where zoned >= current_date',
  "t where plain > now() - interval '1 day'",
  't where day > now()',
  't where weight > 4990.5',
  't where flag',
  "t where state in ('new', 'due')",
  "t where mail = 'm1'",
  't where gone is not null',
  't where owner = 4 and gone is null order by zoned limit 5',
  "t where (zoned, id) < ('2001-01-01', 5) order by zoned desc, id desc limit 5",
  't order by zoned desc, name limit 5',
  't order by id desc nulls last limit 5',
  "shown where lower(name) = 'n1'",
  'shown order by lower(name) limit 5',
  "job where state = 'new' order by id limit 1",
  "t where id in (select parent from t where name = 'N1')",
  "t where id in (select id from job where state = 'new' order by id limit 2 for update skip locked)",
  "t where exists (select from t c where c.parent = t.id and c.name = 'N1')",
  't join t p on p.id = t.parent order by t.zoned desc limit 5',
  't left join t p on p.id = t.parent order by t.id limit 5',
  "t left join t p on p.id = t.parent where p.name = 'N1'",
  't where id > 5 and id > 4990',
  't where exists (select from t c where c.parent = t.id) order by id limit 5',
  "t left join t p on p.id = t.parent left join t g on g.id = p.parent where g.name = 'N1'",
  '(select t.id, count(c.id) from t left join t c on c.parent = t.id group by t.id order by t.id limit 5) page',
  '(select id from t union select id from shown) u where id = 5',
  '(select parent, rank() over (partition by parent order by id) from t) r where parent = 5',
  't left join (select parent, count(*) from t group by parent) c on c.parent = t.id order by t.id limit 5',
])
  test(from, async () => {
    const { rows } = await db.query<any>(`explain (analyze, format json) select * from ${from}`)
    const read = rowsRead(rows[0]['QUERY PLAN'][0].Plan)
    assert.ok(read <= 20, `${read} rows`)
  })

test('a statement is planned for its values where that opens an index', async () => {
  // It counts the rows that it is asked about, and says that it does nothing, so that it stays the first test.
  await db.query(
    "create function seen(int8) returns bool immutable language plpgsql as $$ begin return nextval('tested') > 0; end $$",
  )
  for (const [table, condition, value, found] of [
    ['job', 'state = $1', 'new', 3],
    ['t', 'name like $1', 'N499%', 11],
    ['t', "document ->> $1 = '7'", 'k', 1],
    ['t', '($1::int8 is null or id = $1)', 7, 1],
  ] as const) {
    await db.query("select setval('tested', 1)")
    const { rows } = await db.query(`select id from ${table} where seen(id) and ${condition}`, [value])
    const tested = await db.query("select currval('tested')::int - 1 as n")
    assert.deepEqual([rows.length, tested.rows[0]], [found, { n: found }], condition)
  }
})
