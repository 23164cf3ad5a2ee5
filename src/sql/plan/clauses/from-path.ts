/** The choice of a path for FROM and WHERE, given the order that the later clauses need and their row goal. */
import { conjuncts } from '../../bind/scope.ts'
import type { Operator } from '../../execute/execution.ts'
import { type Computation, Project } from '../../execute/operators/basic.ts'
import { PartialSort } from '../../execute/operators/partial-sort.ts'
import type { SortItem } from '../../query.ts'
import { distinctCount, valueCount } from '../cost/estimate.ts'
import { addFrom, addWhere, emptyProblem } from '../joins/from-problem.ts'
import { isOneTable } from '../joins/join-order.ts'
import { problemPath } from '../joins/problem-path.ts'
import { isGrouped } from '../normalize/clauses.ts'
import { built, type Path, sortCost } from '../paths/access-path.ts'
import { limitOf, registerTypes, sortKeys } from '../plan-query.ts'
import type { PlanScope } from '../scope.ts'
import { streamsWindow } from './row-goals.ts'

/** Limit: each prefix of an order is another search for paths. */
const maxSortedPrefix = 3

/**
 * Returns a path that is `ordered` if it delivers the keys' order for less than a sort of all rows costs.
 * @param goal the rows, or groups, that are expected to be read
 */
export function fromPath(scope: PlanScope, keys: readonly SortItem[], goal: number | undefined): Path {
  const { query, builder } = scope
  const problem = emptyProblem([])
  for (const node of query.from) addFrom(problem, scope, node, false)
  // Those before have come with the table that is changed.
  for (const c of conjuncts(query.where).slice(query.modify?.barriers?.at(-1))) addWhere(problem, scope, c)
  const any = problemPath(problem, [], new Set())
  const unordered = any.ordered ? { ...any, ordered: false } : any
  const { items } = problem
  // All rows of a join come sooner by hashing.
  if (goal === undefined && (keys.length === 0 || items.length > 1 || query.from[0]?.kind === 'join')) return unordered
  const { rows } = any
  const grouped = query.groupBy.length > 0 || query.distinct !== undefined
  const groupKeys =
    query.groupBy.length > 0 ? query.groupBy : query.distinct?.length ? query.distinct : keys.map((k) => k.expr)
  const sorted = grouped ? Math.min(rows, valueCount(scope, groupKeys)) : rows
  const wanted = ((goal ?? sorted) * rows) / sorted
  // Conditions may let fewer rows pass than expected, so reading the whole path must not be ruinous.
  const costOfFirst = ({ startup, cost }: Path, read: number): number =>
    startup + (cost - startup) * Math.min(1, Math.max(0.01, read / rows))
  const search = (by: readonly SortItem[], read: number): Path =>
    problemPath(problem, [], new Set(), { scope, keys: by, goal, share: Math.min(1, read / rows) })
  if (keys.length === 0) {
    const streams = !grouped && !isGrouped(query) && query.orderBy.length === 0
    if (!streams || items.length === 0 || isOneTable(items) || (query.windows.length > 0 && !streamsWindow(scope)))
      return unordered
    // A hash join reads one input whole before its first row.
    const lookups = search([], wanted)
    return costOfFirst(lookups, wanted) < costOfFirst(any, wanted) ? { ...lookups, rows, ordered: false } : unordered
  }
  // A join often has far more rows than expected, as when both tables are filtered by one tenant, and then stops early.
  // A live query that stops early also depends on fewer rows.
  const bias = goal !== undefined && (items.length > 1 || builder.context.reads !== undefined) ? 2 : 1
  const sortingAll = builder.penalty('sort') + bias * any.cost + sortCost(sorted)
  const whole = search(keys, wanted)
  if (whole.ordered && costOfFirst(whole, wanted) <= sortingAll) return { ...whole, rows }
  for (let count = goal === undefined ? 0 : Math.min(maxSortedPrefix, keys.length - 1); count > 0; count--) {
    const prefix = keys.slice(0, count)
    const run =
      rows /
      Math.min(
        rows,
        prefix.reduce((runs, { expr }) => runs * distinctCount(scope, expr), 1),
      )
    const path = search(prefix, wanted + run)
    if (!path.ordered || costOfFirst(path, wanted + run) + sortCost(Math.min(rows, run)) > sortingAll) continue
    const startup = path.startup + ((path.cost - path.startup) * run) / rows + sortCost(run)
    const cost = Math.max(startup, path.cost + (rows / run) * sortCost(run))
    return { rows, startup, cost, ordered: true, build: () => partialSort(scope, built(path), keys, count) }
  }
  return unordered
}

/** @param sortedKeys the leading keys by which the input is sorted */
export function partialSort(
  scope: PlanScope,
  input: Operator,
  keys: readonly SortItem[],
  sortedKeys: number,
): Operator {
  const { query, builder } = scope
  const computations: Computation[] = []
  const columns = sortKeys(scope, keys, computations)
  const feedsLimit = !isGrouped(query) && !query.distinct && query.windows.length + query.marks.length === 0
  const below = computations.length === 0 ? input : new Project(input, computations)
  const limit = feedsLimit ? limitOf(scope) : undefined
  return new PartialSort(below, columns, sortedKeys, registerTypes(scope), builder.isOrderVisible, limit)
}
