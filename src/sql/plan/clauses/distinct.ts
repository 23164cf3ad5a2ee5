/**
 * DISTINCT and UNION: equal rows once, by hashing; sorted first when enable_hashagg is off, or when ORDER BY would sort
 * nearly as many rows afterwards.
 *
 * Not here: DISTINCT ON, whose order says which row stays (plan-query.ts).
 */

import { knobs } from '../../../base/index.ts'
import { exprKey, sameExpr } from '../../bind/scope.ts'
import type { Operator } from '../../execute/execution.ts'
import { type DistinctColumn, HashDistinct, Unique } from '../../execute/operators/distinct.ts'
import { Sort } from '../../execute/operators/sort.ts'
import type { Query } from '../../query.ts'
import { columnOf, distinctCount } from '../cost/estimate.ts'
import type { PlanBuilder, PlanScope } from '../scope.ts'

/** @param columns all that rows are told apart by; without any, all rows are equal. */
export function distinctRows(builder: PlanBuilder, input: Operator, columns: readonly DistinctColumn[]): Operator {
  const typeOfRegister = (register: number) => builder.typeOfRegister(register)
  if (!sortsGroups(builder) || columns.length === 0)
    return new HashDistinct(input, columns, typeOfRegister, builder.isOrderVisible)
  const keys = columns.map((c) => ({ ...c, descending: false, nullsFirst: false }))
  return new Unique(new Sort(input, keys, typeOfRegister), columns, builder.isOrderVisible)
}

/** Whether rows in the order of ORDER BY have their duplicates next to each other. */
export function ordersDuplicatesTogether(query: Query): boolean {
  const { distinct, targets, orderBy, groupBy, hasAggregates, windows, hasSrf } = query
  if (distinct === undefined || orderBy.length === 0) return false
  if (groupBy.length > 0 || hasAggregates || windows.length > 0 || hasSrf) return false
  const keys = distinct.length > 0 ? distinct : targets.filter((t) => !t.junk).map((t) => t.expr)
  const leading = orderBy.slice(0, keys.length)
  return (
    keys.every((key) => leading.some((o) => sameExpr(o.expr, key))) && new Set(keys.map(exprKey)).size === keys.length
  )
}

/**
 * Whether hashing would remove too few rows to pay off before the sort. This looks at the table's statistics and not at the
 * estimated row count: an underestimate there would have many duplicates sorted.
 */
export function sortsBeforeDistinct(scope: PlanScope): boolean {
  const { query } = scope
  if (query.distinct?.length !== 0 || query.limit !== undefined || !ordersDuplicatesTogether(query)) return false
  const [from, ...joined] = query.from
  if (from?.kind !== 'entry' || joined.length > 0 || scope.entry(from.entry).kind !== 'relation') return false
  return query.orderBy.some(({ expr }) => {
    if (expr.kind !== 'var' || expr.up > 0) return false
    const column = columnOf(scope, expr)
    return column?.statistics !== undefined && distinctCount(scope, expr) >= knobs.nearlyUniqueShare * column.rows
  })
}

/** Whether groups are to be made by sorting: hashing costs less, and both are taken for equal when both are off. */
export function sortsGroups(builder: PlanBuilder): boolean {
  return builder.disabled('hashagg') && !builder.disabled('sort')
}
