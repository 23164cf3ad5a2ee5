/**
 * Collations in plans: the order of sort keys, and the code of functions that depend on order.
 *
 * Index keys are in code point order, so under an ICU collation an index serves equality only (key-bounds.ts).
 */

import { functionRow } from '../../bind/calls.ts'
import { commonCollation, deriveAll, typeCollation } from '../../bind/collation.ts'
import { quoteIdentifier } from '../../bind/type-name.ts'
import { type Compare, collatedOrder, fieldOrder, withOrder } from '../../catalog/collated-type.ts'
import { collationName, isIcu } from '../../catalog/collations.ts'
import type { FunctionDescriptor } from '../../catalog/descriptors.ts'
import { bucketOf } from '../../functions/array.ts'
import { family } from '../../functions/comparisons.ts'
import type { FunctionCode } from '../../functions/function.ts'
import type { Aggregate, Expr, WindowCall } from '../../query.ts'
import type { Type } from '../../types/type.ts'
import type { PlanScope } from '../scope.ts'

/** Returns the order for comparing the expressions, or undefined if it is the first one's type's own. */
export function orderOf(scope: PlanScope, exprs: readonly Expr[]): Compare | undefined {
  const { context } = scope.builder
  const [first] = exprs
  if (first.kind === 'row') return fieldOrder(first.items.map((item) => orderOf(scope, [item])))
  return collatedOrder(context.names.catalog, context.types.types, first.type, commonCollation(context, scope, exprs))
}

/** Returns the expression's type with the order of its collation. */
export function orderedType(scope: PlanScope, expr: Expr): Type {
  return withOrder(scope.builder.context.types.types.type(expr.type), orderOf(scope, [expr]))
}

/** Returns the argument type of min or max with its order; undefined for other calls. */
export function minMaxType(scope: PlanScope, call: Aggregate | WindowCall): Type | undefined {
  const name = functionRow(scope.builder.context, call.func)?.name
  return (name === 'min' || name === 'max') && call.args.length === 1 ? orderedType(scope, call.args[0]) : undefined
}

/** Returns the ICU collation that the expressions have in common, if any. */
export function icuCollationOf(scope: PlanScope, exprs: readonly Expr[]): number | undefined {
  const { collation, strength } = deriveAll(scope.builder.context, scope, exprs)
  return strength !== 'conflict' && isIcu(collation) ? collation : undefined
}

const orderingSource =
  /^(?:bt)?(?:text|name|bpchar|citext|array|record){1,2}_?(lt|le|gt|ge|cmp|larger|smaller)(?:text|name)?$/

/** Whether a built-in function compares by collation. The pattern operators, such as ~<~, do not. */
export function usesCollation(scope: PlanScope, func: number): boolean {
  return orderingSource.test(functionRow(scope.builder.context, func)?.source ?? '')
}

/** Returns the code of a built-in function under its arguments' collation; undefined if that makes no difference. */
export function collatedCode(scope: PlanScope, source: string, args: readonly Expr[]): FunctionCode | undefined {
  const { context } = scope.builder
  if (source === 'pg_collation_for' && typeCollation(context, args[0].type) !== 0) {
    const { collation, strength } = deriveAll(context, scope, args)
    return () => (strength === 'conflict' ? null : quoteIdentifier(collationName(collation)!))
  }
  const test = orderingSource.exec(source)?.[1]
  const compare = test !== undefined || source === 'width_bucket_array' ? orderOf(scope, args) : undefined
  if (compare === undefined) return undefined
  return test === undefined ? (value, bounds) => bucketOf(value, bounds, { compare }) : family('', compare)[test]
}

/** Returns a user's function with the collation that its parameters have in this call. */
export function withInputCollation(scope: PlanScope, f: FunctionDescriptor, args: readonly Expr[]): FunctionDescriptor {
  const inputCollation = icuCollationOf(scope, args)
  return inputCollation === undefined ? f : { ...f, inputCollation }
}
