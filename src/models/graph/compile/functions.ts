/** The functions and aggregates of graph queries, as SQL. */
import { DbError } from '../../../base/index.ts'
import { unsupported } from '../pattern/tokens.ts'
import type { SqlBuilder } from './sql-builder.ts'
import {
  columnValue,
  identifiers,
  isElement,
  jsonSql,
  mismatch,
  type PathField,
  requireDistinguishable,
  requireElement,
  type Scalar,
  type ScalarType,
  scalar,
  toScalar,
  typedSql,
  type Value,
} from './values.ts'

/** Converts values that must share one SQL type. Different types become jsonb. */
export function unify(values: readonly Scalar[]): { sql: string[]; type: ScalarType; item?: ScalarType } {
  const known = values.filter(({ type }) => type !== 'null')
  const typed = known.some(({ type }) => type === 'other') ? known.filter(({ untyped }) => !untyped) : known
  const types = new Set(typed.map(({ type }) => type))
  if (types.has('float')) types.delete('integer')
  if (types.size > 1) types.delete('other')
  if (types.size > 1) return { sql: values.map(jsonSql), type: 'json' }
  return { sql: values.map(({ sql }) => sql), type: [...types][0] ?? 'null', item: known[0]?.item }
}

/** Returns a jsonb scalar's text, and other values unchanged. */
export function unwrapped(value: Scalar): string {
  return value.type === 'json' ? `(${value.sql} #>> '{}')` : value.sql
}

/** Returns the operand of a string predicate. A jsonb value that is no string becomes NULL. */
export function stringSql(value: Scalar): string {
  return value.type === 'json'
    ? `(case when jsonb_typeof(${value.sql}) = 'string' then ${unwrapped(value)} end)`
    : value.sql
}

export function numericSql(value: Scalar): string {
  if (value.type === 'null') return 'null::int8'
  return value.type === 'json' ? `${value.sql}::numeric` : typedSql(value)
}

type Definition = readonly [least: number, most: number, compile: (...args: Scalar[]) => Scalar]

const textFunction = (name: string): Definition => [1, 1, (a) => scalar(`${name}(${unwrapped(a)})`, 'string')]
const floatFunction = (name: string): Definition => [1, 1, (a) => scalar(`${name}(${numericSql(a)}::float8)`, 'float')]
const int4 = (value: Scalar): string => `${numericSql(value)}::int4`

/** Text that is not a number converts to NULL. */
function toNumber(value: Scalar): string {
  if (value.type !== 'string' && value.type !== 'json') return `${numericSql(value)}::numeric`
  return `substring(${unwrapped(value)}::text from '^[-+]?[0-9]*[.]?[0-9]+(?:[eE][-+]?[0-9]+)?$')::numeric`
}

function size(value: Scalar): Scalar {
  if (value.type !== 'json')
    return scalar(`${value.type === 'list' ? 'cardinality' : 'length'}(${value.sql})`, 'integer')
  return scalar(`coalesce(length(${stringSql(value)}), jsonb_array_length(${value.sql}))`, 'integer')
}

export function subscript(list: Scalar, index: Scalar): Scalar {
  if (list.type === 'null') return list
  if (list.type === 'json')
    return scalar(`nullif(${list.sql} -> ${index.type === 'string' ? typedSql(index) : int4(index)}, 'null')`, 'json')
  if (index.type === 'float' || index.type === 'boolean') throw mismatch('a list index must be an integer')
  const at = int4(index)
  const sql = `(${list.sql})[${at} + 1 + case when ${at} < 0 then cardinality(${list.sql}) else 0 end]`
  return list.item === 'json' ? scalar(`nullif(${sql}, 'null')`, 'json') : scalar(sql, list.item ?? 'other')
}

const functions = new Map<string, Definition>([
  ['tolower', textFunction('lower')],
  ['toupper', textFunction('upper')],
  ['trim', textFunction('btrim')],
  ...['lower', 'upper', 'ltrim', 'rtrim'].map((name) => [name, textFunction(name)] as const),
  ...['ceil', 'floor', 'sqrt', 'exp'].map((name) => [name, floatFunction(name)] as const),
  ['log', floatFunction('ln')],
  ['round', [1, 1, (a) => scalar(`floor(${numericSql(a)}::float8 + 0.5)`, 'float')]],
  ['abs', [1, 1, (a) => scalar(`abs(${numericSql(a)})`, a.type === 'integer' ? 'integer' : 'float')]],
  ['sign', [1, 1, (a) => scalar(`sign(${numericSql(a)})::int4`, 'integer')]],
  ['tostring', [1, 1, (a) => scalar(`${unwrapped(a)}::text`, 'string')]],
  ['tointeger', [1, 1, (a) => scalar(`trunc(${toNumber(a)})::int8`, 'integer')]],
  ['tofloat', [1, 1, (a) => scalar(`${toNumber(a)}::float8`, 'float')]],
  ['size', [1, 1, size]],
  ['head', [1, 1, (a) => subscript(a, scalar('0', 'integer'))]],
  ['last', [1, 1, (a) => subscript(a, scalar('(-1)', 'integer'))]],
  ['left', [2, 2, (a, n) => scalar(`left(${unwrapped(a)}, ${int4(n)})`, 'string')]],
  ['right', [2, 2, (a, n) => scalar(`right(${unwrapped(a)}, ${int4(n)})`, 'string')]],
  ['replace', [3, 3, (...args) => scalar(`replace(${args.map(unwrapped).join()})`, 'string')]],
  ['split', [2, 2, (...args) => scalar(`string_to_array(${args.map(unwrapped).join()})`, 'list', 'string')]],
  [
    'substring',
    [2, 3, (a, at, n) => scalar(`substr(${unwrapped(a)}, ${int4(at)} + 1${n ? `, ${int4(n)}` : ''})`, 'string')],
  ],
  [
    'range',
    [
      2,
      3,
      (...args) =>
        scalar(`array(select generate_series(${args.map((a) => `${numericSql(a)}::int8`).join()}))`, 'list', 'integer'),
    ],
  ],
  [
    'coalesce',
    [
      1,
      100,
      (...args) => {
        const { sql, type, item } = unify(args)
        return scalar(`coalesce(${sql.join()})`, type, item)
      },
    ],
  ],
])

function ofPath(name: string, value: Value, field: PathField): Scalar {
  if (value.kind === 'scalar' && value.type === 'null') return value
  if (value.kind !== 'path' && (value.kind !== 'edges' || field !== 'length')) throw mismatch(`${name}() needs a path`)
  return field === 'length' ? scalar(value.read(field), 'integer') : scalar(value.read(field), 'list', 'json')
}

function labelName(builder: SqlBuilder, name: string, value: Value, wrap: (sql: string) => string): string {
  return requireElement(value, `${name}()`).read((label) => wrap(builder.text(label.name)))
}

const graphFunctions = new Map<string, (builder: SqlBuilder, value: Value) => Scalar>([
  ['length', (_, value) => ofPath('length', value, 'length')],
  ['nodes', (_, value) => ofPath('nodes', value, 'vertices')],
  ['relationships', (_, value) => ofPath('relationships', value, 'edges')],
  ['type', (builder, value) => scalar(labelName(builder, 'type', value, String), 'string')],
  [
    'labels',
    (builder, value) =>
      scalar(
        labelName(builder, 'labels', value, (sql) => `array[${sql}]`),
        'list',
        'string',
      ),
  ],
  ['properties', (builder, value) => toScalar(builder, requireElement(value, 'properties()'))],
  [
    'id',
    (builder, value) => {
      if (value.kind !== 'vertex') throw unsupported('id() of anything but a vertex', 'Read the key as a property.')
      return columnValue(builder, value, (label) => (label.kind === 'vertex' ? label.key : undefined))
    },
  ],
])

export const aggregates: ReadonlySet<string> = new Set(['count', 'sum', 'avg', 'min', 'max', 'collect'])

export function requireArguments(name: string, count: number, least: number, most: number): void {
  if (count < least || count > most)
    throw new DbError('undefined_function', `function ${name}() of a graph query does not take ${count} arguments`)
}

export function compileFunction(builder: SqlBuilder, name: string, args: readonly Value[]): Scalar {
  const ofGraph = graphFunctions.get(name === 'size' && args[0]?.kind === 'edges' ? 'length' : name.toLowerCase())
  if (ofGraph !== undefined) {
    requireArguments(name, args.length, 1, 1)
    return ofGraph(builder, args[0])
  }
  const definition = functions.get(name.toLowerCase())
  if (definition === undefined) throw unsupported(`function ${name}()`, 'Apply an SQL function to the result.')
  const [least, most, compile] = definition
  requireArguments(name, args.length, least, most)
  return compile(...args.map((arg) => toScalar(builder, arg)))
}

/** @param name one of `aggregates` */
export function compileAggregate(builder: SqlBuilder, name: string, distinct: boolean, argument: Value): Scalar {
  const call = (sqlName: string, sql: string): string => `${sqlName}(${distinct ? 'distinct ' : ''}${sql})`
  if (name === 'count' && isElement(argument)) {
    const key = identifiers(builder, argument)
    const filter = key.length > 1 ? ` filter (where ${key[0]} is not null)` : ''
    return scalar(`${call('count', `(${key.join()})`)}${filter}`, 'integer')
  }
  if (distinct) requireDistinguishable([argument])
  const value = toScalar(builder, argument)
  const sql = value.type === 'null' ? 'null::int8' : typedSql(value)
  if (name === 'count') return scalar(call(name, sql), 'integer')
  if (name === 'avg') return scalar(`${call(name, numericSql(value))}::float8`, 'float')
  if (name === 'sum') {
    const sum = `coalesce(${call(name, numericSql(value))}, 0)`
    return value.type === 'integer' || value.type === 'null' ? scalar(`${sum}::int8`, 'integer') : scalar(sum, 'float')
  }
  if (name === 'collect') {
    const nested = value.type === 'list'
    const items = `${call('array_agg', nested ? jsonSql(value) : sql)} filter (where ${sql} is not null)`
    return scalar(`coalesce(${items}, '{}')`, 'list', nested ? 'json' : value.type)
  }
  if (value.type === 'json' || value.item === 'json')
    throw unsupported(`${name}() of jsonb values`, 'Convert them with toFloat() or toString().')
  const extreme = value.type === 'boolean' ? (name === 'min' ? 'bool_and' : 'bool_or') : name
  return scalar(call(extreme, sql), value.type, value.item)
}
