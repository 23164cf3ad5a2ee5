/** The recipes of migration tools and guides, which take several commands or actions. */
import { write } from './queries.ts'
import { bare } from './schema.ts'
import type { Form, Writer } from './writer.ts'

function onTable(weight: number, recipe: (w: Writer, table: string) => string): Form {
  return [weight, (w) => recipe(w, w.table())]
}

function replaceEnum(w: Writer): string {
  const [type, old] = [w.object('enum'), w.name('y')]
  const labels = w.schema.all('label', type).map(({ name }) => `'${name}'`)
  const { parent, name } = w.column(w.table(), type)
  return `alter type ${type} rename to ${old}; create type ${type} as enum (${labels.reverse()}); alter table ${parent} alter ${name} drop default, alter ${name} type ${type} using ${name}::text::${type}`
}

export const recipeForms: readonly Form[] = [
  [4, replaceEnum],
  onTable(2, (w, t) => {
    const { name, type } = w.column(t)
    return `alter table ${t} add z ${type}; update ${t} set z = ${name}; alter table ${t} drop ${name}${w.maybe(' cascade')}; alter table ${t} rename z to ${name}`
  }),
  onTable(1.5, (w, t) => {
    const copy = `${t.split('.')[0]}.${w.name('t')}`
    return `create table ${copy} (like ${t} including all); insert into ${copy} table ${t}; drop table ${t}${w.maybe(' cascade')}; alter table ${copy} rename to ${bare(t)}`
  }),
  onTable(2, (w, t) => {
    const name = w.columnName(t)
    // PostgreSQL 15 looks for a partitioned table's column before it adds any.
    const required = w.schema.named(t)!.kind === 'r' ? `, alter ${name} set not null` : ''
    const actions = [`alter ${name} set default 2`, `add constraint ${w.name('k')} check (${name} <> 8)`]
    return `alter table ${t} ${actions.toSpliced(w.draw.below(3), 0, `add ${name} integer default 1`).join(', ')}${required}`
  }),
  onTable(1, (w, t) => {
    const [a, b] = [w.column(t).name, w.column(t).name]
    return `alter table ${t} rename ${a} to z; alter table ${t} rename ${b} to ${a}; alter table ${t} rename z to ${b}`
  }),
  onTable(1, (w, t) => `alter table ${t} add if not exists ${w.of([...'abcd'])} integer references ${w.table()}`),
  onTable(
    3,
    (w, t) =>
      `comment on ${w.either(`column ${t}.${w.column(t).name}`, () => `constraint ${w.object('constraint', t)} on ${t}`)} is 'note'`,
  ),
  [
    1,
    (w) =>
      `alter view ${w.object('v')} ${w.either('set', 'reset')} (${w.either('security_invoker', 'security_barrier')})`,
  ],
  onTable(2, (w, t) => {
    const undone = w.either(
      `alter table ${t} drop ${w.column(t).name} cascade`,
      `truncate ${t} cascade`,
      `drop table ${t} cascade`,
    )
    return `do $$begin ${undone}; raise 'undo'; exception when raise_exception then ${write(w, undefined, t)}; end$$`
  }),
]

/** These cannot run in a transaction. */
export const loneForms: readonly Form[] = [
  [1, (w) => `vacuum full ${w.table()}`],
  [
    1.5,
    (w) => {
      const t = w.object('r')
      return `create ${w.maybe('unique ')}index concurrently ${w.name('i')} on ${t} ((${w.integer(t)}))`
    },
  ],
]
