/** Functions over long values end: by ways that are not quadratic, or by being refused. Without that the test would run for hours. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { SlowQueryLog } from '../../src/operations/diagnostics/slow-query-log.ts'

let db: Client
before(async () => {
  db = await open(':memory:')
})
after(() => db.close())

const numbers = (to: number) => `(select jsonb_agg(g) from generate_series(1, ${to}) g)`
const ranges = (shift: number) =>
  `(select range_agg(int4range(g * 4 + ${shift}, g * 4 + ${shift} + 1)) from generate_series(1, 100000) g)`

for (const [sql, answer] of [
  [`${numbers(300_000)} @> ${numbers(300_000)}`, true],
  [`'[1, "a", [2], {"b": [3, 4]}]'::jsonb @> '[1.0, "a", "a", 1, 1, 1, 1, 1, 1, [2], {"b": [4]}]'`, true],
  [`'[1, "a", [2]]'::jsonb @> '[1, "a", "a", 1, 1, 1, 1, 1, 1, 2]'`, false],
  [`${ranges(0)} && ${ranges(1)}`, false],
  [`${ranges(0)} @> ${ranges(0)}`, true],
  [`${ranges(0)} * ${ranges(1)} = '{}'`, true],
  [`${ranges(0)} - ${ranges(1)} = ${ranges(0)}`, true],
  ["(select max(repeat('x', 1000000) || g) like '%x999' from generate_series(1, 999) g)", true],
  ...[
    "replace(%, 'b', 'xy') like 'axyaxy%'",
    "split_part(%, 'b', -2) = 'a'",
    "regexp_replace(%, 'b', '') ~ '^aab'",
    "cardinality(string_to_array(%, 'c')) = 1",
    "length(quote_literal(format('<%s>', %))) = 40000004",
    "length(to_json(%)::text::jsonb #>> '{}') = 40000000",
    'length(%::bytea) = 40000000',
  ].map((sql) => [sql.replace(/%(?=[,):])/, "repeat('ab', 20000000)"), true] as const),
  ["upper(repeat('ä', 50000000)) = repeat('Ä', 50000000)", true],
] as const) {
  test(sql, async () => {
    assert.deepEqual((await db.query(`select ${sql} as ok`)).rows, [{ ok: answer }])
  })
}

for (const sql of [
  `select jsonb_path_exists(${numbers(100_000)}, '$[*] ? (@ == $[*] + 0.5)')`,
  "select ts_headline(repeat('cats and dogs ', 100000), 'cat <-> dog', 'MaxFragments=1000')",
  'select array_fill(1, array[10000, 10000])',
  "select repeat('a', 100000) ~ '(a+)+\\1b'",
]) {
  test(sql, async () => {
    await assert.rejects(db.query(sql), { sqlstate: '54000' })
  })
}

test('a regular expression that is too large to compile is refused', async () => {
  await assert.rejects(db.query("select 'a' ~ repeat('a', 100000)"), { sqlstate: '2201B' })
})

test('uniqueItems over many objects ends', async () => {
  const items = "(select jsonb_agg(jsonb_build_object('a', g)) from generate_series(1, 100000) g)"
  const valid = (document: string) => db.query(`select lattice_document_valid(${document}, '{"uniqueItems": true}') ok`)
  assert.deepEqual((await valid(`'[{"a": 1}, {"a": 2}]'`)).rows, [{ ok: true }])
  // The only duplicate is in the middle. The time limit may come first.
  await assert.rejects(valid(`jsonb_insert(${items}, '{50000}', '{"a": 50000}')`), { sqlstate: /^(23514|54000)$/ })
})

test('the limit of a geometry operation covers all parts of its collections', async () => {
  await db.query('create extension postgis')
  const [a, b] = [0, 1].map((shift) => {
    const lines = Array.from({ length: 10_000 }, (_, i) => `LINESTRING(0 ${2 * i + shift},1e5 ${1e5 + 2 * i + shift})`)
    return `GEOMETRYCOLLECTION(${lines})`
  })
  await assert.rejects(db.query('select st_intersects($1::geometry, $2::geometry)', [a, b]), { sqlstate: '54000' })
})

test('a slow-query log that fails does not fail a committed statement', async (t) => {
  const record = t.mock.method(SlowQueryLog.prototype, 'record', () => {
    throw new RangeError('Maximum call stack size exceeded')
  })
  await db.query('create table logged (id int)')
  await db.script('set lattice.slow_query_threshold = 0; insert into logged values (1); reset all')
  assert.ok(record.mock.callCount() > 0)
  assert.deepEqual((await db.query('table logged')).rows, [{ id: 1 }])
})

test('an aggregate runs under the memory limit of a built-in call', async () => {
  await db.script("begin; set local lattice.statement_memory = '1MB'")
  const digits = "select jsonb_agg(format('[%s1]', repeat('1,', 100000))::json)"
  await assert.rejects(db.query(digits), { sqlstate: '53200', message: /function call/ })
  await db.query('rollback')
})
