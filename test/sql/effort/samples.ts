/** Hostile arguments, as text, by type name. The first of each list is an ordinary value. */

/** Linear work on this many items takes milliseconds, and quadratic work takes many seconds. */
const n = 30_000
const list = (count: number, item: (i: number) => string | number, separator = ','): string =>
  Array.from({ length: count }, (_, i) => item(i)).join(separator)
const nested = (open: string, inner: string, close: string, depth: number): string =>
  open.repeat(depth) + inner + close.repeat(depth)

/** One object per character of this text exceeds the heap. */
export const hugeText = 'aā'.repeat(10_000_000)

const text = [
  'a',
  'a'.repeat(n),
  `${'a'.repeat(n / 2)}b`,
  `${' '.repeat(n)}x`,
  'a '.repeat(n / 2),
  '😀'.repeat(n / 2),
  '9'.repeat(n),
  '%a'.repeat(n / 2),
  nested('(', 'a', ')', n / 2),
  list(n / 5, (i) => `w${i.toString(36)}`, ' '),
  `%_${'a'.repeat(n / 2)}b`,
  `a${'%'.repeat(n)}a`,
  '(a*)*b',
  '(a{200}){50}b|a|a.*b',
  '',
  'g',
]
const json = [
  '{"a":1}',
  `[${list(n / 2, (i) => i)}]`,
  `[${list(n / 2, () => '"a"')}]`,
  `{${list(n / 2, (i) => `"k${i}":1`)}}`,
  `[${list(n / 5, (i) => `{"a":[${i}]}`)}]`,
  nested('[', '1', ']', 2400),
  nested('{"a":', `[${list(n / 2, () => 1)}]`, '}', 2400),
  `"${'a'.repeat(n)}"`,
  '1e131000',
]
const integers = ['{1}', `{${list(n, (i) => i)}}`, `{${list(n, () => 1)}}`, '{30000000}', `{${n}}`, '{5000,5000}']
const zigzag = list(n / 20, (i) => `${(i % 2) * 50} ${i / 1000}`)
const geometry = [
  'POINT(1 1)',
  'LINESTRING(0 0,80 80)',
  `LINESTRING(${zigzag})`,
  `MULTIPOINT(${list(n / 20, (i) => `${i / 1000} 60`)})`,
  nested('GEOMETRYCOLLECTION(', 'POINT(1 1)', ')', 30),
]
const ranges = ['{"[1,2)"}', `{${list(n / 5, (i) => `"[${2 * i},${2 * i + 1})"`)}}`]
const floats = ['1', '1e-300', '1e300', '1e-7', 'NaN']
const bits = ['1', '10'.repeat(n / 2), '0'.repeat(n), `${'0'.repeat(n / 2)}1`]

export const samples: Readonly<Record<string, readonly string[]>> = {
  ...Object.fromEntries(['text', 'varchar', 'bpchar', 'citext', 'bytea'].map((name) => [name, text])),
  json,
  jsonb: json,
  jsonpath: [
    '$',
    '$.**.**.**',
    '$[*] ? (@ == $[*])',
    `$${'[0,0]'.repeat(40)}`,
    '$[*].keyvalue()',
    '$ ? (@ like_regex "(a*)*b")',
  ],
  bool: ['t', 'f'],
  char: ['a'],
  name: ['utf8', 'a'.repeat(63)],
  int2: ['1', '32767', '-32768'],
  int4: ['1', '2147483647', '-2147483648', '400000000', `${n}`, '0'],
  int8: ['1', '9223372036854775807', '-9223372036854775808', '30000'],
  float4: ['1', '1e-30', '1e30'],
  float8: floats,
  numeric: ['2', '9'.repeat(40_000), `0.${'9'.repeat(16_000)}`, '1e-16000', '5000', '-1e100'],
  bit: bits,
  varbit: bits,
  _int4: integers,
  _float4: integers,
  _float8: integers,
  _numeric: integers,
  _text: [
    '{a}',
    `{${list(n, () => 'a')}}`,
    `{${list(n, (i) => `k${i}`)}}`,
    `{${list(n, () => 0)}}`,
    `{${'a'.repeat(n)},b}`,
  ],
  _char: ['{a}', `{${list(n, () => 'a')}}`],
  _geometry: ['{POINT(1 1)}', `{${list(n / 20, (i) => `POINT(${i} 1)`, ':')}}`],
  oidvector: ['1', list(n, (i) => i, ' ')],
  ...Object.fromEntries(
    ['ts', 'tstz', 'date'].flatMap((name) => [
      [`${name}range`, ['[2000-01-01,)']],
      [`_${name}range`, [`{${list(n / 20, () => '"[2000-01-01,)"')}}`]],
    ]),
  ),
  ...Object.fromEntries(
    ['int4', 'int8', 'num'].flatMap((name) => [
      [`${name}range`, ['[1,2)', '(,)']],
      [`_${name}range`, ranges],
    ]),
  ),
  int4multirange: ['{[1,2)}', `{${list(n / 5, (i) => `[${2 * i},${2 * i + 1})`)}}`],
  tsvector: [
    'a:1',
    list(n / 2, (i) => `a${i}:${1 + (i % 16_000)}`, ' '),
    list(200, (i) => `a${i}:${list(250, (p) => 1 + p * 60 + (i % 60))}`, ' '),
  ],
  tsquery: [
    'a',
    list(2000, (i) => `a${i}`, '|'),
    list(2000, () => 'a:*', '&'),
    list(2000, () => 'a:*', '<->'),
    `${'!'.repeat(30)}a`,
  ],
  hstore: ['a=>1', list(n / 2, (i) => `k${i}=>1`), `a=>${'a'.repeat(n)}`],
  ltree: ['a', list(n / 2, () => 'a', '.'), `${list(n / 4, () => 'a', '.')}.b`, list(30, () => 'a_'.repeat(400), '.')],
  _ltree: ['{a}', `{${list(n / 2, () => 'b')}}`, `{${list(2, () => list(n / 4, () => 'a', '.'))}}`],
  lquery: ['a', `${list(n / 2, () => '*', '.')}.b`, `*.${list(n / 3, () => 'b@', '|')}`, `*.${'a_'.repeat(400)}b%`],
  _lquery: ['{a}', `{${list(n / 2, (i) => `b${i}`)}}`],
  ltxtquery: ['a', list(n / 2, () => 'b', '|'), nested('(', 'a', ')', 190), `${'a_'.repeat(400)}b%`],
  ...Object.fromEntries(
    ['txid_snapshot', 'pg_snapshot'].map((name) => [name, ['1:1:', `1:${n + 1}:${list(n, (i) => i + 1)}`]]),
  ),
  vector: ['[1]', `[${list(16_000, (i) => i)}]`],
  halfvec: ['[1]', `[${list(16_000, (i) => i)}]`],
  money: ['1', '92233720368547758.07', '-92233720368547758.08'],
  geometry,
  geography: geometry,
  regconfig: ['english'],
  regdictionary: ['english_stem'],
  date: ['2000-01-01', '5874897-01-01', '4713-01-01 BC'],
  timestamp: ['2000-01-01', '294276-01-01', '4713-01-01 BC'],
  timestamptz: ['2000-01-01', '294276-01-01', '4713-01-01 BC'],
  interval: ['1 day', '1 microsecond', '178000000 years', '-1 month 30 days'],
  time: ['12:00'],
  timetz: ['12:00+01'],
  inet: ['::1/1'],
  cidr: ['10.0.0.0/8'],
  macaddr: ['08:00:2b:01:02:03'],
  macaddr8: ['08:00:2b:01:02:03:04:05'],
  uuid: ['a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'],
  point: ['(1,1)'],
  box2d: ['BOX(0 0,1 1)'],
  box: ['(1,1),(0,0)'],
  _aclitem: ['{}'],
  wide: ['(1,a)', `(1,${'a'.repeat(n)})`],
  mood: ['ok'],
  ...Object.fromEntries(
    ['oid', 'regclass', 'regtype', 'regproc', 'regprocedure', 'regnamespace', 'regrole', 'xid', 'xid8'].map((name) => [
      name,
      ['1259'],
    ]),
  ),
}

/** The types that stand in for polymorphic ones, in two rounds. */
export const standIns: Readonly<Record<string, readonly [string, string]>> = {
  any: ['text', 'jsonb'],
  anyelement: ['int4', 'text'],
  anynonarray: ['int4', 'text'],
  anycompatible: ['int4', 'text'],
  anyarray: ['_int4', '_text'],
  anycompatiblearray: ['_int4', '_text'],
  anyrange: ['int4range', 'int4range'],
  anymultirange: ['int4multirange', 'int4multirange'],
  anyenum: ['mood', 'mood'],
  record: ['wide', 'wide'],
}
