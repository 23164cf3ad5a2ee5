/**
 * Generates a selective query and another spelling of it. A form combines a source that equals the table `sale`, a spelling of
 * each condition, and a spelling of the clauses that consume the rows.
 */
import { Draw } from '../differential/random.ts'

const [sales, buyers] = [6000, 600]
const columns = ['id', 'shop', 'buyer', 'at', 'cents', 'code']
const listOf = (alias: string): string => columns.map((name) => `${alias}.${name}`).join(', ')
const definition = 'id int not null, shop int not null, buyer int not null, at int not null, cents int, code text'
const indexes = (table: string): string =>
  ['buyer', 'at', 'code', 'shop, at'].map((key) => `create index on ${table} (${key});`).join('')
const copy = (table: string, where = 'true'): string =>
  `insert into ${table} select * from sale where ${where}; ${indexes(table)}`
const partitioned = (table: string, by: string, bounds: readonly string[]): string =>
  `create table ${table} (${definition}) partition by ${by}; create index on ${table} (id);
  ${bounds.map((bound, i) => `create table ${table}_${i} partition of ${table} ${bound};`).join('')} ${copy(table)}`
const plain = (table: string, where?: string): string =>
  `create table ${table} (${definition}, primary key (id)); ${copy(table, where)}`
const secured = (table: string, test: string): string =>
  `${plain(table)} alter table ${table} enable row level security; create policy shown on ${table} using (${test});`

export const schema = `
  create role reader; alter default privileges grant select, update on tables to reader;
  create table buyer (id int primary key, mail text unique, region int);
  insert into buyer select i, 'b' || i, i % 7 from generate_series(1, ${buyers}) i;
  create table sale (${definition}, primary key (id)); ${indexes('sale')}
  insert into sale select i, i % 4, 1 + i * 7 % ${buyers}, i * 11 % ${sales + 1}, nullif(i % 900, 0), 'c' || i % 2000
    from generate_series(1, ${sales}) i;
  create table shop (id int primary key, open bool); insert into shop select i, true from generate_series(0, 3) i;
  create function same(int) returns int language plpgsql stable as 'begin return $1; end';
  ${plain('early', 'id <= 4000')} ${plain('late', 'id > 4000')}
  ${partitioned(
    'by_range',
    'range (at)',
    [0, 1, 2, 3].map((i) => `for values from (${i * 1600}) to (${i * 1600 + 1600})`),
  )}
  ${partitioned(
    'by_hash',
    'hash (buyer)',
    [0, 1, 2].map((i) => `for values with (modulus 3, remainder ${i})`),
  )}
  ${partitioned('by_list', 'list (shop)', ['for values in (0)', 'for values in (1, 2)', 'default'])}
  ${plain('elder', 'id % 3 = 0')} create table heir (primary key (id)) inherits (elder); ${copy('heir', 'id % 3 > 0')}
  ${secured('guarded', 'shop >= 0')} ${secured('by_setting', "shop < current_setting('app.shops')::int")}
  ${secured('by_member', 'shop in (select id from shop where open)')}
  analyze`

export const session = "set app.shops = '4'; set role reader"

export interface Form {
  /** Creates its views and functions. */
  readonly setup: readonly string[]
  readonly plain: string
  /** May use the parameters $1 = true, $2 = false and $3 = NULL::int. */
  readonly text: string
}

interface Comparison {
  readonly column: string
  readonly operator: '=' | '<' | '>'
  readonly value: string
}

const negators = { '=': '<>', '<': '>=', '>': '<=' }
const commutators = { '=': '=', '<': '>', '>': '<' }

const tables = ['sale', 'by_range', 'by_hash', 'by_list', 'elder', 'guarded', 'by_setting', 'by_member']

/** Each returns a query with the rows of a FROM item that is called `s`. The last ones cannot be locked. */
const wrappers: readonly ((from: string) => string)[] = [
  (from) => `select * from ${from}`,
  (from) => `select * from ${from} where s.id > 0`,
  (from) => `select ${listOf('s')} from ${from} join buyer b on b.id = s.buyer`,
  (from) => `select ${listOf('s')} from ${from} left join buyer b on b.id = s.buyer`,
  (from) => `select ${listOf('s')} from buyer b right join ${from} on b.id = s.buyer`,
  (from) => `select s.id, shop, b.id as buyer, at, cents, code from ${from} left join buyer b on b.id = s.buyer`,
  (from) => `select s.id, shop, b.id as buyer, at, cents, code from ${from} full join buyer b on b.id = s.buyer`,
  (from) => `select * from ${from} where exists (select from shop h where h.id = s.shop)`,
  (from) => `select ${listOf('s')} from ${from}, lateral (select s.cents + 1 as next) l`,
  (from) => `select ${listOf('s')} from (select *, row_number() over (order by cents) from ${from}) s`,
  (from) => `select * from ${from} order by cents`,
  (from) => `with w as (select * from ${from}) select * from w`,
  (from) => `select * from ${from} where shop < 2 union all select * from ${from} where shop >= 2`,
  (from) => `select * from ${from} union select * from ${from} where shop = 1`,
  (from) => `select * from ${from} except select * from ${from} where id < 0`,
  (from) => `select distinct * from ${from}`,
  (from) => `select ${listOf('s')} from ${from} group by ${listOf('s')}`,
]
const lockableWrappers = 5

export function formOf(seed: number): Form {
  const draw = new Draw(seed)
  const setup: string[] = []
  const ctes: string[] = []

  /** Returns a FROM item without an alias. A stored object cannot read the statement's CTEs. */
  const source = (depth: number, isTop: boolean, isLocked: boolean): string => {
    if (depth === 0)
      return !isLocked && draw.chance(0.15) ? '(select * from early union all select * from late)' : draw.of(tables)
    const kind = draw.of(isLocked ? ['subquery', 'view'] : ['subquery', 'view', 'view', 'barrier', 'function', 'cte'])
    const query = draw.of(wrappers.slice(0, isLocked ? lockableWrappers - 2 : undefined))(
      `${source(depth - 1, false, isLocked)} s`,
    )
    const name = `${kind}_${seed}_${setup.length}`
    if (kind === 'subquery' || (kind === 'cte' && !isTop)) return `(${query})`
    if (kind === 'cte') ctes.push(`${name} as not materialized (${query})`)
    else if (kind === 'function')
      setup.push(
        `create function ${name}(int) returns setof sale language sql stable as $$ select * from (${query}) s where id > $1 $$`,
      )
    else setup.push(`create view ${name} with (security_invoker, security_barrier = ${kind === 'barrier'}) as ${query}`)
    return kind === 'function' ? `${name}(0)` : name
  }

  const value = ({ column, value: text }: Comparison): string =>
    draw.of([
      ...[text, text, text, `(select ${text})`, `coalesce(null, ${text})`, `case when $1 then ${text} end`],
      ...(column === 'code'
        ? [`${text}::varchar`]
        : [`${text}::bigint`, `${text} + 0`, `same(${text})`, `coalesce($3, ${text})`]),
    ])

  const comparison = (c: Comparison): string => {
    const [column, v, { operator }] = [`s.${c.column}`, value(c), c]
    const any = [
      `${column} ${operator} ${v}`,
      `${v} ${commutators[operator]} ${column}`,
      `not (${column} ${negators[operator]} ${v})`,
      `case when $2 then s.cents::text::${c.column === 'code' ? 'text' : 'int'} else ${column} end ${operator} ${v}`,
    ]
    if (operator !== '=')
      return draw.of([...any, `(${column}, s.id) ${operator} (${v}, ${operator === '<' ? 0 : 2 * sales})`])
    return draw.of([
      ...any,
      `${column} in (${v}, ${v})`,
      `${column} = any (array[${v}])`,
      `not (${column} <> all (array[${v}]))`,
      `${column} between ${v} and ${v}`,
      `${column} is not distinct from ${c.value}`,
      `${column} in (select ${v})`,
      `${column} in (values (${v}), (${v}))`,
      `${column} in (select ${v} from shop order by id limit 2)`,
      `(${column}, s.shop) in (select ${v}, id from shop)`,
      `(s.shop, ${column}) in (select id, ${v} from shop order by id limit 4)`,
      `exists (select from shop h where h.id = s.shop and ${column} = ${v})`,
      ...(c.column === 'buyer'
        ? [
            `${column} = (select id from buyer where mail = 'b${c.value}')`,
            `${column} in (select id from buyer where mail = 'b${c.value}')`,
            `exists (select from buyer b where b.id = ${column} and mail = 'b${c.value}')`,
          ]
        : []),
    ])
  }

  const respelled = (test: string): string =>
    draw.of([
      `not (not (${test}))`,
      `not (s.id < 0 or not (${test}))`,
      `(${test}) is true`,
      `(${test}) = true`,
      `coalesce(${test}, false)`,
      `case when ${test} then true else false end`,
      `($2 or ${test})`,
      `($3 is not null or ${test})`,
      `(($1 and ${test}) or ($2 and s.cents = 1))`,
      `(s.id = 0 or ${test})`,
      `((${test} and s.shop < 2) or (${test} and s.shop >= 2))`,
    ])

  const n = (most: number): number => 1 + draw.below(most)
  const filters: Comparison[] = draw.of<Comparison[]>([
    [{ column: 'id', operator: '=', value: `${n(sales)}` }],
    [{ column: 'buyer', operator: '=', value: `${n(buyers)}` }],
    [{ column: 'code', operator: '=', value: `'c${n(1999)}'` }],
    [{ column: 'at', operator: '<', value: `${n(30)}` }],
    [{ column: 'id', operator: '>', value: `${sales - n(30)}` }],
    [],
    [{ column: 'shop', operator: '=', value: `${n(3)}` }],
  ])
  const isSelective = filters.length > 0 && filters[0].column !== 'shop'
  const spelled = filters.map((c) =>
    draw.times(0, 2, () => respelled).reduce((test, apply) => apply(test), comparison(c)),
  )
  const where = spelled.length === 0 ? 'true' : spelled.join(' and ')
  const plainWhere =
    filters.map(({ column, operator, value: v }) => `${column} ${operator} ${v}`).join(' and ') || 'true'
  const isLocked = draw.chance(0.08)
  const from = `${source(draw.below(4), true, isLocked)} s`
  const [direction, limit] = [draw.of(['asc', 'desc']), n(12)]
  const order = `order by at ${direction}`
  const [page, rows] = [`from sale where ${plainWhere} ${order} limit ${limit}`, `from ${from} where ${where}`]
  const extreme = direction === 'asc' ? 'min' : 'max'

  const pages = [
    `select id, cents ${rows} ${order} limit ${limit}`,
    `select id, cents ${rows} ${order}, cents, id limit ${limit}`,
    `select id, cents ${rows} order by case when $2 then cents end, case when $1 then at end ${direction} limit ${limit}`,
    `select id, cents ${rows} ${order} fetch first ${limit} rows with ties`,
  ]
  const unlockedPages = [
    `select id, cents from (select * ${rows} ${order}) s ${order} limit ${limit}`,
    `select id, cents from (select id, cents, row_number() over (${order}) n ${rows}) s where n <= ${limit} order by n`,
    `select id, cents from (select id, cents, rank() over (${order}) n ${rows}) s where ${limit + 1} > n order by n`,
    `select id, cents from (select id, cents, at, sum(id) over (${order}) n ${rows}) s where n > 0 ${order} limit ${limit}`,
    `select id, cents from (select id, cents, dense_rank() over (${order}) n ${rows}) s where n between 1 and ${limit} order by n`,
    `select p.id, p.cents from shop o, lateral (select * ${rows} and s.id > o.id - 9 ${order} limit ${limit}) p where o.id = 1 ${order}`,
    `select s.id, cents from (select * ${rows}) s left join buyer b on b.id = s.buyer and b.region = 1 ${order} limit ${limit}`,
  ]
  const kinds: readonly (readonly [plain: string, forms: readonly string[]])[] = [
    [`select id, cents ${page}`, isLocked ? pages.map((text) => `${text} for update`) : [...pages, ...unlockedPages]],
    [
      `select ${extreme}(at) from sale where ${plainWhere}`,
      [
        `select ${extreme}(at) ${rows}`,
        `select (select ${extreme}(at) ${rows} and s.id > o.id - 9) from shop o where o.id = 1`,
      ],
    ],
    [
      `select count(*), sum(cents) from sale where ${plainWhere}`,
      [
        `select count(*), sum(cents) ${rows}`,
        `select count(*), sum(cents) from (select ${listOf('s')} from ${from} group by ${listOf('s')} having ${where}) s`,
        `select count(*), sum(cents) from shop o left join ${from} on s.shop = o.id where ${where}`,
        `select count(*), sum(cents) from shop o join ${from} on s.shop = o.id and ${where}`,
      ],
    ],
  ]
  const [plainText, forms] = isLocked
    ? kinds[0]
    : draw.of(isSelective ? [...kinds, kinds[2]] : [kinds[0], kinds[0], kinds[1]])
  return { setup, plain: plainText, text: `${ctes.length > 0 ? `with ${ctes.join(', ')} ` : ''}${draw.of(forms)}` }
}
