/**
 * The steps that create functions, triggers, rules and policies. The first letter of a function's name tells its use:
 *
 *   f  integers to an integer    r  a row to an integer    s  a table's rows    q  a query, which is compared after each step
 *   w  a write                   g  a trigger function     a  an aggregate      h  a helper of another object
 */
import { merge, query, write } from './queries.ts'
import { bare } from './schema.ts'
import type { Form, Writer } from './writer.ts'

const newFunction = (w: Writer, letter: string): string => w.newObject(letter, 'function', 9)

function returning(w: Writer, value: string): string {
  return w.either(
    `return ${value}`,
    `language sql as $$select ${value}$$`,
    `language plpgsql as $$begin return ${value}; end$$`,
  )
}

const body = (w: Writer, statement: string): string =>
  w.draw.chance(0.75) ? `begin atomic ${statement}; end` : `language sql as $$${statement}$$`

/** Stored values and index entries would not follow a new default, so only stable functions are replaced. */
function scalarFunction(w: Writer, name: string, fallback: string): string {
  const volatility = isStable(name) ? 'stable' : 'immutable'
  return `create ${w.schema.named(name) ? 'or replace ' : ''}function ${name}(x int, y int default ${fallback}, z int default ${w.number()}) returns int ${volatility} ${returning(w, `(x % 9 + y + 2 * z) % ${isStable(name) ? 'greatest(9, length(current_catalog))' : 9}`)}`
}

const isStable = (name: string): boolean => /[02468]$/.test(name)

function trigger(w: Writer): string {
  const [t, name] = [w.table(), newFunction(w, 'g')]
  const column = w.of(w.columns(t).filter((c) => c.name !== 'id'))
  const value = column.type === 'integer' ? w.integer(t, 'new') : w.value(column.type)
  const [timing, action] = w.of([
    ['before', `new.${column.name} := ${value}`],
    ['after', 'insert into audit.log values (to_jsonb(new))'],
  ])
  return `create function ${name}() returns trigger language plpgsql as $$begin ${action}; return new; end$$; create trigger ${w.name('g')} ${timing} insert or update${w.maybe(` of ${w.column(t).name}`, 0.3)} on ${t} for each row ${w.maybe(`when (${w.condition(t, 'new')}) `)}execute function ${name}()`
}

function rule(w: Writer): string {
  const [t, event] = [w.object('r p v'), w.either('insert', 'update', 'delete')]
  const row = event === 'delete' ? 'old' : 'new'
  const action = w.either(`insert into audit.log values (to_jsonb(${row}))`, () => write(w, w.integer(t, row)))
  const kind =
    w.schema.named(t)!.kind === 'v'
      ? 'do instead'
      : `${w.maybe(`where ${w.condition(t, row)} `)}do ${w.either('also', 'also', 'instead')}`
  return `create rule ${w.name('u')} as on ${event} to ${t} ${kind} ${action}`
}

export const routineForms: readonly Form[] = [
  [
    3,
    (w) => {
      const name = newFunction(w, 'f')
      return scalarFunction(w, name, isStable(name) ? w.either('1', () => w.call('1')) : '1')
    },
  ],
  [3, (w) => scalarFunction(w, w.of(w.schema.functions('f').filter((f) => isStable(f.name))).name, `${w.number()}`)],
  [
    3,
    (w) => {
      const t = w.relation()
      return `create function ${newFunction(w, 'r')}(p ${t}) returns int stable ${returning(w, w.integer(t, '(p)'))}`
    },
  ],
  [
    2,
    (w) => {
      const t = w.table()
      return `create function ${newFunction(w, 's')}() returns setof ${t} stable ${w.either(
        `language sql as 'select * from ${t}'`,
        `language plpgsql as 'begin return query select * from ${t}; end'`,
        `begin atomic select x from ${t} x; end`,
      )}`
    },
  ],
  [
    2,
    (w) =>
      `create function ${newFunction(w, 'q')}() returns setof text ${w.maybe('security definer ', 0.3)}${body(w, `select s::text from (${query(w)}) s`)}`,
  ],
  [
    4,
    (w) =>
      `create function ${newFunction(w, 'w')}(p int) returns void ${body(w, w.draw.chance(0.1) ? merge(w) : write(w, 'p'))}`,
  ],
  [
    0.5,
    (w) => {
      const step = newFunction(w, 'h')
      return `create function ${step}(int, int) returns int return greatest($1, $2); create aggregate ${newFunction(w, 'a')}(int) (sfunc = ${step}, stype = int)`
    },
  ],
  [
    1,
    (w) => {
      const name = newFunction(w, 'h')
      return `create function ${name}(int, int) returns int immutable return least($1, $2); create operator ${w.object('schema')}.<+> (leftarg = int, rightarg = int, function = ${name})`
    },
  ],
  [
    1.5,
    (w) => {
      const [name, type] = [newFunction(w, 'h'), w.object('enum c')]
      return `create function ${name}(p ${type}) returns int immutable return ${w.integerOf('p', type)}; create cast (${type} as integer) with function ${name}${w.maybe(' as assignment')}`
    },
  ],
  [
    1,
    (w) =>
      `drop ${w.either(
        () => `cast ${w.object('cast')}`,
        () => `operator ${w.object('operator')} (int, int)`,
      )}${w.maybe(' cascade')}`,
  ],
  [
    1.5,
    (w) => {
      const name = newFunction(w, 'g')
      const [when, action] = w.of([
        [`instead of insert or update on ${w.object('v')} for each row`, 'values (to_jsonb(new))'],
        [`after insert on ${w.table()} referencing new table as added`, 'select to_jsonb(x) from added x'],
      ])
      return `create function ${name}() returns trigger language plpgsql as $$begin insert into audit.log ${action}; return new; end$$; create trigger ${w.name('g')} ${when} execute function ${name}()`
    },
  ],
  [3, trigger],
  [3, rule],
  [
    5,
    (w) => {
      const t = w.table()
      return `alter table ${t} enable row level security; create policy ${w.name('p')} on ${t} ${w.maybe('as restrictive ', 0.15)}for ${w.either('all', 'all', 'select', 'update')} using (${w.filter(t, bare(t))})`
    },
  ],
  [
    1,
    (w) => {
      const { name, parent } = w.of(w.schema.all('policy'))
      return `alter policy ${name} on ${parent} using (${w.filter(parent, bare(parent))})`
    },
  ],
]
