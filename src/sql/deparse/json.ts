/** SQL/JSON constructs as text, in PostgreSQL's form. */

import { quoteIdentifier } from '../bind/type-name.ts'
import type {
  Aggregate,
  Expr,
  JsonExpr,
  JsonFallback,
  JsonLookup,
  JsonOperation,
  JsonRows,
  WindowCall,
} from '../query.ts'
import { textOid } from '../types/oids.ts'
import { type Deparser, deparse, filter, over, quoteLiteral, sortText, typeName } from './expression.ts'
import { isSimple } from './parentheses.ts'

const uniqueText = (unique: boolean): string => (unique ? ' WITH UNIQUE KEYS' : '')

function pathText(d: Deparser, path: Expr): string {
  return path.kind === 'const' && path.text !== undefined ? quoteLiteral(path.text) : deparse(d, path, true)
}

function passingTexts(d: Deparser, names: readonly string[], args: readonly Expr[]): string[] {
  return names.map((name, i) => `${deparse(d, args[i + 1], true)} AS ${quoteIdentifier(name)}`)
}

function optionsText(
  d: Deparser,
  { is, wrapper, omitsQuotes, onEmpty, onError }: JsonLookup,
  args: readonly Expr[],
): string {
  const clause = (fallback: JsonFallback, event: string): string => {
    if (fallback === (is === 'exists' ? 'false' : 'null')) return ''
    return ` ${typeof fallback === 'number' ? `DEFAULT ${deparse(d, args[fallback])}` : fallback.toUpperCase()} ON ${event}`
  }
  const wrapping = ` ${wrapper === undefined ? 'WITHOUT' : `WITH ${wrapper.toUpperCase()}`} WRAPPER ${omitsQuotes ? 'OMIT' : 'KEEP'} QUOTES`
  return `${is === 'query' ? wrapping : ''}${clause(onEmpty, 'EMPTY')}${clause(onError, 'ERROR')}`
}

function columnText(d: Deparser, column: JsonRows['fields'][number], args: readonly Expr[]): string {
  const name = quoteIdentifier(column.name!)
  if (column.is === 'ordinality') return `${name} FOR ORDINALITY`
  const isText = d.context.types.types.type(column.type).category === 'S'
  const form = column.is === 'exists' ? ' EXISTS' : column.is === 'query' && isText ? ' FORMAT JSON' : ''
  return `${name} ${typeName(d, column.type, column.typmod)}${form} PATH ${pathText(d, args[column.path])}${optionsText(d, column, args)}`
}

function tableText(
  d: Deparser,
  { rows, passing, raises }: JsonOperation & { is: 'table' },
  args: readonly Expr[],
): string {
  const line = (depth: number): string =>
    d.layout === undefined ? ' ' : `\n${' '.repeat(d.layout.indent + 4 * depth)}`
  const lines = (items: readonly string[], depth: number): string => items.map((item) => line(depth) + item).join(',')
  const named = ({ path, name }: JsonRows): string => `${pathText(d, args[path])} AS ${quoteIdentifier(name)}`
  const columns = ({ fields, nested }: JsonRows, depth: number): string => {
    const items = [
      ...fields.map((field) => columnText(d, field, args)),
      ...nested.map((inner) => `NESTED PATH ${named(inner)}${columns(inner, depth + 1)}`),
    ]
    return `${line(depth)}COLUMNS (${lines(items, depth + 1)}${line(depth)})`
  }
  const variables = passing.length === 0 ? '' : `${line(1)}PASSING${lines(passingTexts(d, passing, args), 2)}`
  return `JSON_TABLE(${line(1)}${deparse(d, args[0], true)}, ${named(rows)}${variables}${columns(rows, 1)}${raises ? ' ERROR ON ERROR' : ''}${line(0)})`
}

export function jsonText(d: Deparser, e: JsonExpr): string {
  const { operation, args } = e
  const first = (): string => deparse(d, args[0], true)
  const returning = ` RETURNING ${typeName(d, e.type, e.typmod)}`
  switch (operation.is) {
    case 'input':
      return `${first()}${operation.formatted ? ' FORMAT JSON' : ''}`
    case 'key':
      return first()
    case 'parse':
      return `JSON(${first()}${uniqueText(operation.unique)})`
    case 'scalar':
      return `JSON_SCALAR(${first()})`
    case 'serialize':
      return `JSON_SERIALIZE(${first()}${returning})`
    case 'predicate': {
      const test = `IS JSON${operation.shape === 'any' ? '' : ` ${operation.shape.toUpperCase()}`}${uniqueText(operation.unique)}`
      return !d.pretty
        ? `(${first()} ${test})`
        : isSimple(args[0], e, true)
          ? `${first()} ${test}`
          : `(${first()}) ${test}`
    }
    case 'table':
      return tableText(d, operation, args)
    case 'lookup': {
      const { lookup, passing } = operation
      const variables = passing.length === 0 ? '' : ` PASSING ${passingTexts(d, passing, args).join(', ')}`
      return `JSON_${lookup.is.toUpperCase()}(${first()}, ${pathText(d, args[lookup.path])}${variables}${lookup.is === 'exists' ? '' : returning}${optionsText(d, lookup, args)})`
    }
    default: {
      const isObject = operation.is.startsWith('object')
      const call = operation.is.endsWith('agg') ? (args[0] as Aggregate | WindowCall) : undefined
      const members = (call?.args ?? args).map((arg, i) => {
        const isKey = isObject && i % 2 === 0
        const text = isKey && arg.kind === 'const' && arg.type === textOid ? pathText(d, arg) : deparse(d, arg, true)
        return `${i === 0 ? '' : isObject && !isKey ? ' : ' : ', '}${text}`
      })
      const order =
        call?.kind === 'agg' && call.orderBy.length > 0
          ? ` ORDER BY ${call.orderBy.map((o) => sortText(d, o)).join(', ')}`
          : ''
      const nulls =
        operation.absentOnNull !== isObject || args.length === 0 ? '' : isObject ? ' ABSENT ON NULL' : ' NULL ON NULL'
      const window = call?.kind === 'window' ? ` OVER ${over(d, call.window)}` : ''
      return `JSON_${operation.is.toUpperCase()}(${members.join('')}${order}${nulls}${uniqueText(operation.unique)}${returning})${filter(d, call?.filter)}${window}`
    }
  }
}
