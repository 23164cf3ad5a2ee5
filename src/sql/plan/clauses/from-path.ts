/** The choice of a path for FROM and WHERE, given the order that the later clauses need and their row goal. */
import { knobs } from '../../../base/index.ts'
import { conjuncts, sameExpr } from '../../bind/scope.ts'
import type { Execution, Operator } from '../../execute/execution.ts'
import { type Computation, Project } from '../../execute/operators/basic.ts'
import { ChoosePlan } from '../../execute/operators/choose-plan.ts'
import { PartialSort } from '../../execute/operators/partial-sort.ts'
import type { SortItem } from '../../query.ts'
import { distinctCount, valueCount } from '../cost/estimate.ts'
import { allOf, lateRange } from '../cost/late-ranges.ts'
import { exprText } from '../expressions/expr-text.ts'
import { addFrom, addWhere, emptyProblem, type Problem } from '../joins/from-problem.ts'
import { isOneTable } from '../joins/join-order.ts'
import { problemPath } from '../joins/problem-path.ts'
import { isGrouped } from '../normalize/clauses.ts'
import { built, lookupCost, type Path, sortCost } from '../paths/access-path.ts'
import { limitOf, planSort, registerTypes, sortKeys } from '../plan-query.ts'
import type { PlanScope } from '../scope.ts'
import { streamsWindow } from './row-goals.ts'

/** Limit: each prefix of an order is another search for paths. */
const maxSortedPrefix = 3

/**
 * Returns a path that is `ordered` if it delivers the keys' order for less than a sort of all rows costs.
 * @param goal the rows, or groups, that are expected to be read
 */
export function fromPath(scope: PlanScope, keys: readonly SortItem[], goal: number | undefined): Path {
  const { query } = scope
  const problem = emptyProblem([])
  for (const node of query.from) addFrom(problem, scope, node, false)
  // Those before have come with the table that is changed.
  for (const c of conjuncts(query.where).slice(query.modify?.barriers?.at(-1))) addWhere(problem, scope, c)
  return dynamicPath(scope, problem, keys, goal) ?? bestPath(scope, problem, keys, goal)
}

/** The fractions of a table that the two plans of `dynamicPath` assume for each end of a late range. */
const [narrowRange, wideRange] = [1e-4, 2 / 3]

/**
 * Dynamic plans (Graefe and Ward, 1989). If the end of a range is known only at run time, one plan assumes that the range is narrow
 * and one that it is wide. The execution computes the end, and chooses by the column's statistics.
 */
function dynamicPath(
  scope: PlanScope,
  problem: Problem,
  keys: readonly SortItem[],
  goal: number | undefined,
): Path | undefined {
  const { builder } = scope
  if (builder.context.reads !== undefined || !knobs.adaptiveJoins) return undefined
  const ranges = new Map(problem.conditions.map((c) => [c, c.rels.size === 1 ? lateRange(c.scope, c.expr) : undefined]))
  const late = allOf([...ranges.values()].flatMap((range) => range ?? []))
  if (late === undefined || late.ends.every(({ column }) => column.rows < knobs.minSampledRows)) return undefined
  // An index that gives the order serves a range of its first column in any case.
  const [first] = late.ends
  if (first.scope === scope && keys.length > 0 && sameExpr(first.subject, keys[0].expr)) return undefined
  const assuming = <T>(fraction: number, work: () => T): T => {
    const { assumedRanges } = builder
    builder.assumedRanges = new Map([...(assumedRanges ?? []), ...late.ends.map(({ key }) => [key, fraction] as const)])
    try {
      return work()
    } finally {
      builder.assumedRanges = assumedRanges
    }
  }
  const fractions = [narrowRange, wideRange]
  const paths = fractions.map((fraction) => {
    // Estimates are cached by the identity of their conditions.
    const conditions = [...ranges].map(([c, range]) => (range === undefined ? c : { ...c }))
    return assuming(fraction, () => bestPath(scope, { ...problem, conditions }, keys, goal))
  })
  const [narrow, wide] = paths
  if (4 * narrow.cost > wide.cost) return undefined
  const ordered = narrow.ordered || wide.ordered
  const stops = goal !== undefined && (wide.ordered || scope.query.orderBy.length === 0) && !isGrouped(scope.query)
  const prefersNarrow = (fraction: number): boolean => {
    const rows = (wide.rows * fraction) / wideRange
    const wideCost = stops ? wide.startup + (wide.cost - wide.startup) * Math.min(1, goal / rows) : wide.cost
    return narrow.cost + Math.max(rows, fraction * first.column.rows) * lookupCost < wideCost
  }
  const build = (): Operator => {
    const plans = paths.map((path, i) => {
      const { substitutions } = scope
      scope.substitutions = new Map(substitutions)
      const input = assuming(fractions[i], () => built(path))
      const plan = ordered && !path.ordered ? planSort(scope, input, keys, undefined) : input
      scope.substitutions = substitutions
      return plan
    })
    const estimate = late.compile()
    const text = late.ends.map((end) => exprText(end.scope, end.subject))
    const choose = (x: Execution): number => (prefersNarrow(Math.max(0, estimate(x))) ? 0 : 1)
    return new ChoosePlan(plans, choose, `range of ${[...new Set(text)].join(', ')}`, builder.isOrderVisible)
  }
  return { rows: wide.rows / 2, startup: wide.startup, cost: wide.cost / 2, ordered, build }
}

function bestPath(scope: PlanScope, problem: Problem, keys: readonly SortItem[], goal: number | undefined): Path {
  const { query, builder } = scope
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
