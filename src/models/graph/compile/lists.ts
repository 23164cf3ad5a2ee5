/** Iteration over lists: the items of UNWIND, list comprehensions and list predicates. */
import { DbError } from '../../../base/index.ts'
import type { Expression, Quantifier } from '../pattern/syntax.ts'
import { unsupported } from '../pattern/tokens.ts'
import type { ExpressionCompiler } from './expressions.ts'
import { aggregates } from './functions.ts'
import { jsonSql, mismatch, type Scalar, scalar, typedSql, type Variables } from './values.ts'

/** Returns the SQL that yields a list's items as rows. */
export function itemsOf(list: Scalar): string {
  if (list.type === 'json' || list.type === 'null') return `jsonb_array_elements(${jsonSql(list)})`
  // A parameter without a type is a list of strings.
  return `unnest(${list.sql}${list.type === 'other' ? '::text[]' : ''})`
}

/** Returns the item in the column `_item` of those rows. */
export function itemOf(list: Scalar, alias: string, use: string): Scalar {
  if (!['list', 'json', 'null', 'other'].includes(list.type)) throw mismatch(`${use} needs a list`)
  const type = list.type === 'list' || list.type === 'other' ? (list.item ?? 'other') : 'json'
  return { ...scalar(type === 'json' ? `nullif(${alias}._item, 'null')` : `${alias}._item`, type), labels: list.labels }
}

function contains(node: unknown, test: (e: Expression) => boolean): boolean {
  if (typeof node !== 'object' || node === null) return false
  return test(node as Expression) || Object.values(node).some((part) => contains(part, test))
}

/** SQL would compute such an aggregate over the subquery that holds it. */
const isConstantAggregate = (e: Expression): boolean =>
  e.kind === 'count rows' ||
  (e.kind === 'call' && aggregates.has(e.name.toLowerCase()) && !contains(e.args, ({ kind }) => kind === 'variable'))

/** In three-valued logic, over the column `_test`. */
const quantifiers: Readonly<Record<Quantifier, string>> = {
  all: 'case when bool_or(not _test) then false when count(*) = count(_test) then true end',
  any: 'case when bool_or(_test) then true when count(*) = count(_test) then false end',
  none: 'case when bool_or(_test) then false when count(*) = count(_test) then true end',
  single:
    'case when count(_test or null) > 1 then false when count(*) = count(_test) then count(_test or null) = 1 end',
}

export function compileIteration(
  compiler: ExpressionCompiler,
  e: Extract<Expression, { result: unknown }>,
  outer: Variables,
): Scalar {
  if (contains(e.list, isConstantAggregate))
    throw unsupported('iterating over an aggregate without a variable', 'Compute it in a WITH clause first.')
  const list = compiler.scalar(e.list, outer)
  const alias = compiler.builder.alias()
  const item = itemOf(list, alias, e.kind === 'comprehension' ? 'a list comprehension' : `${e.kind}()`)
  const variables = new Map(outer).set(e.name, item)
  const { aggregateCalls } = compiler
  const test = e.where === undefined ? 'true' : compiler.condition(e.where, variables)
  const result = e.result === undefined ? item : compiler.scalar(e.result, variables)
  if (compiler.aggregateCalls > aggregateCalls)
    throw new DbError('grouping_error', 'an aggregate cannot be computed for each item of a list in the graph query')
  const from = `from ${itemsOf(list)} with ordinality as ${alias}(_item, _n)`
  const unlessNull = (sql: string): string =>
    `(case when ${list.sql}${list.type === 'other' ? '::text[]' : ''} is not null then ${sql} end)`
  if (e.kind !== 'comprehension')
    return scalar(
      unlessNull(`(select ${quantifiers[e.kind]} from (select ${test} as _test ${from} offset 0) as _tests)`),
      'boolean',
    )
  const isNested = result.type === 'list' || result.type === 'null'
  const items = `array(select ${isNested ? jsonSql(result) : typedSql(result)} ${from} where ${test} order by ${alias}._n)`
  return scalar(unlessNull(items), 'list', isNested ? 'json' : result.type)
}
