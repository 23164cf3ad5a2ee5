/**
 * Grouping, grouping sets, DISTINCT, UNION, sorts, windows, joins and common tables give the same rows when their memory holds a small part of
 * them, and stay within it: the same statements without spilling are refused for their memory.
 */
import assert from 'node:assert/strict'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { setKnobs } from '../../src/base/index.ts'
import { type Client, open } from '../../src/client/index.ts'
import { KeptRows } from '../../src/sql/execute/operators/row-store.ts'
import { RowSerializer } from '../../src/sql/execute/spill.ts'

const rows = 10_000
const queries = [
  'select k, count(*), sum(n), max(s), count(distinct s) from t group by k',
  'select k, array_agg(id order by s desc) from t group by k',
  'select s, k % 3 as m, count(*) filter (where id % 2 = 0), avg(n) from t group by s, m having count(*) > 1',
  'select nullif(k, 5), s, min(id) from t group by 1, 2',
  'select k, s, count(*), sum(id), max(k), avg(k * 1000000007) from t group by k, s',
  // Aggregates that want rows in an order, or each value once.
  'select count(distinct id), sum(distinct id) filter (where k > 5), count(*) from longer',
  'select k % 3 as m, count(distinct s || id), max(s) from t group by 1',
  'select sum(id order by s desc), min(s) from t',
  // The planner cannot sort for these: they want several orders, or it expects few rows.
  'select count(distinct s || id), sum(distinct id), count(distinct k) filter (where id % 2 = 0) from longer',
  'select id % 2 as p, count(distinct s || id), cardinality(array_agg(distinct k % 50)) from longer group by rollup (1)',
  'select count(distinct rpad((g % 20000)::text, 90)) from t, generate_series(id * 3, id * 3 + 2) g where t.k + 0 = t.k',
  'select distinct s, k % 5 from longer',
  'select s from longer union select k::text from t',
  'select distinct on (k) k, s from t order by k, s',
  'select id, s, n from t order by s desc, id offset 10',
  "select id, s, row_number() over (order by nullif(left(s, 6), 'name 1') desc, md5(k::text)::uuid, id) from t",
  "select id, row_number() over (order by k % 3, nullif(left(s, 7), 'name 22')::varchar nulls first, s::char(120), id) from t",
  // Grouping sets: each of those that has no room.
  'select k, s, grouping(k, s) as g, count(*), sum(n) from t group by grouping sets ((k), (s), (k, s), ())',
  'select id % 7 as m, nullif(k, 9) as v, count(*) as c, max(s) from t group by rollup (1, 2)',
  'select k, id % 2 as p, array_agg(id order by s desc, id) from t group by grouping sets ((k), (k, id % 2))',
  // Windows: one partition larger than the memory, several, frames that move, that stand, that look ahead.
  'select id, row_number() over (order by s, id), rank() over w, percent_rank() over w, ntile(7) over (order by s, id) from t window w as (order by s)',
  'select id, sum(n) over (partition by id % 3 order by k, id), max(s) over (partition by id % 3) from t',
  'select id, count(*) filter (where k % 2 = 0) over (order by id rows between 800 preceding and 3 following) from longer',
  'select id, min(s) over (order by id rows between 3 preceding and 20 following) from t',
  'select id, lag(s, 3000, s) over w, lead(n, 5000) over w, first_value(s) over w from t window w as (order by k, id)',
  'select id, sum(k) over (order by k range between 25 preceding and 25 following exclude current row) from longer where id < 27000',
  'select id, avg(n) over (order by k groups between 10 preceding and 2 preceding), nth_value(s, 3) over (order by k) from t',
  'select max(s) over () as m from t limit 5',
  'select id, sum(id) over (order by s desc, id rows between current row and unbounded following) from t',
  // Joins by hash: each kind, with keys that repeat, conditions besides, rows that match nothing, NULLs.
  'select a.id, b.s, b.n from t a join t b on a.id = b.k',
  'select a.id, b.id as other, b.s from t a left join t b on a.k = b.id and b.n > 500',
  'select a.id, b.id as other, b.s from t a full join t b on nullif(a.id, 7) = b.id + 5000 and a.n < 2500',
  'select id, s from t where (k, s) in (select id, s from t where n > 5)',
  'select id, s from t a where not exists (select from t b where b.id = nullif(a.k, 9) and b.s > a.s)',
  'select a.id, b.id as other, b.s from t a join t b on a.id % 3 = b.id % 2 and a.id = b.id',
  // Columns of every representation, and keys whose two sides have different ones.
  'select a.id, b.flag, b.price, b.ref, b.note, b.doc, b.big from t a left join typed b on a.id::numeric = b.price * 4',
  'select a.id, b.note, b.flag from typed a full join typed b on a.ref = b.ref::text::uuid and a.big = b.big',
  "select a.id, b.id as other, b.doc from typed a join typed b on a.note || '' = b.note and a.flag = b.flag",
  'select s, k % 7 as m from t except select s, k % 5 from t where id % 3 = 0',
  'select s from t except all select s from t where id < 3000',
  'select id, s from t intersect all select id, s from t where id > 5',
  // Rows that are read again and again: common tables, the inner side of a nested loop, the rounds of a recursion.
  'with c as materialized (select id, s, n from t) select a.id, a.s, b.n from c a join c b on a.id = b.id',
  'with c as materialized (select id, s from t) select s from c union all select s from c where id > 10',
  'select v.i, t.id, t.s from (values (1), (2), (3)) v(i), t',
  'select v.i, t.id, t.s from (values (1), (2), (3)) v(i) left join t on t.id % 5 > v.i',
  'with recursive r as (select id, s from t union all select id + 15000, s from r where id < 30000) select * from r',
]
let directory = ''
let db: Client

before(async () => {
  // Batches then grow as on the fastest machine.
  setKnobs({ contendedSliceMicros: 1e9 })
  directory = await mkdtemp(join(tmpdir(), 'lattice-spill-'))
  db = await open(directory)
  await db.query(
    `create table t as select g as id, (g::int8 * 7919) % 4177 as k, rpad('name ' || g % 5003, 100) as s, g::numeric / 3 as n
       from generate_series(1, ${rows}) g`,
  )
  await db.script(`create table longer as select id * 3 + copy as id, k, s || copy as s from t, generate_series(0, 2) copy;
    create table typed as select id, nullif(id % 3, 2) = 0 as flag, (nullif(id % 9000, 17) / 4.0)::numeric(9, 2) as price,
      md5(nullif(id % 7000, 5)::text)::uuid as ref, nullif(s, rpad('name 9', 100)) || 'é' as note, jsonb_build_object('k', k) as doc,
      id % 7000 * 1000000000000037::int8 as big from t;
    analyze t, longer, typed`)
})
after(async () => {
  setKnobs()
  await db.close()
  await rm(directory, { recursive: true })
})

for (const query of queries) {
  test(query, async () => {
    // The digest keeps little of its own: rows are folded into one number as they come.
    const digest = `select count(*)::int as c, sum(hashtext(r::text)::int8) as h from (${query}) r`
    await db.query("set work_mem = '1GB'")
    await db.query("set lattice.statement_memory = '1GB'")
    const { rows: expected } = await db.query(digest)
    await db.query("set lattice.statement_memory = '1MB'")
    await assert.rejects(db.query(digest), { code: 'out_of_memory' }, 'a memory that does not hold the rows')
    await db.query("set work_mem = '128kB'")
    assert.deepEqual((await db.query(digest)).rows, expected)
    await requireNoFiles()
  })
}

test('a hash join spills vectors, and reads them back without decoding a cell', async (t) => {
  const cells = t.mock.method(RowSerializer.prototype, 'readCell').mock
  const blocks = t.mock.method(KeptRows.prototype, 'batchAt').mock
  await db.query('checkpoint')
  await db.script("set work_mem = '1MB'; set hash_mem_multiplier = 1; set lattice.statement_memory = '1GB'")
  const { rows } = await db.query('select count(b.s)::int as c from longer a join longer b using (id)')
  await db.query('reset hash_mem_multiplier')
  assert.deepEqual(rows, [{ c: 30_000 }])
  assert.ok(blocks.callCount() > 0 && blocks.callCount() < 1000, `${blocks.callCount()} batches`)
  assert.ok(cells.callCount() < 3000, `${cells.callCount()} cells`)
})

for (const from of [
  't a join t b on a.k::int = b.id',
  't a left join t b on nullif(a.k, 9) = nullif(b.k, 11) and a.n < b.n',
  't a join t b on a.s = b.s and nullif(a.id % 5, 0) = nullif(b.id % 4, 0) and a.n <> b.n',
  't a left join t b on a.id::int8 = b.k and b.id > (select min(g) from generate_series(a.id % 2 + 4000, 4001) g)',
  // Groups that span many batches and exceed the memory.
  '(select * from t where id < 9) a left join t b on a.id % 4 = b.id % 3',
  '(select * from t where id < 9) a left join t b on a.id % 4 = b.id % 3 and b.id > 9995 + a.id',
  't a left join (select * from t where id < 0 + k - k) b on a.k = b.k',
])
  test(`a merge join returns the rows of a hash join: ${from}`, async () => {
    const digest = `select count(*)::int as c, sum(hashtext((a.id, b.id, b.s)::text)::int8) as h from ${from}`
    await db.script("set work_mem = '128kB'; set lattice.statement_memory = '1GB'")
    const { rows: expected } = await db.query(digest)
    await db.script("set enable_hashjoin = off; set enable_nestloop = off; set lattice.statement_memory = '1MB'")
    try {
      assert.match(JSON.stringify((await db.query(`explain ${digest}`)).rows), /Merge( Left)? Join/)
      assert.deepEqual((await db.query(digest)).rows, expected)
    } finally {
      await db.script('reset enable_hashjoin; reset enable_nestloop')
    }
    await requireNoFiles()
  })

/** Files are removed behind the statement's answer. */
async function requireNoFiles(): Promise<void> {
  let left = await readdir(join(directory, 'temporary'))
  for (let tries = 0; tries < 1000 && left.length > 0; tries++) left = await readdir(join(directory, 'temporary'))
  assert.deepEqual(left, [], 'temporary files are removed')
}

test('transition tables hold more rows than the memory, and go with their statement', async () => {
  await db.query("set lattice.statement_memory = '1GB'")
  await db.script(`
    create table copy (id int, s text);
    create table sums (c int, h int8);
    create function digest() returns trigger language plpgsql as $$ begin
      insert into sums select count(*), sum(hashtext(s)::int8) from added;
      if tg_argv[0] = 'fail' then raise 'refused'; end if;
      return null;
    end $$;
    create trigger digest after insert on copy referencing new table as added execute function digest()`)
  const insert = 'insert into copy select id, s from t'
  await db.query("set work_mem = '1GB'")
  await db.query("set lattice.statement_memory = '1MB'")
  await assert.rejects(db.query(insert), { code: 'out_of_memory' })
  await db.query("set work_mem = '128kB'")
  await db.query(insert)
  const { rows: expected } = await db.query('select count(*)::int as c, sum(hashtext(s)::int8)::int8 as h from t')
  assert.deepEqual((await db.query('select * from sums')).rows, expected)
  await requireNoFiles()
  await db.query(
    "create trigger fails after insert on copy referencing new table as added execute function digest('fail')",
  )
  await assert.rejects(db.query(insert), { code: 'raise_exception' })
  await requireNoFiles()
})

test('a cursor WITH HOLD keeps more rows than the memory holds, and moves both ways over them', async () => {
  await db.query("set lattice.statement_memory = '1MB'")
  await db.query("set work_mem = '1GB'")
  const declare = 'declare c scroll cursor with hold for select id, s, n from t order by id'
  await assert.rejects(db.query(declare), { code: 'out_of_memory' })
  await db.query("set work_mem = '128kB'")
  await db.query(declare)
  const ids = async (fetch: string) => (await db.query(fetch)).rows.map((r) => r.id)
  const all = Array.from({ length: rows }, (_, i) => i + 1)
  assert.deepEqual(await ids('fetch all from c'), all)
  assert.deepEqual(await ids('fetch backward all from c'), all.reverse())
  assert.deepEqual(await ids('fetch absolute 5100 from c'), [5100])
  assert.deepEqual(await ids('fetch backward 2 from c'), [5099, 5098])
  assert.deepEqual(await ids('fetch relative 0 from c'), [5098])
  assert.deepEqual(await ids('fetch last from c'), [rows])
  await db.query('close c')
})

test('what aggregates collect counts as memory', async () => {
  await db.query("set lattice.statement_memory = '1MB'")
  const collecting = [
    'array_agg(s)',
    "string_agg(s, ',')",
    'json_agg(s)',
    'jsonb_agg(s)',
    'jsonb_object_agg(id, s)',
    'percentile_disc(0.5) within group (order by s)',
    'array_agg(s) over ()',
  ]
  for (const call of collecting) {
    await assert.rejects(db.query(`select ${call} is null from t limit 1`), { code: 'out_of_memory' }, call)
  }
})

test('a merge join goes back over more equal rows than the memory holds', async () => {
  await db.query("set lattice.statement_memory = '1GB'")
  await db.query("set work_mem = '1GB'")
  const join = `select count(*)::int as c, sum(hashtext(b.s)::int8) as h from (values (1), (1), (2)) a(i) join t b on a.i = b.id / ${rows} + 1`
  const { rows: expected } = await db.query(join)
  await db.query('set enable_hashjoin = off')
  await db.query('set enable_nestloop = off')
  await db.query("set work_mem = '128kB'")
  await db.query("set lattice.statement_memory = '1MB'")
  assert.match(JSON.stringify((await db.query(`explain ${join}`)).rows), /Merge Join/)
  assert.deepEqual((await db.query(join)).rows, expected)
  await db.query('reset enable_hashjoin')
  await db.query('reset enable_nestloop')
})

test("a hash join spills above hash_mem_multiplier times work_mem, or above an eighth of its statement's memory", async () => {
  const spills = async (multiplier: number, statementMemory: string) => {
    await db.script(`set work_mem = '128kB'; set hash_mem_multiplier = ${multiplier};
      set lattice.statement_memory = '${statementMemory}'`)
    const { rows: joined } = await db.query('select a.id from t a join t b on a.id + 1 = b.id + 1')
    assert.equal(joined.length, rows)
    // A join that spills returns its rows partition by partition.
    return joined.some(({ id }, i) => id !== i + 1)
  }
  assert.deepEqual([await spills(1, '1GB'), await spills(64, '1MB'), await spills(64, '1GB')], [true, true, false])
  await db.query('reset hash_mem_multiplier')
})
