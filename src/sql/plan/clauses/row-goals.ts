/** Row goals: how many rows a query's consumer takes, and the order in which its input can then stop early. */
import { knobs, probe } from '../../../base/index.ts'
import { functionRow } from '../../bind/calls.ts'
import { outputsOf } from '../../bind/collation.ts'
import { sameExpr } from '../../bind/scope.ts'
import type { Expr, SortItem, WindowCall } from '../../query.ts'
import { int8Oid } from '../../types/oids.ts'
import { rowsAsked, rowsExpected } from '../cost/estimate.ts'
import { combinedDistinct } from '../cost/multicolumn-estimate.ts'
import { typeOf } from '../expressions/compile.ts'
import { isFixed } from '../expressions/constant-folding.ts'
import { isGrouped } from '../normalize/clauses.ts'
import { startsWith } from '../normalize/push-down.ts'
import type { PlanScope } from '../scope.ts'
import { ordersDuplicatesTogether } from './distinct.ts'
import { windowCalls, windowOrder } from './window-plan.ts'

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
  if (query.windows.length > 0) return hasGoal && streamsWindow(scope) ? windowOrder(query.windows[0]) : []
  const { distinct, groupBy, groupingSets, orderBy } = query
  if (!isGrouped(query) && distinct === undefined) return orderBy
  if (groupingSets !== undefined || (isGrouped(query) && distinct !== undefined)) return []
  if (distinct?.length) return hasGoal && ordersDuplicatesTogether(query) ? orderBy : []
  const keys = distinct === undefined ? groupBy : outputsOf(query).map(({ expr }) => expr)
  const page = hasGoal ? pageOfGroups(scope, keys) : []
  return page.length > 0 || distinct !== undefined ? page : manyGroups(scope)
}

/** Estimate: the memory of a group's key and states. */
const groupBytes = 64

/** Returns the order of one table's groups if they would not fit in memory. Rows in that order need no hash table. */
function manyGroups(scope: PlanScope): readonly SortItem[] {
  const { groupBy, entries, hasAggregates } = scope.query
  const [entry] = entries
  const { builder } = scope
  if (entries.length > 1 || entry?.kind !== 'relation' || groupBy.length === 0 || !hasAggregates) return []
  if (!groupBy.every((key) => key.kind === 'var' && key.up === 0 && typeOf(scope, key.type).ordered)) return []
  const fitting = builder.workMemory / groupBytes
  if ((builder.tableRows(entry.relation) ?? 0) <= fitting || combinedDistinct(scope, groupBy) <= fitting) return []
  return groupBy.map((expr) => ({ expr, descending: false, nullsFirst: false }))
}

/** If ORDER BY has only keys of the groups, returns it with the other keys. Rows in that order are grouped only as far as needed. */
function pageOfGroups(scope: PlanScope, keys: readonly Expr[]): readonly SortItem[] {
  const { orderBy, distinct } = scope.query
  const isSorted = (key: Expr): boolean => orderBy.some(({ expr }) => sameExpr(expr, key))
  const isPlain = (key: Expr): boolean => key.kind === 'var' || (distinct !== undefined && isSorted(key))
  if (orderBy.length === 0 || !orderBy.every(({ expr }) => keys.some((key) => sameExpr(expr, key)))) return []
  const others = keys.filter((key) => !isSorted(key) && key.kind !== 'const')
  if (![...orderBy.map(({ expr }) => expr), ...others].every((key) => isPlain(key) && typeOf(scope, key.type).ordered))
    return []
  return [...orderBy, ...others.map((expr) => ({ expr, descending: false, nullsFirst: false }))]
}

/** Whether the query's only window returns rows before it has read all, in the order in which ORDER BY begins. */
export function streamsWindow(scope: PlanScope): boolean {
  const { query } = scope
  const [window, second] = query.windows
  if (!knobs.limitPushdown || second !== undefined || query.distinct !== undefined || isGrouped(query)) return false
  const keys = windowOrder(window)
  if (keys.length === 0 && query.orderBy.length > 0) return false
  if (!startsWith(query.orderBy, keys.slice(0, query.orderBy.length))) return false
  const { frame, orderBy, partitionBy } = window
  const frameEnds = frame.end.kind !== 'unbounded following' && (orderBy.length > 0 || frame.mode === 'rows')
  const streams = ({ func, aggregate }: WindowCall): boolean => {
    const { name } = functionRow(scope.builder.context, func)!
    return aggregate || name.endsWith('_value') ? frameEnds : !/^(percent_rank|cume_dist|ntile)$/.test(name)
  }
  if (keys.some(({ expr }) => scope.isVolatile(expr))) return false
  const isPaged = partitionBy.length > 0 || windowCalls(query).every(streams)
  if (isPaged) probe('limitPushdown')
  return isPaged
}
