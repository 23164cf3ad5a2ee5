/** Nested loops and recursions over batches give the rows, order and errors of those over rows, with less work. */
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { knobs, ROW, setKnobs } from '../../src/base/index.ts'
import { type Client, open, type Queryable } from '../../src/client/index.ts'
import type { Execution } from '../../src/sql/execute/execution.ts'
import { RowDecoder } from '../../src/sql/execute/scan/decoder.ts'
import { IndexScan } from '../../src/sql/execute/scan/index-scan.ts'
import { FunctionScan } from '../../src/sql/execute/scan/sources.ts'
import { LsmEngine } from '../../src/storage/lsm/lsm-engine.ts'

let directory = ''
let db: Client

before(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lattice-loops-'))
  db = await open(directory)
  await db.script(`create table item (id int primary key, code text unique, parent int, size int, note text);
    insert into item select g, 'c' || g, nullif(g / 3, 0), g * 7 % 11, case when g % 900 = 0
      then (select string_agg(md5(g || '.' || k), '') from generate_series(1, 900) k) else 'n' || g % 5 end
      from generate_series(1, 3000) g;
    create table line (item int, number int, amount numeric(8, 2), primary key (item, number));
    insert into line select g % 1000 * 2, g, g % 89 from generate_series(1, 4000) g;
    insert into line select 7, g, 1 from generate_series(1, 1500) g;
    create table pick (id int primary key, item int);
    insert into pick select g, nullif(g * 7919 % 3400, 17) from generate_series(1, 1500) g union all select 0, 7;
    create index on item (parent); create index on line (amount); analyze`)
  await db.query('checkpoint')
  await db.script('update item set size = null where id % 97 = 0; delete from item where id % 101 = 0')
})
after(async () => {
  await db.close()
  await rm(directory, { recursive: true })
})

async function outcome(tx: Queryable, sql: string): Promise<unknown> {
  await tx.query('savepoint s')
  const result = await tx.query(sql).then(({ rows }) => rows, String)
  await tx.query('rollback to s')
  return result
}

const lookups = ['i.id = p.item', "i.code = 'c' || p.item", 'i.parent = p.item', 'i.id = 3000 / (p.id - 1400)']
const filters = [
  '',
  'and i.size > p.id % 11',
  'and 9 / i.size > 1',
  'and i.id not in (select id from pick where id < 99)',
]
const queries = [
  ...lookups.flatMap((lookup) =>
    filters.flatMap((filter) => [
      `select p.id, i.size, length(i.note), i.ctid from pick p join item i on ${lookup} ${filter}`,
      `select p.id, i.id i, i.code from pick p left join item i on ${lookup} ${filter}`,
      `select id from pick p where exists (select from item i where ${lookup} ${filter})`,
      `select id from pick p where not exists (select from item i where ${lookup} ${filter})`,
    ]),
  ),
  'select p.id, l.number, l.amount from pick p left join line l on l.item = p.item and l.amount < 70',
  'select p.id, l.* from pick p, lateral (select * from line where item = p.item order by number desc limit 2) l',
  ...[0, 2, 1200, -1, 'p.id % 3'].flatMap((limit) =>
    [
      'number, amount from line where item = p.item order by number',
      'amount from line where item = p.item and amount > 40 order by number desc',
      'id, length(note) from item where parent = p.item order by parent desc',
      'note from item where parent >= p.item and parent < p.item + 2 order by parent',
      'code from item where id = p.item',
      'p.id + number n, 9 / (number - 3000) from line where item = p.item order by number',
    ].flatMap((subquery) => [
      `select p.id p, l.* from pick p, lateral (select ${subquery} limit ${limit}) l`,
      `select p.id p, l.* from pick p join lateral (select ${subquery} limit ${limit}) l on l::text < '(5'`,
      `select id from pick p where exists (select from (select ${subquery} limit ${limit}) l where l::text > '(5')`,
      `select p.id p, l is null, l from pick p left join lateral (select ${subquery} limit ${limit}) l on true`,
    ]),
  ),
  `select p.id, x.* from pick p left join lateral
    (select l.number, i.code from line l join item i on i.id = l.number where l.item = p.item offset 0) x on true`,
  ...[
    'unnest(array_fill(id, array[id % 4 + 1200 * (id % 500 / 499)])) with ordinality u',
    "jsonb_each(jsonb_strip_nulls(jsonb_build_object('a', item, 'b', nullif(id % 3, 0), 'c', array[id]))) u",
    'unnest(array[(id, item), null, (1, 2)]::pick[]) u',
    'unnest(array[(id, item), (1, 2)]) u (a int, b int)',
    'unnest(array[id, item], array[1, 2, 3]) u',
  ].flatMap((call) => [
    `select p.id p, u.* from pick p, ${call}`,
    `select p.id p, u, u is null from pick p left join ${call} on true offset 5`,
    `select p.id from pick p where exists (select from ${call.replaceAll(/\bi(d|tem)\b/g, 'p.$&')} offset 2)`,
  ]),
  'select id, unnest(array[id, null, item]) from pick',
  ...['id < 0', 'id = 9', 'id < 40', 'id < 1300'].flatMap((kept) =>
    ['', "and i.code > 'c' || p.item and i.size > 8", 'and 9 / (p.id - 40 - i.size) > 3'].map(
      (test) => `select count(*), sum(hashtext(r::text)) from (select row_number() over (), p.id, i.code
        from pick p, (select * from item where ${kept} offset 0) i where p.id < 60 ${test}) r`,
    ),
  ),
  ...['', 'all'].map(
    (all) => `with recursive t(id, path) as (select id, array[size] from item where id < 6
      union ${all} select i.id, path[2:] || i.size from item i join t on i.parent = t.id) select * from t`,
  ),
]

test('batches change no result', async () => {
  const { batchExecution } = knobs
  await db.transaction(async (tx) => {
    await tx.script(
      `update item set note = 'own' where id % 50 = 0; set local enable_hashjoin = off; set local enable_mergejoin = off`,
    )
    for (const sql of queries.flatMap((query) => [query, `${query} limit 3`])) {
      setKnobs({ batchExecution: false })
      const expected = await outcome(tx, `${sql} /* rows */`).finally(() => setKnobs({ batchExecution }))
      assert.deepEqual(await outcome(tx, sql), expected, sql)
    }
  })
})

test('an index join opens its scan for batches of keys, and decodes no row by itself', async (t) => {
  const opened = t.mock.method(IndexScan.prototype, 'open').mock
  const decoded = t.mock.method(RowDecoder.prototype, 'read').mock
  await db.transaction(async (tx) => {
    await tx.query('set local enable_hashjoin = off')
    await tx.query('set local enable_mergejoin = off')
    const sql = 'select sum(l.amount) from pick p left join line l on l.item = p.item'
    await tx.query(sql)
    assert.ok(opened.callCount() > 0 && opened.callCount() < 100, `${opened.callCount()} scans`)
    assert.equal(decoded.callCount(), 0)
    assert.match(JSON.stringify((await tx.query(`explain analyze ${sql}`)).rows), /on line l [^"]* loops=1501\)/)
  })
})

for (const [from, entries] of [
  ['pick p, lateral (select number from line where item = p.item order by number desc limit 2) l', 2],
  ['pick p left join lateral (select number from line where item = p.item order by number limit $1) l on true', 1],
  ['pick p where exists (select from line where item = p.item)', 1],
  ['pick p where not exists (select from item where parent = p.item)', 1],
] as const)
  test(`one scan looks up a batch of rows, and stops early for each: ${from}`, async (t) => {
    await db.transaction(async (tx) => {
      await tx.script('set local enable_hashjoin = off; set local enable_mergejoin = off')
      const opened = t.mock.method(IndexScan.prototype, 'open').mock
      const fill = IndexScan.prototype.fill
      let read = 0
      t.mock.method(IndexScan.prototype, 'fill', function (this: IndexScan, x: Execution) {
        const step = fill.call(this, x)
        if (step === ROW) read += this.entries.count
        return step
      })
      const [sql, values] = [`select count(*) from ${from}`, from.includes('$1') ? [1] : []]
      await tx.query(sql, values)
      assert.ok(opened.callCount() > 0 && opened.callCount() < 100, `${opened.callCount()} scans`)
      assert.ok(read > 0 && read <= 1501 * entries, `${read} entries`)
      if (from.includes('limit 2'))
        assert.match(JSON.stringify((await tx.query(`explain analyze ${sql}`)).rows), /Limit [^"]* loops=1501\)/)
    })
  })

test('a lookup among evenly numbered rows finds no neighbour of an absent key', async () => {
  await db.script(`create table numbered (tenant int, id int8, primary key (tenant, id));
    insert into numbered select 2 * t, 3 * g from generate_series(1, 3) t, generate_series(1, 2048) g`)
  await db.query('checkpoint')
  for (const tenant of [1, 2, 3, 6, 7])
    for (const id of [0, 3, 4, 3072, 3075, 6143, 6144, 6147, 2 ** 16 + 3, 2 ** 32 + 3]) {
      const { rows } = await db.query('select id::int from numbered where tenant = $1 and id = $2', [tenant, id])
      assert.deepEqual(
        rows,
        tenant % 2 === 0 && id % 3 === 0 && id > 0 && id <= 6144 ? [{ id }] : [],
        `${tenant} ${id}`,
      )
    }
})

test("a function's array joins its outer row without a step for each element", async (t) => {
  const steps = t.mock.method(FunctionScan.prototype, 'next').mock
  const sql = 'select count(u)::int n from pick, unnest(array_fill(id, array[50])) u'
  assert.deepEqual((await db.query(sql)).rows, [{ n: 75_050 }])
  assert.ok(steps.callCount() < 15_000, `${steps.callCount()} steps`)
  assert.match(
    JSON.stringify((await db.query(`explain analyze ${sql}`)).rows),
    /on unnest u [^"]* rows=50 loops=1501\)/,
  )
})

test('OFFSET skips index entries without fetching their rows', async (t) => {
  const reads = t.mock.method(LsmEngine.prototype, 'get').mock
  await db.query('select size from item order by code offset 2500 limit 5')
  assert.ok(reads.callCount() < 50, `${reads.callCount()} reads`)
})

test('LIMIT ends a join with an endless recursion', async () => {
  await db.script('create table few (id int); insert into few select generate_series(1, 20); analyze few')
  const counter = 'with recursive t(n) as (select 1 union all select n + 1 from t)'
  const joined = 'with recursive t(n) as (select 1 union all select n + 1 from t, few where id = 1 + n % 20)'
  for (const recursion of [counter, joined])
    for (const from of [
      'few join t on id = n',
      'few left join t on id = n',
      'item, t where size > n',
      `pick, lateral (${counter} select from t where n < 4) x`,
    ])
      assert.equal((await db.query(`${recursion} select 1 from ${from} limit 3`)).rows.length, 3)
})
