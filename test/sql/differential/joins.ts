/** Joins on keys with aggregates and top-N: the shapes that the optimizer rewrites and that a cluster distributes. */
import type { Draw } from './random.ts'

const columns = 'k int, n int, r int, b int8, t text, d numeric(8, 2)'
const values = (rows: number, perKey: number) =>
  `select i / ${perKey}, i % ${perKey}, nullif(i * 7 % 23, 3), nullif(i * 5 % 31, 4), nullif('t' || i * 3 % 11, 't5'),
     nullif(i * 13 % 40, 9) / 4.0 from generate_series(0, ${rows - 1}) i`
const hashed = (name: string, rows: number, perKey: number) => [
  `create table ${name} (${columns}, primary key (k, n)) partition by hash (k)`,
  ...[0, 1, 2].map((i) => `create table ${name}${i} partition of ${name} for values with (modulus 3, remainder ${i})`),
  `insert into ${name} ${values(rows, perKey)}`,
]

export const joinSetup: readonly string[] = [
  `create table line (${columns}, primary key (k, n))`,
  `insert into line ${values(120, 4)}`,
  'create index on line (r)',
  `create table head (${columns}, primary key (k))`,
  `insert into head ${values(27, 1)}`,
  `create table pair (${columns}, primary key (k, n))`,
  `insert into pair ${values(50, 2)}`,
  `create table heap (${columns})`,
  `insert into heap ${values(20, 2)}`,
  ...hashed('ha', 90, 3),
  ...hashed('hb', 40, 2),
  'analyze line, head',
]

const tables = ['line', 'line', 'head', 'pair', 'heap', 'ha', 'hb']

export function joinQuery(draw: Draw): string {
  const aliases = ['x', 'y', 'z'].slice(0, draw.of([1, 2, 2, 2, 3, 3]))
  const any = () => draw.of(aliases)
  const filter = (a: string): string =>
    draw.of([
      () => `${a}.${draw.of(['k', 'r', 'b'])} = ${draw.below(20)}`,
      () => `${a}.${draw.of(['k', 'r', 'd'])} ${draw.of(['<', '>=', '<>'])} ${draw.below(20)}`,
      () => `${a}.k between ${draw.below(12)} and ${10 + draw.below(20)}`,
      () => `${a}.t like 't${draw.of(['1%', '_', '%0'])}'`,
      () => `${a}.r is ${draw.of(['', 'not '])}null`,
      () => `${a}.k ${draw.of(['', 'not '])}in (select r from line group by r having count(*) > ${4 + draw.below(2)})`,
      () =>
        `${draw.of(['', 'not '])}exists (select from ${draw.of(tables)} e where e.k = ${a}.${draw.of(['k', 'r'])} and e.b > 9)`,
      () => `${a}.d > (select avg(d) from head)`,
    ])()
  const link = (a: string, b: string): string => {
    const [left, right] = draw.of(['k k', 'k k', 'k k', 'r k', 'k r', 'r r', 'b k', 't t', 'd d']).split(' ')
    const equality = `${a}.${left} = ${b}.${right}`
    if (draw.chance(0.15))
      return `(${draw.times(2, 3, () => `(${equality} and ${filter(a)} and ${filter(b)})`).join(' or ')})`
    return draw.chance(0.2) ? `${equality} and ${a}.n = ${b}.n` : equality
  }
  const source = (alias: string): string =>
    draw.chance(0.2)
      ? `(select * from ${draw.of(tables)} s where ${filter('s')}) ${alias}`
      : `${draw.of(tables)} ${alias}`
  let from = source('x')
  for (const [i, alias] of aliases.slice(1).entries())
    from += ` ${draw.of(['', '', '', '', 'left ', 'right '])}join ${source(alias)} on ${link(aliases[draw.below(i + 1)], alias)}`
  const filters = draw.times(0, 2, () => filter(any()))
  const rows = `from ${from}${filters.length === 0 ? '' : ` where ${filters.join(' and ')}`}`
  const column = () => `${any()}.${draw.of(['k', 'n', 'r', 'b', 't', 'd'])}`
  const aggregate = () =>
    draw.of([
      () => 'count(*)',
      () => `${draw.of(['count', 'min', 'max'])}(${column()})`,
      () => `${draw.of(['sum', 'avg'])}(${any()}.${draw.of(['r', 'b', 'd'])})`,
      () => `sum(${any()}.d * (1 - ${any()}.d)) filter (where ${any()}.r > 5)`,
      () => `bool_or(${any()}.r > 20)`,
      () => `count(distinct ${column()})`,
    ])()
  const aggregates = draw.times(1, 3, aggregate).join(', ')
  return draw.of([
    () => `select ${aggregates} ${rows}`,
    () => `select ${column()}, ${aggregates} ${rows} group by 1`,
    () => `select ${any()}.r % 3, ${column()}, ${aggregates} ${rows} group by 1, 2 having count(*) > 1`,
    () => `select ${column()}, ${column()} ${rows}`,
    () => `select ${column()}, ${any()}.r + 1 ${rows} order by 1 desc, 2 limit 7${draw.of(['', ' offset 3'])}`,
    () => `select distinct ${column()} ${rows} order by 1 limit 4`,
    () => `select count(*) from (select ${column()} ${rows} limit 9) s`,
    () => {
      const key = `${any()}.${draw.of(['k', 'r'])}`
      const call = draw.of(['rank()', 'dense_rank()', 'count(*)', `sum(${any()}.b)`, 'percent_rank()'])
      const frame = draw.of(['', '', ' range between 1 preceding and 1 following'])
      return `select ${key}, ${call} over (order by ${key}${frame}) ${rows} order by 1 limit 6`
    },
    () => `select x.r, x.k ${rows} union all select k, r from ${draw.of(tables)} order by 1, 2 desc limit 6 offset 2`,
    () => `with g as (select x.r, count(*) as n ${rows} group by 1) select (select n from g where r = o.k) from head o`,
    () =>
      `select k, n from line where (k, r) in (select x.r, x.k ${rows} ${filters.length === 0 ? 'where' : 'and'} x.b = 9)`,
    () => `select distinct ${column()}, rank() over (order by ${column()}) ${rows}`,
  ])()
}
