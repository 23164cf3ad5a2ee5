/** Row goals: how many rows a query's consumer takes, and the order in which its input can then stop early. */
import { knobs, probe } from '../../../base/index.ts'
import { functionRow } from '../../bind/calls.ts'
import { sameExpr } from '../../bind/scope.ts'
import type { Expr, Query, SortItem, WindowCall } from '../../query.ts'
import { int8Oid } from '../../types/oids.ts'
import { rowsAsked, rowsExpected } from '../cost/estimate.ts'
import { isFixed } from '../expressions/constant-folding.ts'
import { isGrouped } from '../normalize/clauses.ts'
import { startsWith } from '../normalize/push-down.ts'
import type { PlanScope } from '../scope.ts'
import { ordersDuplicatesTogether } from './distinct.ts'
import { isRanking, windowCalls, windowOrder } from './window-plan.ts'

/**
 * Estimates the rows that are read before LIMIT and OFFSET. An unknown limit is taken for a page.
 * @param taken the rows that the query's consumer is expected to take
 */
export function rowGoal(scope: PlanScope, taken: number | undefined): number | undefined {
  const { limit, offset } = scope.query
  if (limit === undefined && taken === undefined) return undefined
  const own = limit === undefined ? taken! : (rowsExpected(scope, limit) ?? 100)
  return Math.min(own, taken ?? own) + (rowsExpected(scope, offset) ?? 0)
}

/** Returns LIMIT plus OFFSET as an expression that another query can use. */
export function firstRows(scope: PlanScope): Expr | undefined {
  const { limit, offset, withTies } = scope.query
  if (limit === undefined || withTies || !isFixed(scope, limit)) return undefined
  if (offset === undefined) return limit
  const [count, skipped] = [rowsAsked(limit) ?? -1, rowsAsked(offset) ?? -1]
  if (count < 0 || skipped < 0 || !Number.isSafeInteger(count + skipped)) return undefined
  return { kind: 'const', text: String(count + skipped), type: int8Oid, typmod: -1 }
}

/** Returns the order of FROM's rows in which the query needs no sort. It is empty if no order helps. */
export function inputOrder(scope: PlanScope, hasGoal: boolean): readonly SortItem[] {
  const { query } = scope
  if (query.hasSrf) return []
  if (query.windows.length > 0) return hasGoal && isPagedWindow(scope) ? windowOrder(query.windows[0]) : []
  if (isGrouped(query) && !(hasGoal && isPageOfGroups(query))) return []
  return query.distinct === undefined || (hasGoal && ordersDuplicatesTogether(query)) ? query.orderBy : []
}

/** Whether the groups are asked for in the order of their keys. Rows in that order are then grouped only as far as needed. */
function isPageOfGroups({ groupBy, groupingSets, orderBy }: Query): boolean {
  if (groupingSets !== undefined || orderBy.length !== groupBy.length) return false
  return groupBy.every((key) => key.kind === 'var' && orderBy.some((o) => sameExpr(o.expr, key)))
}

/** Whether the query's only window returns each row as it arrives, in the order of ORDER BY. */
export function streamsWindow(scope: PlanScope): boolean {
  const { windows, orderBy } = scope.query
  return startsWith(windowOrder(windows[0]), orderBy) && isRanking(scope, windows[0], windowCalls(scope.query))
}

/** Whether the first output rows of the query's only window depend only on its first input rows, and on their peers. */
function isPagedWindow(scope: PlanScope): boolean {
  const { query } = scope
  const [window] = query.windows
  if (!knobs.limitPushdown || query.windows.length !== 1 || query.distinct !== undefined || isGrouped(query))
    return false
  const keys = windowOrder(window)
  if (!startsWith(query.orderBy, keys.slice(0, query.orderBy.length))) return false
  if (keys.some(({ expr }) => scope.isVolatile(expr))) return false
  const frameLooksBack = window.frame.end.kind === 'current' || window.frame.end.kind === 'preceding'
  const looksBack = (call: WindowCall): boolean => {
    const { name } = functionRow(scope.builder.context, call.func)!
    if (call.aggregate || name.endsWith('_value')) return frameLooksBack
    return (
      /^(row_number|rank|dense_rank)$/.test(name) ||
      (name === 'lag' && (call.args.length < 2 || (rowsAsked(call.args[1]) ?? -1) >= 0))
    )
  }
  const isPaged = streamsWindow(scope) || (firstRows(scope) !== undefined && windowCalls(query).every(looksBack))
  if (isPaged) probe('limitPushdown')
  return isPaged
}
