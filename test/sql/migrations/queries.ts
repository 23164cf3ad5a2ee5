/** Draws the queries of views, and writes for steps, rules and function bodies. */
import type { Writer } from './writer.ts'

export function query(w: Writer): string {
  const [t, u] = [w.relation(), w.relation()]
  const where = (): string => w.maybe(` where ${w.filter(t, 'x')}`)
  const [x, y] = [(): string => w.integer(t, 'x'), (): string => w.integer(u, 'y')]
  const join = w.either('join', 'left join', 'full join')
  return w.either(
    () => `select * from ${w.maybe('only ', 0.2)}${t} x${where()}`,
    () => `select ${[...new Set([w.column(t).name, w.column(t).name])]} from ${t} x${where()}`,
    () => `select ${w.column(t, 'integer').name} as id, ${x()} as a from ${t} x${where()}`,
    () =>
      `select ${w.either('to_jsonb(x)', 'x::text', 'row_to_json(x.*)::text', 'x is not null')} as n from ${t} x${where()}`,
    () => `select x as n, ${x()} as id from ${t} x`,
    () => `select p as n, to_jsonb(x) as n2 from ${t} x(p)`,
    () => `select ${x()} as id, to_jsonb(y) as n from ${t} x ${join} ${u} y on ${x()} = ${y()}`,
    () => `select id, ${y()} as a from ${t} x ${join} ${u} y using (id)`,
    () => `select j.id from (${t} x ${join} ${u} y using (id)) j`,
    () => `select count(*)::int as a from ${t} x cross join (select 1 as g) y join (select 1 as g) z using (g)`,
    () => `select ${x()} as id, count(*)::int as a from ${t} x group by ${w.either('1', 'rollup (1)')}`,
    () => `select x.id, ${x()} as a from ${t} x group by x.id`,
    () => `select ${w.of(w.schema.functions('a')).name}(${x()}) as a from ${t} x`,
    () => `select ${x()} as id from ${t} x ${w.either('union', 'union all', 'except')} select ${y()} from ${u} y`,
    () =>
      `with q as ${w.maybe('materialized ')}(select ${w.either('*', 'x')} from ${t} x) select to_jsonb(q) as n from q`,
    () => `select ${x()} as id, rank() over (order by ${x()})::int as a from ${t} x`,
    () => `select l.* from ${t} x, lateral (select to_jsonb(x) as n, max(${y()}) as a from ${u} y) l`,
    () => {
      const type = w.type()
      return `select ${w.value(type)} as a, to_jsonb(${w.value(type)}) as n`
    },
    () => {
      // In the whole row of a function, PostgreSQL shows a newer column as NULL until the next restore.
      const { name, detail } = w.of(w.schema.functions('s'))
      return `select ${w.either('*', () => `${w.integer(detail, 'x')} as a`)} from ${name}() x`
    },
    () => {
      const type = w.object('c r')
      const source = w.either(`unnest(array[${w.value(type)}])`, `jsonb_populate_record(null::${type}, '{"id": 1}')`)
      return `select x.${w.column(type).name}, ordinality as n from ${source} with ordinality x`
    },
  )
}

const writable = (w: Writer, table: string) => w.columns(table).filter(({ detail }) => !detail.includes('s'))

/** @param source an integer expression, such as a parameter */
export function insert(w: Writer, table: string, source?: string): string {
  const columns = writable(w, table).filter(({ name, detail }) => name === 'id' || detail === 'N' || w.draw.chance(0.7))
  if (columns.length === 0) return `insert into ${table} default values`
  const cell = ({ name, type }: (typeof columns)[number]): string => {
    if (name === 'id' && type === 'integer') return source ?? String(w.draw.below(30))
    return w.draw.chance(0.25) ? w.either('default', 'default', 'null') : w.value(type)
  }
  const rows = w.draw.times(1, source === undefined ? 3 : 1, () => `(${columns.map(cell)})`)
  const isPositional = columns.length === w.schema.all('column', table).length
  const statement = `insert into ${table} as x ${isPositional ? '' : `(${columns.map(({ name }) => name)}) `}values ${rows}`
  if (w.draw.chance(0.7)) return statement
  const { name } = w.of(columns)
  // In PostgreSQL, a stored DO UPDATE depends on every column, whether it reads it or not.
  const all = w.schema.all('column', table).map((c) => `x.${c.name}`)
  const target = w.either('(id)', '(id)', `(${name})`, () => `on constraint ${w.object('constraint', table)}`)
  return `${statement} on conflict ${w.either('do nothing', `${target} do nothing`, `${target} do update set ${name} = excluded.${name} where num_nulls(${all}) < 9`)}`
}

function assignment(w: Writer, table: string): string {
  const { name, type } = w.of(writable(w, table).filter((c) => c.name !== 'id'))
  return w.either(`${name} = default`, `${name} = ${w.value(type)}`, () => {
    if (type.endsWith('[]')) return `${name}[2] = ${w.value(type.slice(0, -2))}`
    const field = w.column(type)
    return `${name}.${field.name} = ${w.value(field.type)}`
  })
}

export function write(w: Writer, source?: string, table = w.object('r p v')): string {
  const key = source ?? w.number()
  return w.either(
    () => insert(w, table, source),
    () => insert(w, table),
    () => `update ${table} x set ${assignment(w, table)} where ${w.integer(table, 'x')} <> ${key}`,
    () => `delete from ${table} x where ${w.integer(table, 'x')} = ${key}`,
  )
}

export function merge(w: Writer): string {
  const table = w.table()
  const assigned = assignment(w, table)
  // PostgreSQL 15 records no dependency on a column that MERGE only assigns.
  return `merge into ${table} x using (values (${w.number()})) s(k) on x.id = s.k when matched and num_nulls(x.${assigned[0]}) < 2 then update set ${assigned} when not matched then insert (id) values (s.k)`
}
