/** The work of an application's statements follows their results. Each kind is counted at two sizes. */

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import pg from 'pg'
import { knobs } from '../../src/base/index.ts'
import { BatchEntries } from '../../src/sql/execute/modify/batch-entries.ts'
import { TermWriter } from '../../src/sql/execute/modify/index-writer.ts'
import { RowWriter } from '../../src/sql/execute/modify/row-writer.ts'
import { KeptRows } from '../../src/sql/execute/operators/row-store.ts'
import { RowDecoder } from '../../src/sql/execute/scan/decoder.ts'
import { PlanBuilder } from '../../src/sql/plan/scope.ts'
import { StatementCache } from '../../src/sql/session/statements/statements.ts'
import { StoredObject } from '../../src/sql/types/json/stored-jsonb.ts'
import { MergeCursor } from '../../src/storage/lsm/merge-cursor.ts'
import { Source } from '../../src/storage/lsm/source.ts'
import { startTestServer, type TestServer } from '../clients/server.ts'

const sizes = [1000, 8000]
const directory = mkdtempSync(join(tmpdir(), 'lattice-work-'))
let server: TestServer
let db: pg.Client

/** Counts by wrapping, since a mock would keep every call's arguments. */
const work = {
  plans: 0,
  bindings: 0,
  rows: 0,
  wideRows: 0,
  entries: 0,
  indexEntries: 0,
  seeks: 0,
  keptRows: 0,
  wholeArrays: 0,
  taggedRows: 0,
}
const seenSources = new Set<Source>()
const restores: (() => void)[] = []
function count<T extends object>(prototype: T, name: keyof T, note: (self: any, result: any) => void): void {
  const original = prototype[name] as (...args: unknown[]) => unknown
  prototype[name] = function (this: T, ...args: unknown[]) {
    const result = original.apply(this, args)
    note(this, result)
    return result
  } as never
  restores.push(() => (prototype[name] = original as never))
}

before(async () => {
  server = await startTestServer('work_done', directory)
  db = new pg.Client(server.url)
  await db.connect()
  // New statistics, or the slow-query log's analysis, would have statements planned again.
  await db.query('alter system set autovacuum = off')
  await db.query('set lattice.slow_query_threshold = -1')
  await db.query('select pg_reload_conf(); create extension btree_gist')
  for (const size of sizes)
    await db.query(`create schema s${size}; set search_path = s${size}, public;
      create table t (id int primary key, region int, code int, state text, name text collate "de-x-icu", sku text, tags int[],
        days int4range, slot int4range, views int, body text, words tsvector generated always as (to_tsvector('simple', body)) stored,
        exclude using gist (region with =, slot with &&));
      insert into t select g, g % 4, g, case when g <= 5 then 'new' else 'done' end, md5(g::text), 'sku' || g + 10000, array[0, g],
        int4range(g, g + 1 + g % 5), int4range(g, g + 1), 0, 'common w' || g / 5 from generate_series(1, ${size}) g;
      create index on t (region, code); create index on t (id) where state = 'new'; create index on t (name); create index on t (sku);
      create index on t using gin (tags); create index on t using gin (words); create index on t using gist (days);
      create table parted (k int, v int) partition by range (k);
      ${Array.from({ length: size / 200 }, (_, i) => `create table p${i} partition of parted for values from (${i}) to (${i + 1});`).join('')}
      insert into parted select g, g from generate_series(0, ${size / 200 - 1}) g;
      create function twice(int) returns int language sql stable as 'select $1 * (select 2)'; analyze t`)
  await db.query('checkpoint')
  count(PlanBuilder.prototype, 'complete', () => work.plans++)
  count(StatementCache.prototype, 'bindStatement', () => work.bindings++)
  count(RowDecoder.prototype, 'decode', (decoder: RowDecoder) => {
    work.rows++
    const names = decoder.columns.map((n) => decoder.access.descriptor.columns[n - 1].name)
    if (names.includes('body')) work.wideRows++
    if (names.includes('tags')) work.taggedRows++
  })
  count(Source.prototype, 'seek', (source: Source) => {
    work.seeks++
    seenSources.add(source)
  })
  count(KeptRows.prototype, 'push', () => work.keptRows++)
  count(StoredObject.prototype, 'get', (_, member) => (work.wholeArrays += Number(Array.isArray(member))))
  count(MergeCursor.prototype, 'next', (cursor: MergeCursor) => (work.entries += cursor.batch.count))
  count(RowWriter.prototype, 'writeEntryKey', () => work.indexEntries++)
  count(BatchEntries.prototype, 'write', () => work.indexEntries++)
  count(TermWriter.prototype, 'termsOf', () => work.indexEntries++)
})
after(async () => {
  for (const restore of restores.reverse()) restore()
  await db.end()
  await server.close()
  rmSync(directory, { recursive: true })
})

async function workOf(run: () => Promise<unknown>): Promise<typeof work> {
  const start = { ...work }
  await run()
  return Object.fromEntries(Object.entries(work).map(([name, n]) => [name, n - start[name as 'plans']])) as never
}

async function atEachSize(check: (size: number) => Promise<void>): Promise<void> {
  for (const size of sizes) {
    await db.query(`set search_path = s${size}, public`)
    await check(size)
  }
}

const rowsOf = async (text: string, values?: unknown[]) => (await db.query({ text, values, rowMode: 'array' })).rows

for (const [kind, from, values, rows] of [
  ['a rare and a common word', "t where words @@ plainto_tsquery('simple', $1)", ['common w100'], 5],
  ['a rare and a common element', 't where tags @> $1', [[0, 700]], 1],
  ['a partial index', 't where state = $1', ['new'], 5],
  ['a prefix', 't where sku like $1', ['sku1070%'], 10],
  ['an optional filter', 't where $1::int is null or id = $1', [7], 1],
  ['a short range', 't a left join t b using (sku) where a.id < $1', [4], 3],
  ['one side of a full join', 't a full join t b on b.id = a.code where a.id = $1', [4], 1],
  [
    'nested EXISTS',
    't a where exists (select from t b where exists (select from t c where c.sku = $1 and c.code = b.id) and a.id = b.code)',
    ['sku10700'],
    1,
  ],
  ['a range that contains a value', 't where days @> $1::int', [500], 3],
  ["an exclusion constraint's index", 't where region = $1 and slot && int4range($2, $3)', [1, 500, 520], 5],
  ['a page in ICU order', 't where name > $1 order by name limit 10', ['c'], 10],
  ['one partition', 'parted where k = $1', [3], 1],
] as const)
  test(`${kind} reads few rows, and is planned once`, () =>
    atEachSize(async () => {
      const run = async () => assert.equal((await rowsOf(`select * from ${from}`, [...values])).length, rows)
      await run()
      const done = await workOf(run)
      assert.ok(
        done.plans + done.bindings === 0 && done.rows <= 3 * rows + 3 && done.entries <= 150,
        JSON.stringify(done),
      )
    }))

test('an exact text search does not parse documents again', () =>
  atEachSize(async (size) => {
    await db.query(
      `create table docs as select body from t; create index on docs using gin (to_tsvector('simple', body))`,
    )
    const sql = "select count(*) from docs where to_tsvector('simple', body) @@ 'common & !w1'"
    const { Plan } = (await rowsOf(`explain (analyze, format json) ${sql}`))[0][0][0]
    assert.deepEqual([Plan.Plans[0]['Actual Rows'], Plan.Plans[0]['Rows Removed by Filter'] ?? 0], [size - 5, 0])
  }))

for (const [kind, query] of [
  ['OFFSET in an index', 'select * from t order by sku limit 5 offset 900'],
  ['OFFSET after a filter', 'select * from t where views = 0 order by id limit 5 offset 900'],
  ['a sort by an expression', 'select * from t order by code % 100, id limit 5'],
  ['DISTINCT ON', 'select distinct on (region) * from t order by region, views, code desc'],
  [
    'a subquery whose columns nobody reads',
    'select count(*) from (select distinct on (code) * from t order by code, views) s',
  ],
])
  test(`wide columns are decoded after ${kind}`, () =>
    atEachSize(async () => {
      const { wideRows } = await workOf(() => db.query(query))
      assert.ok(wideRows <= 30, `${wideRows} rows`)
    }))

for (const [kind, query] of [
  ['a function', 'select id, body from t where twice(code) = 14'],
  ['a pattern, in a range of keys', "select body from t where id between 4 and 300 and sku like '%10007'"],
])
  test(`wide columns are decoded after a filter with ${kind}`, () =>
    atEachSize(async () => {
      const { wideRows } = await workOf(async () => assert.equal((await rowsOf(query))[0].at(-1), 'common w1'))
      assert.ok(wideRows <= 3, `${wideRows} rows`)
    }))

test('a row of a tiny table is found by its key, without a scan', async () => {
  await db.query('create table tiny (id int primary key, n int); insert into tiny values (1, 0), (2, 0); analyze tiny')
  const update = () => db.query('update tiny set n = n + 1 where id = $1', [1])
  await update()
  const { entries, seeks } = await workOf(update)
  assert.deepEqual([entries, seeks], [0, 0])
})

test('an update leaves alone the indexes and generated columns whose inputs stay', () =>
  atEachSize(async (size) => {
    const update = (set: string) => workOf(() => db.query(`update t set ${set} where id > ${size - 100}`))
    assert.equal((await update('views = 0, sku = sku')).indexEntries, 0)
    assert.equal((await update("body = body || ' added'")).indexEntries, 200)
    assert.deepEqual(await rowsOf("select count(*)::int from t where words @@ 'added'"), [[100]])
  }))

test("a statement that calls a user's function is planned once", async () => {
  await rowsOf('select twice($1)', [1])
  const done = await workOf(async () => assert.deepEqual(await rowsOf('select twice($1)', [4]), [[8]]))
  assert.equal(done.plans, 0)
})

const list = (length: number, item: (i: number) => string): string =>
  Array.from({ length }, (_, i) => item(i)).join(', ')
const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i + 1)

test('IN lists and VALUES of any length share a plan', async () => {
  await db.query('create table listed (id serial primary key, n int8, note varchar(9), price numeric(5, 1))')
  const run = async (length: number): Promise<void> => {
    const sum = [[length, (length * (length + 1)) / 2]]
    const counted = 'select count(*)::int, sum(code)::int from t where'
    assert.deepEqual(
      await rowsOf(`${counted} id in (${list(length, (i) => `$${i + 1}`)}) and views = $${length + 1}`, [
        ...numbers(length),
        0,
      ]),
      sum,
    )
    assert.deepEqual(await rowsOf(`${counted} sku in (${list(length, (i) => `lower('SKU${10_001 + i}')`)})`), sum)
    assert.deepEqual(await rowsOf(`${counted} code in (${numbers(length)}, -1, null)`), sum)
    const returned = await rowsOf(
      `insert into listed values ${list(length, (i) => `(default, $${2 * i + 1}, $${2 * i + 2}, 1.25)`)} returning n::int, note, price`,
      numbers(length).flatMap((n) => [n, `'${n}`]),
    )
    assert.deepEqual(
      returned,
      numbers(length).map((n) => [n, `'${n}`, '1.3']),
    )
    const literals = await rowsOf(
      `insert into listed (n, note) values ${list(length, (i) => (i === 3 ? '(null, NULL)' : `(${i % 2 ? -i : i}, 'ä''${i}')`))} returning n::int, note`,
    )
    assert.deepEqual(
      literals,
      numbers(length).map((_, i) => (i === 3 ? [null, null] : [i % 2 ? -i : i, `ä'${i}`])),
    )
  }
  for (const length of [20, 400]) {
    await run(length)
    const done = await workOf(() => run(length + 7))
    assert.deepEqual([done.plans, done.bindings], [0, 0])
  }
})

test('a long list raises the errors of its own text, and follows a new definition', async () => {
  await db.query('create table small (n int2)')
  const text = `insert into small values ${list(20, (i) => `('${i}')`)}`
  await db.query(text)
  await assert.rejects(db.query(`${text}, ('x')`), { code: '22P02', position: `${text.length + 4}` })
  const named = {
    name: 'small',
    text: `select * from small where n in (${list(20, (i) => `$${i + 1}`)})`,
    values: numbers(20),
  }
  assert.equal((await db.query(named)).rowCount, 19)
  await db.query('alter table small add column m int')
  await assert.rejects(db.query(named), /cached plan must not change result type/)
  assert.equal((await db.query(named.text, named.values)).fields.length, 2)
  const grouped = `select n in (${numbers(20)}) from small group by n in (${numbers(21)})`
  await assert.rejects(db.query(grouped), { code: '42803' })
})

test('a plan serves only the values that it assumed', async () => {
  const counted = async (where: string, value: unknown) =>
    (await rowsOf(`select count(*)::int from t where ${where}`, [value]))[0][0]
  const size = sizes.at(-1)!
  for (let round = 0; round < 2; round++)
    for (const [where, value, expected] of [
      ['state = $1 and id < 9', 'new', 5],
      ['state = $1 and id < 9', 'done', 3],
      ['state = $1', 'new', 5],
      ['state = $1', 'done', size - 5],
      ['sku like $1', 'sku1000_', 9],
      ['sku like $1', '%10007', 1],
      ['sku like $1', null, 0],
      ['($1::int is null or id = $1)', 3, 1],
      ['($1::int is null or id = $1)', null, size],
    ] as const)
      assert.equal(await counted(where, value), expected, `${where} with ${value}`)
})

test('a statement keeps a bounded number of plans', async () => {
  const sql = `select count(*)::int from t where id < 9 and ${list(6, (i) => `($${i + 1}::bool or id <> ${i + 1})`).replaceAll(',', ' and')}`
  const run = async (mask: number) => {
    const flags = numbers(6).map((bit) => (mask >> (bit - 1)) % 2 === 1)
    assert.deepEqual(await rowsOf(sql, flags), [[2 + flags.filter(Boolean).length]])
  }
  for (let mask = 0; mask <= knobs.maxPlansPerStatement; mask++) await run(mask)
  assert.deepEqual(
    [(await workOf(() => run(knobs.maxPlansPerStatement))).plans, (await workOf(() => run(0))).plans],
    [0, 1],
  )
})

test('an unnamed statement follows privileges, policies and settings', async () => {
  await db.query(`create table public.guarded (n int); insert into guarded values (1), (2); create role reader;
    grant select on guarded to reader; alter table guarded enable row level security`)
  const read = async (change: string) => {
    await db.query(`reset role; ${change}; set role reader`)
    return rowsOf('select n from public.guarded where n > $1', [0]).then(
      (rows) => rows.flat(),
      (error) => error.code,
    )
  }
  await db.query('reset search_path')
  assert.deepEqual(await read('create policy one on guarded using (n = 1)'), [1])
  assert.deepEqual(await read('alter policy one on guarded using (n = 2)'), [2])
  await db.query('set row_security = off')
  await assert.rejects(rowsOf('select n from public.guarded where n > $1', [0]), { code: '42501' })
  assert.deepEqual(await read('set row_security = on'), [2])
  assert.equal(await read('revoke select on guarded from reader'), '42501')
  await db.query('reset role')
})

for (const [kind, query] of [
  [
    'a correlated subquery',
    'select sum((select count(*) from t b where b.region = 0 and b.code <= a.code and b.code >= a.id)) from t a',
  ],
  [
    'a lateral join',
    'select count(*) from t a, lateral (select from t where sku >= a.sku order by sku limit 1) b where a.region = 0',
  ],
  [
    'a recursive CTE',
    `with recursive r (n) as (select 4 union all select code from r, lateral
      (select code from t where region = 0 and code > n order by code limit 1) s) select count(*) from r`,
  ],
])
  test(`${kind} seeks for each row with the same iterators`, () =>
    atEachSize(async (size) => {
      await db.query(query)
      seenSources.clear()
      const done = await workOf(async () => assert.deepEqual(await rowsOf(query), [[`${size / 4}`]]))
      assert.ok(done.seeks >= size / 4 && seenSources.size <= 16, `${done.seeks} seeks by ${seenSources.size} sources`)
    }))

test('a graph traversal seeks for each vertex with the same iterators', () =>
  atEachSize(async (size) => {
    const [source, target] = ['a', 'b'].map((column) => ({ label: 'V', column }))
    await db.query(`create table link (a int, b int, primary key (a, b));
      insert into link select id / 4, id from t where id >= 4`)
    await db.query("select lattice_create_graph('tree', $1)", [
      { vertices: { V: { table: 't' } }, edges: { E: { table: 'link', source, target } } },
    ])
    const query = "select count(*)::int from graph_reachable('tree', 'V', '1')"
    const [[reached]] = await rowsOf(query)
    seenSources.clear()
    const done = await workOf(() => db.query(query))
    // Leaves need no seek: their keys are past the last edge.
    assert.ok(reached >= size / 4 && done.seeks >= reached / 4, `${done.seeks} seeks for ${reached} vertices`)
    assert.ok(seenSources.size <= 16, `${seenSources.size} sources`)
  }))

const scattered = (size: number, value = 'g') => `${value} * 7919 % ${size} + 1`

for (const [kind, queryOf] of Object.entries({
  'a nested loop': (n: number) => `select t.code from generate_series(1, ${n}) g join t on t.id = ${scattered(n)}`,
  'a lateral join': (n: number) =>
    `select l.code from generate_series(1, ${n}) g, lateral (select code from t where id = ${scattered(n)} limit 1) l`,
  'a correlated subquery': (n: number) =>
    `select (select code from t where id = ${scattered(n)}) from generate_series(1, ${n}) g`,
  'a recursive CTE': (n: number) =>
    `with recursive r(g, code) as (select g, 0 from generate_series(1, ${n}) g
       union all select g, t.code from r join t on t.id = ${scattered(n)} where r.code = 0)
     select code from r where code > 0`,
}))
  test(`${kind} returns its lookups in the order of the outer rows`, async () => {
    await atEachSize(async (size) => {
      await db.query('begin; set local enable_hashjoin = off; set local enable_mergejoin = off')
      const codes = (await rowsOf(queryOf(size))).flat()
      await db.query('commit')
      assert.deepEqual(
        codes,
        Array.from({ length: size }, (_, i) => (((i + 1) * 7919) % size) + 1),
      )
    })
  })

test('correlated lookups reorder no error and no side effect', async () => {
  await db.query('set search_path = s8000, public; create temp sequence taken')
  const lookup = '(select code from t where id = k)'
  const failing = `select ${lookup} from (select g + 0 / (100 - g) k from generate_series(1, 200) g offset 0) s`
  await db.query(`begin; declare c cursor for ${failing}`)
  assert.equal((await rowsOf('fetch 99 from c')).length, 99)
  await assert.rejects(db.query('fetch c'), { code: '22012' })
  await db.query('rollback')
  const counting = `select ${lookup}, currval('taken')::int from (select nextval('taken') k from generate_series(1, 200)) s`
  for (const [code, current] of await rowsOf(counting)) assert.equal(current, code)
})

test('a ranking window keeps no rows', () =>
  atEachSize(async () => {
    const ranks = 'row_number() over w, rank() over w, dense_rank() over w'
    const from = 'from t where id <= 900 window w as (partition by nullif(region, 1) order by nullif(code / 20, 3))'
    let streamed: unknown[][] = []
    assert.equal((await workOf(async () => (streamed = await rowsOf(`select id, ${ranks} ${from}`)))).keptRows, 0)
    const kept = await rowsOf(`select id, ${ranks}, count(*) over w ${from}`)
    assert.deepEqual(
      streamed,
      kept.map((row) => row.slice(0, 4)),
    )
  }))

test('the body of a SQL function serves as an index condition', () =>
  atEachSize(async () => {
    await db.query(`create function near(n int, wanted int) returns bool language sql immutable strict
        as 'select n >= wanted - 1 and n <= wanted + 1 and n <> wanted';
      create function loud(text) returns text language sql immutable as 'select upper($1)';
      create function has(int[], int) returns bool language sql stable as 'select $1 @> array[$2]';
      create function unset(int) returns bool language sql immutable strict as 'select $1 is null';
      create table calls as select id, sku, tags, nullif(code, 1) code from t;
      create index on calls (code); create index on calls (upper(sku)); create index on calls using gin (tags); analyze calls`)
    for (const [where, value, ids] of [
      ['near(code, $1)', 500, [499, 501]],
      ['loud(sku) = $1', 'SKU10007', [7]],
      ['has(tags, $1)', 9, [9]],
      ['unset(code) and id > $1', 0, []],
    ] as const) {
      const run = async () =>
        assert.deepEqual((await rowsOf(`select id from calls where ${where} order by id`, [value])).flat(), ids)
      await run()
      const { rows } = await workOf(run)
      assert.ok(rows <= 5, `${where}: ${rows} rows`)
    }
  }))

test('a path decodes an item of a stored jsonb array without the others', () =>
  atEachSize(async (size) => {
    await db.query(
      `create table lists as select jsonb_build_object('items', jsonb_agg(jsonb_build_object('n', id) order by id), 'one', 5) doc from t`,
    )
    const paths = `doc -> 'items' -> 3 ->> 'n', doc -> 'items' ->> -1, doc #>> '{items,2,n}', doc -> 'items' -> ${size},
      doc #> '{items,-${size + 1}}', doc -> 'one' ->> 0, doc #> '{one,0}', doc -> 'none' -> 0, doc #> '{items,null}'`
    const done = await workOf(async () =>
      assert.deepEqual(await rowsOf(`select ${paths} from lists`), [
        ['4', `{"n": ${size}}`, '3', null, null, '5', null, null, null],
      ]),
    )
    // The three `->` and the path that ends in NULL read the whole array.
    assert.equal(done.wholeArrays, 4)
  }))

test('a column that only an exact search reads is not decoded', () =>
  atEachSize(async (size) => {
    const done = await workOf(async () =>
      assert.deepEqual(await rowsOf('select sum(code)::int from t where tags && $1', [[3, size]]), [[3 + size]]),
    )
    assert.equal(done.taggedRows, 0)
  }))

test('IN (subquery) searches a partial index', () =>
  atEachSize(async (size) => {
    await db.query(`create table item as select g as id, g / 2 as lot, g % 10 = 0 as retired from generate_series(1, ${size}) g;
      create index on item (lot) where not retired; analyze item`)
    const text = `with recursive lots(n) as (select 1 union all select n + 1 from lots where n < 4)
      select count(*)::int from item where lot in (select n from lots) and not retired`
    const { entries } = await workOf(async () => assert.deepEqual(await rowsOf(text), [[8]]))
    assert.ok(entries < 100, `${entries} entries`)
  }))
