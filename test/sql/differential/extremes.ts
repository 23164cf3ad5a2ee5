/** The extreme values of each stored type, and queries that take them through each operator. */
import type { Draw } from './random.ts'

/** By type: ordinary values, and after them the extremes. */
export const samples: Record<string, string[]> = {
  bool: ['t', 'f'],
  int2: ['1', '2', '-32768', '32767'],
  int4: ['1', '300', '-2147483648', '2147483647'],
  int8: [
    '1',
    '70000',
    '-5000000000',
    '9007199254740991',
    '-9007199254740991',
    '9007199254740993',
    '-9223372036854775808',
    '9223372036854775807',
  ],
  oid: ['1', '2', '0', '4294967295'],
  float4: ['0.1', '2.5', '3.4028235e38', '1e-45', '-0', 'NaN', '-Infinity'],
  float8: ['0.1', '2.5', '1.7976931348623157e308', '5e-324', '-0', 'NaN', 'Infinity'],
  'numeric(30, 2)': ['1.25', '0', '-9999999999.99', '10000', '99999999999999.99', '1e27', 'NaN'],
  numeric: ['1', '20000', '1.0', '1e-30', '1e100', 'Infinity'],
  money: ['1.25', '0', '-92233720368547758.08'],
  date: ['2025-01-01', '2025-03-01', '4713-01-01 BC', '5874897-12-31', 'infinity', '-infinity'],
  timestamp: ['2025-01-01', '2025-01-01 00:00:00.000001', '4713-01-01 BC', '294276-12-31', 'infinity', '-infinity'],
  timestamptz: ['2025-01-01Z', '1999-01-01Z', 'infinity'],
  time: ['00:00', '12:00', '24:00'],
  interval: ['1 day', '1 sec', '-178000000 years'],
  text: ['a', 'Köln', '', 'x'.repeat(3000), 'y'.repeat(9000)],
  'char(3)': ['a', 'abc', ''],
  bytea: ['\\x00', '\\xff00', ''],
  uuid: ['00000000-0000-0000-0000-000000000000', 'ffffffff-ffff-ffff-ffff-ffffffffffff'],
  jsonb: ['true', '1', '{"a": 1}', '[]', 'null', 'false', '0', '1.0'],
  'int4[]': ['{1,2}', '{}', '{{NULL}}'],
  inet: ['10.0.0.1', '::/0'],
  mood: ['sad', 'glad'],
}

const isNumber = (type: string): boolean => /^(int[248]|float|numeric.*)[48]?$/.test(type)
const hasMinimum = (type: string): boolean => !['bool', 'uuid', 'jsonb', 'bytea'].includes(type)

/** Returns an INSERT whose rows come in stretches: of ordinary values, with one extreme, or with any. */
export function extremeRows(draw: Draw, table: string, type: string, ids: readonly number[]): string {
  // The longest texts only add time.
  const all = samples[type].filter(({ length }) => length < 5000)
  let pool = all
  const rows = ids.map((id, i) => {
    if (i % 40 === 0) pool = draw.of([all.slice(0, 2), [...all.slice(0, 2), draw.of(all)], all])
    const value = (): string => (draw.chance(0.1) && pool.length > 2 ? 'null' : `'${draw.of(pool)}'`)
    return `(${id}, ${draw.below(5)}, ${value()}, ${value()})`
  })
  return `insert into ${table} values ${rows}`
}

/** Equal values may differ in their text, as 1 and 1.0 do, so results name rows by their ids. Each query orders its rows fully. */
export function extremeQuery(draw: Draw, t: string, type: string): string {
  const literal = (): string => `'${draw.of(samples[type].filter(({ length }) => length < 5000))}'::${type}`
  const compared = (): string => draw.of(['<', '<=', '=', '<>', '>=', '>'])
  const direction = (): string => `${draw.of(['asc', 'desc'])} nulls ${draw.of(['first', 'last'])}`
  const condition = (): string =>
    draw.of([
      `v ${compared()} ${literal()}`,
      `v ${compared()} w`,
      `v between ${literal()} and ${literal()}`,
      `v ${draw.of(['in', 'not in'])} (${literal()}, ${literal()})`,
      `v is ${draw.of(['', 'not'])} distinct from w`,
      `coalesce(v, w) ${compared()} ${literal()} or w is null`,
      `greatest(v, w) ${compared()} least(w, ${literal()})`,
      `nullif(v, w) is null`,
      `id > ${draw.below(300)}`,
      'true',
    ])
  const rows = (): string => `(select * from ${t} where ${condition()})`
  const kind = (): string => draw.of(['join', 'left join', 'right join', 'full join'])
  const frame = (): string =>
    draw.of(['', 'rows between 3 preceding and 1 following', 'rows 2 preceding exclude current row'])
  const queries = [
    () => `select id, v, w from ${rows()} r order by id`,
    () => `select id, v from ${rows()} r order by v ${direction()}, w ${direction()}, id`,
    () =>
      `select id from ${rows()} r order by v ${direction()}, id desc limit ${draw.below(30)} offset ${draw.below(5)}`,
    () => `select min(id), count(*), count(distinct w) from ${rows()} r group by v order by 1`,
    () => `select min(id), count(v), grouping(k, w) from ${rows()} r group by rollup (k, w) order by 1, 3`,
    () => `select count(*) from (select distinct v, w from ${rows()} r) d`,
    () => `select distinct on (v) id from ${rows()} r order by v ${direction()}, id`,
    () =>
      `select count(*), sum(a.id * b.id), count(b.id) from ${rows()} a ${kind()} ${rows()} b on a.v = b.w and a.k = b.k`,
    () =>
      `select id from ${t} a where ${draw.of(['', 'not'])} exists (select from ${rows()} b where b.w = a.v and b.k = a.k) order by id`,
    () => `select id from ${t} where v ${draw.of(['in', 'not in'])} (select w from ${rows()} r) order by id`,
    () =>
      `select count(*) from (select v from ${rows()} a ${draw.of(['union', 'intersect', 'except', 'intersect all', 'except all'])} select w from ${rows()} b) s`,
    () =>
      `select id, rank() over o, dense_rank() over o, count(*) over o from ${rows()} r window o as (partition by w order by v ${direction()}) order by id`,
    () =>
      `select id, lag(v) over o, first_value(w) over o from ${rows()} r window o as (partition by k order by id ${frame()}) order by id`,
    () => `select k, array_agg(id order by v ${direction()}, id) from ${rows()} r group by k order by k`,
    () => `with c as materialized ${rows()} select a.id, a.v, b.w from c a join c b on a.id = b.id + 1 order by 1`,
  ]
  if (hasMinimum(type))
    queries.push(
      () =>
        `select k, min(v) ${compared()} ${literal()}, max(v) ${compared()} ${literal()} from ${rows()} r group by k order by k`,
    )
  if (isNumber(type))
    queries.push(
      () =>
        `select id, v ${draw.of(['+', '-', '*', '/'])} ${draw.of(['w', 'k', literal()])}, -v, abs(w) from ${rows()} r order by id`,
      () =>
        `select id, v::${draw.of(['int2', 'int4', 'int8', 'float4', 'float8', 'numeric', 'numeric(12, 1)'])} from ${rows()} r order by id`,
    )
  // Sums of floats depend on the order of the rows.
  if (isNumber(type) && !type.startsWith('float'))
    queries.push(
      () => `select k, sum(v), avg(w), sum(v) filter (where w > 1) from ${rows()} r group by k order by k`,
      () => `select id, sum(v) over (order by id ${frame()}) from ${rows()} r order by id`,
    )
  return draw.of(queries)()
}
