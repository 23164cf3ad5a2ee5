/** Values at which a function changes its method or its representation, against PostgreSQL. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../../src/client/index.ts'
import { needsPostgres, rowsAt, startSource } from '../../recovery/postgres-source.ts'

const numbers = `0.0001 0.5 0.6999 0.7 1.000000000000001 3 9999 10000 99999999.995 4503599627370497 9007199254740991
  9007199254740992 9007199254740.993 81129638414606663681390495662081 1e-40 1e308 1e700`.split(/\s+/)
const addresses =
  `0.0.0.0/0 255.255.255.255 10.1.2.3/9 10.129.2.3/9 :: ::1 1:: ::1.2.3.4 ::ffff:1.2.3.4/97 1:0:0:2:0:0:0:3
  1:0:0:2:3:0:0:4/63 1:2:3:4:5:6:7:: ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff ::8000:0:0:0 1::2::3 :1 1: 12345:: 1.2.3.256
  1.2.3.4/33 1.2.3.4.5`.split(/\s+/)
const integers = ['0', '-1', '256', '4294967296', '-9007199254740991', '9007199254740993', '9223372036854775807']
const texts = [
  '',
  'a',
  'İΣ ßx_y1z',
  '𐐨𐐨 😀é',
  'a"b\\',
  "élan VITAL×ßa ªb 3ème o'Neil",
  'µ ÿ aÿ',
  ...[11, 12, 20, 21, 25, 57, 1100].map((n) => 'ab '.repeat(n).slice(-n)),
]
const times = ['0044-03-15 10:00:00 BC', '1714-01-01 00:00:00.000001', '1999-12-31 23:59:59.5', '12345-06-07 08:09:10']
const zones = ['', 'Z', '-15:59', '+16', '+05:3']
const manyKeys = JSON.stringify(
  Object.fromEntries(Array.from({ length: 17 }, (_, i) => [`${'é'.repeat(i % 3)}${17 - i}`, i])),
)
const documents = [
  '1',
  '[1,[2,"x"],{"a":[3]}]',
  '{"é":1,"ab":{"a":2},"a":0,"a":[1,{"a":4}]}',
  manyKeys,
  '1x',
  '[truex]',
  '[-]',
]
const paths = [
  '$.a',
  'strict $.a',
  'strict $.**.a',
  '$[last].*',
  '-$[*]',
  '$.* ? (@[*].abs() > 1)',
  '$ ? (@[*].abs() == 1)',
]
const templates = ['%s%%%L', '%2$-4s|%1$*3$s', '%3$s %s', '%0$s', '%s %z', '%I %']

/** Each expression takes every combination of its lists as $1 and $2. */
const cases: readonly (readonly [expression: string, first: readonly string[], second?: readonly string[]])[] = [
  ['$1::numeric / -$2::numeric', numbers, numbers],
  [
    'sqrt($1::numeric), ln($1::numeric), round($1::numeric, 2), trunc(-$1::numeric, -1), trim_scale($1::numeric)',
    numbers,
  ],
  ['$1::float8::numeric, (-$1::float8)::numeric, hashfloat8extended($1::float8, -1)', numbers],
  ['$1::inet, broadcast($1::inet), network($1::inet), host($1::inet), inet_send($1::inet)', addresses],
  ['sign(network_cmp($1::inet, $2::inet)), $1::inet <<= $2::inet', addresses, addresses],
  ['$1::inet - $2::inet, inet_merge($1::inet, $2::inet)', addresses, addresses],
  ['$1::inet + $2::int8', addresses, integers],
  ['$1::inet - $2::int8', addresses, integers],
  ['hashint8($1::int8), hashint8extended($1::int8, $2::int8), hashfloat8extended(0, $2::int8)', integers, integers],
  ["initcap($1), lower($1), translate($1, 'a😀a', 'é'), reverse($1), to_json($1::text), hashtext($1)", texts],
  ["encode(convert_to($1, 'utf8'), 'base64'), show_trgm($1), strict_word_similarity('ab y1z', $1)", texts],
  ['similarity($1, $2)', texts, texts],
  [
    "regexp_replace($1, $2, '#', 'g'), regexp_replace($1, $2, '$&', 'gi')",
    texts,
    ['', 'b*', '.', 'a+?', '\\m', '$', 'a|ab'],
  ],
  ['split_part($1::citext, $2::citext, 1), split_part($1::citext, $2::citext, 3)', texts, [' ', 'B', '_', '\\', '']],
  ['lpad($1, 9, $2), rpad($1, 9, $2), quote_literal($1)', texts, ['0', '😀', 'ab']],
  [
    'date_trunc($2, $1::timestamptz), extract(isodow from $1::timestamptz)',
    times,
    ['milliseconds', 'hour', 'day', 'week', 'month'],
  ],
  ["format($1, 'x', null, 3)", templates],
  ['($1 || $2)::timestamptz, to_json(($1 || $2)::timestamptz)', times.slice(1), zones],
  ["to_json($1::timestamp), $1::date, date_bin('17 min', $1::timestamp, $2::timestamp)", times, times],
  ['$1::jsonb || $2::jsonb, json_typeof($1::json)', documents, documents],
  ['jsonb_path_query_array($1::jsonb, $2::jsonpath)', documents, paths],
  ['$1::jsonb @? $2::jsonpath', documents, paths],
]

const setup = `create extension pg_trgm; create extension citext;
  create function attempt(expression text) returns text language plpgsql set timezone = 'Europe/Berlin' as $$
  declare result text;
  begin
    execute format('select row(%s)::text', expression) into result;
    return result;
  exception when others then return sqlstate;
  end $$`

test('boundary values give the results of PostgreSQL', needsPostgres, async () => {
  using server = await startSource(15)
  await rowsAt(server.url(), "create database peer template template0 lc_collate 'C' lc_ctype 'C.UTF-8'")
  await rowsAt(server.url('peer'), setup)
  await using db = await open(':memory:')
  await db.script(setup)
  const differences: string[] = []
  for (const [expression, first, second = ['']] of cases) {
    const calls = first.flatMap((a) =>
      second.map((b) => expression.replaceAll('$1', () => `'${a}'`).replaceAll('$2', () => `'${b}'`)),
    )
    const sql = `select call, attempt(call) from unnest(array[${calls.map((call) => `$call$${call}$call$`)}]) call`
    const [{ rows }, expected] = await Promise.all([
      db.query(sql, [], { arrays: true }),
      rowsAt(server.url('peer'), sql),
    ])
    for (const [i, [call, result]] of expected.entries())
      if (rows[i][1] !== result) differences.push(`${call}: ${rows[i][1]}, expected ${result}`)
  }
  assert.equal(differences.join('\n'), '')
})
