/** Generates tables with skewed and correlated columns, and joins of 3 to 10 of them. The data is arithmetic, so both systems get the same. */
import type { Draw } from '../differential/random.ts'

export interface Table {
  readonly name: string
  readonly rows: number
  /** By column: the table that it refers to. */
  readonly references: Readonly<Record<string, Table>>
}

export interface Schema {
  readonly tables: readonly Table[]
  readonly statements: readonly string[]
}

/** At scale 1. */
const sizes = [5, 25, 100, 300, 1000, 3000, 6000, 12_000, 20_000, 40_000, 60_000, 100_000]

/** A pseudo-random number in [0, 1) for row `i`. */
const uniform = (draw: Draw): string =>
  `(i * ${48_271 + draw.below(999)} % 2147483647 * (i % 1013 + ${69_621 + draw.below(999)}) % 1000003 / 1000003::float8)`

/** @param isStale ANALYZE sees only the first rows of most tables */
export function schemaOf(draw: Draw, scale: number, isStale: boolean): Schema {
  const tables: Table[] = []
  const statements: string[] = []
  for (const [position, size] of sizes.entries()) {
    const [name, rows] = [`t${position}`, Math.max(5, Math.round(size * (size > 300 ? scale : 1)))]
    const references = Object.fromEntries(['a', 'b', 'c'].slice(0, position).map((key) => [key, draw.of(tables)]))
    // Columns that take the same number are correlated.
    const spread = (): string => draw.of(['u', 'w', 'u * u * u', 'w * w * w * w * w', 'age', 'z', 'z * z'])
    const key = (column: string): string => {
      const value = `1 + floor(${spread()} * ${references[column]?.rows ?? 10})`
      return draw.chance(0.15) ? `case when z < 0.3 then ${value} end` : value
    }
    const values = `i, ${key('a')}, ${key('b')}, ${key('c')}, floor(kind * 20), floor(kind * 20) * 5 + floor(z * z * 5),
      floor(age * 1000), 'n' || i % ${draw.of([50, 2000, 1_000_000])}, floor(${uniform(draw)} * 1000)`
    const numbers = `i, ${uniform(draw)} as u, ${uniform(draw)} as w, ${uniform(draw)} as z, (i - 1) / ${rows}::float8 as age`
    const kind = spread()
    const load = (from: number, to: number): string =>
      `insert into ${name} select ${values} from (select *, ${kind} as kind
        from (select ${numbers} from generate_series(${from}::int8, ${to}) i) numbers) source`
    const analyzed = isStale ? Math.round(rows * draw.of([0, 0.01, 0.1, 0.4, 1])) : rows
    const columns = 'id int primary key, a int, b int, c int, kind int, grp int, day int, name text, v int'
    const manual = 'with (autovacuum_enabled = false)'
    if (size < 10_000 || !draw.chance(0.2)) statements.push(`create table ${name} (${columns}) ${manual}`)
    else {
      const bound = (i: number): number => Math.round((i * (rows + 1)) / 4)
      statements.push(
        `create table ${name} (${columns}) partition by range (id)`,
        ...[0, 1, 2, 3].map(
          (i) =>
            `create table ${name}_${i} partition of ${name} for values from (${bound(i)}) to (${bound(i + 1)}) ${manual}`,
        ),
      )
    }
    const indexed = Object.entries({ a: 0.8, b: 0.7, c: 0.5, kind: 0.3, day: 0.5, name: 0.5, 'a, day': 0.2 })
    statements.push(
      load(1, analyzed),
      `analyze ${name}`,
      load(analyzed + 1, rows),
      ...indexed.filter(([, share]) => draw.chance(share)).map(([keys]) => `create index on ${name} (${keys})`),
    )
    tables.push({ name, rows, references })
  }
  return { tables, statements }
}

/** A table in a join. Its alias is `r` and its number. */
interface Member {
  readonly number: number
  readonly table: Table
  readonly join: 'join' | 'left join' | 'exists' | 'not exists'
  /** The member that `on` compares it with, and -1 for the first. */
  readonly parent: number
  readonly on: string
  readonly filters: readonly string[]
}

export interface Join {
  readonly members: readonly Member[]
  readonly result: 'sums' | 'groups' | 'page'
}

function filterOf(draw: Draw, r: string, { rows }: Table): string {
  const [kind, day] = [draw.chance(0.4) ? draw.below(3) : draw.below(20), draw.below(1000)]
  return draw.of([
    `${r}.id = ${1 + draw.below(rows)}`,
    `${r}.id <= ${1 + draw.below(Math.ceil(rows / 20))}`,
    `${r}.kind = ${kind}`,
    `${r}.kind in (${draw.times(2, 4, () => draw.below(20))})`,
    `${r}.kind = ${kind} and ${r}.grp = ${5 * kind}`,
    `${r}.kind = ${kind} and ${r}.grp between ${5 * kind} and ${5 * kind + 4} and ${r}.grp / 5 = ${kind}`,
    `${r}.day between ${day} and ${day + draw.of([1, 10, 100])}`,
    `${r}.day > ${draw.of([500, 900, 990])}`,
    `${r}.name = 'n${draw.below(50)}'`,
    `${r}.name like 'n${1 + draw.below(30)}%'`,
    `${r}.v < ${draw.of([3, 50, 500])}`,
    `${r}.v % 2 = 0`,
    `${r}.a = ${1 + draw.below(3)}`,
    `(${r}.kind = ${kind} or ${r}.v < 10)`,
  ])
}

export function joinOf(draw: Draw, { tables }: Schema): Join {
  const count = 3 + draw.below(8)
  const filters = (number: number, table: Table): string[] =>
    draw.chance(number === 0 ? 0.7 : 0.3) ? [filterOf(draw, `r${number}`, table)] : []
  const first = draw.of(tables)
  const members: Member[] = [{ number: 0, table: first, join: 'join', parent: -1, on: '', filters: filters(0, first) }]
  while (members.length < count) {
    const [parent, number] = [draw.of(members.filter(({ join }) => join.endsWith('join'))), members.length]
    const [own, other] = [`r${number}`, `r${parent.number}`]
    const up = Object.entries(parent.table.references).map(([key, table]) => ({
      table,
      on: `${own}.id = ${other}.${key}`,
    }))
    const down = tables.flatMap((table) =>
      Object.entries(table.references).flatMap(([key, target]) => {
        const sibling = Object.entries(parent.table.references).find(([, t]) => t === target && t.rows > 500)
        if (target === parent.table) return { table, on: `${own}.${key} = ${other}.id` }
        return sibling === undefined ? [] : { table, on: `${own}.${key} = ${other}.${sibling[0]}` }
      }),
    )
    const { table, on } = draw.of(down.length === 0 || (up.length > 0 && draw.chance(0.65)) ? up : down)
    const inner = parent.join === 'left join' ? 'left join' : 'join'
    const join = draw.chance(0.8) ? inner : draw.of(['left join', 'left join', 'exists', 'not exists'] as const)
    const second = draw.chance(0.1) ? ` and ${own}.kind ${draw.of(['=', '<='])} ${other}.kind` : ''
    members.push({ number, table, join, parent: parent.number, on: on + second, filters: filters(number, table) })
  }
  return { members, result: draw.of(['sums', 'sums', 'groups', 'page']) }
}

export function sqlOf({ members, result }: Join): string {
  const joined = members.filter(({ join }) => join.endsWith('join'))
  const from = joined.map(({ number, table, join, on, filters }) => {
    const conditions = [on, ...(join === 'left join' ? filters : [])].join(' and ')
    return number === 0 ? `${table.name} r0` : `${join} ${table.name} r${number} on ${conditions}`
  })
  const where = members.flatMap(({ number, table, join, on, filters }) => {
    if (join.endsWith('join')) return join === 'join' ? filters : []
    return `${join} (select from ${table.name} r${number} where ${[on, ...filters].join(' and ')})`
  })
  const body = `from ${from.join(' ')}${where.length === 0 ? '' : ` where ${where.join(' and ')}`}`
  const columns = (name: string): string[] => joined.map(({ number }) => `r${number}.${name}`)
  const sums = `count(*), ${columns('v')
    .map((column) => `sum(${column})`)
    .join(', ')}`
  if (result === 'sums') return `select ${sums} ${body}`
  if (result === 'groups') return `select ${columns('kind').at(-1)}, ${sums} ${body} group by 1 order by 1`
  return `select ${columns('id').join(', ')} ${body} order by r0.day desc, ${columns('id').join(', ')} limit 20`
}

/** Returns the smallest join that still fails, by dropping tables and filters. */
export async function shrink(join: Join, fails: (join: Join) => Promise<boolean>): Promise<Join> {
  const { members } = join
  const leaves = members.slice(1).filter(({ number }) => members.every(({ parent }) => parent !== number))
  const candidates = [
    ...leaves.map((leaf) => members.filter((member) => member !== leaf)),
    ...members.flatMap((member, i) =>
      member.filters.length === 0 ? [] : [members.with(i, { ...member, filters: [] })],
    ),
  ]
  for (const fewer of candidates)
    if (await fails({ ...join, members: fewer })) return shrink({ ...join, members: fewer }, fails)
  return join
}
