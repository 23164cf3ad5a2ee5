/**
 * Queries that indexes can serve: keys compared with values of other types, around the days when clocks change; pages of joins;
 * sub-queries that become lists, or take conditions in. Every answer is sorted in full.
 */
import type { Draw } from './random.ts'

export const indexedSetupOf = (rows: number): string[] => [
  'create domain label as text',
  'create table keyed (id int8 primary key, s int2, i int, f real, d date, t timestamp, z timestamptz, b bool, l label)',
  `insert into keyed select n, nullif(n * 7 % 40, 3), nullif(n * 13 % 300, 13), n % 50 / 10.0, at, at, at at time zone 'UTC',
     case n % 30 when 0 then true when 1 then null else false end, 'l' || nullif(n % 25, 4)
   from generate_series(1, ${rows}) n, cast((array['2024-03-08', '2024-11-01'])[n % 2 + 1]::date + n * 11 % 200 * interval '30 min' as timestamp) at`,
  `insert into keyed values (-1, -32768, -2147483648, '-inf', '-infinity', '-infinity', '-infinity'),
     (1e18, 32767, 2147483647, 'nan', 'infinity', 'infinity', 'infinity'), (0, null, null, null, null, null, null)`,
  ...['s, z desc', 'i', 'f desc', 'd', 't nulls first', 'z', 'b, l', 'l', '(i / 10)'].map(
    (key) => `create index on keyed (${key})`,
  ),
  "create index on keyed (t) where l in ('l1', 'l2') and s is not null",
  'create table ranged (like keyed) partition by range (t)',
  "create table ranged_early partition of ranged for values from (minvalue) to ('2024-11-03 01:30')",
  'create table ranged_late partition of ranged default',
  'insert into ranged table keyed',
  'analyze keyed',
]

export const indexedSetup = indexedSetupOf(1200)

const numbers = [
  '0',
  '5',
  '5::int2',
  '26::int8',
  '39',
  '1190',
  '40000',
  '-3000000000',
  '1000000000000000000',
  'null::int',
]
const times = [
  '2024-03-10 02:30',
  '2024-03-10 03:00',
  '2024-11-03 01:30-04',
  '2024-11-03 01:00-05',
  '2024-11-03',
  '9999-01-01',
  'infinity',
]
const sorts = ['id', 's', 'i', 'f', 'd', 't', 'z', 'l', 'i / 10']

function comparison(draw: Draw, of: string): string {
  const operator = draw.of(['=', '=', '<', '<=', '>', '>='])
  const number = () => draw.of(numbers)
  const time = () => `'${draw.of(times)}'::${draw.of(['date', 'timestamp', 'timestamptz'])}`
  const integer = `${of}.${draw.of(['id', 's', 'i', 'i / 10'])}`
  const either = (a: string, b: string) => (draw.chance(0.8) ? `${a} ${operator} ${b}` : `${b} ${operator} ${a}`)
  return draw.of([
    () => either(integer, number()),
    () => either(`${of}.${draw.of(['d', 't', 'z'])}`, time()),
    () => either(`${of}.f`, draw.of(['0.1', '4.8', '2.5', '1e300', '0.3::real'])),
    () => either(`(${of}.s, ${of}.z)`, `(${number()}, ${time()})`),
    () => `${integer} ${draw.of(['in', 'in', 'not in'])} (${draw.times(2, 9, number)})`,
    () => `${of}.l ${draw.of(["= 'l1'", "= 'l3'", "in ('l1', 'l2')", "in ('l2', 'l5')", "like 'l2%'"])}`,
    () => draw.of([`${of}.b`, `not ${of}.b`, `${of}.b is false`, `${of}.b is not true`]),
    () => `${of}.${draw.of(['s', 'i', 'z', 'b'])} is ${draw.of(['', 'not '])}null`,
  ])()
}

export function indexedQuery(draw: Draw): string {
  const key = () => draw.of(['id', 's', 'i'])
  const tests = (of: string) => draw.times(1, 2, () => comparison(draw, of)).join(draw.chance(0.85) ? ' and ' : ' or ')
  const source = () =>
    draw.of([
      'keyed',
      'keyed',
      'keyed',
      'ranged',
      `(select * from keyed k where ${tests('k')})`,
      `(table keyed ${draw.of(['union', 'union all', 'except'])} select * from keyed k where ${tests('k')})`,
      '(select distinct on (i) * from keyed order by i, id)',
      '(select id, rank() over (partition by i order by id) as s, i, f, d, t, z, b, l from keyed)',
      '(select min(id) as id, count(*) as s, i, min(f) as f, d, min(t) as t, min(z) as z, b, l from keyed group by i, d, b, l)',
    ])
  const join = draw.chance(0.4)
    ? `${draw.of(['', 'left', 'right', 'full'])} join ${source()} b on b.${draw.of(['id', 'i'])} = a.${key()}`
    : ''
  const side = () => (join && draw.chance(0.3) ? 'b' : 'a')
  const where = draw.times(0, 2, () =>
    draw.of([
      tests(side()),
      tests(side()),
      `${side()}.${key()} in (select ${key()} from keyed c where ${tests('c')} ${draw.of(['', 'order by id limit 9'])})`,
      `exists (select from keyed c where c.${key()} = a.${key()} and (${tests('c')}))`,
    ]),
  )
  const way = () => `${draw.of(['', ' desc'])}${draw.of(['', '', '', ' nulls first', ' nulls last'])}`
  const shown = join ? ['a.id', 'b.id'] : ['a.id']
  const order = [...draw.times(0, 2, () => `${side()}.${draw.of(sorts)}`), ...shown].map((by) => by + way())
  const third = join && draw.chance(0.3) ? `${draw.of(['', 'left'])} join keyed e on e.id = b.${key()}` : ''
  if (third && draw.chance(0.5)) where.push(tests('e'))
  const from = `from ${source()} a ${join} ${third} where ${where.map((w) => `(${w})`).join(' and ') || true}`
  const limit = draw.of(['', 'limit 4', 'limit 7 offset 3'])
  if (draw.chance(0.8)) return `select ${shown}, a.s ${from} order by ${order} ${limit}`
  return `select a.${key()}, count(*), count(distinct ${side()}.l) ${from} group by 1 order by 1${way()} ${limit}`
}
