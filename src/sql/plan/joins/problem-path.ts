/**
 * The rows of a join problem, with each of its conditions in its place:
 *
 *   those without columns, once → joins and semi-joins → sub-plans and volatile ones
 *
 * Not here: the order of the joins (join-order.ts).
 */

import { getOrInsert } from '../../../base/index.ts'
import type { Operator } from '../../execute/execution.ts'
import { NoRows, OneRow, OneTimeFilter } from '../../execute/operators/basic.ts'
import { isCorrelated } from '../correlation.ts'
import { filtered } from '../cost/plan-estimates.ts'
import { compile } from '../expressions/compile.ts'
import { constantOf } from '../expressions/constant-folding.ts'
import { acts } from '../expressions/volatility.ts'
import { built, compileAll, type Order, type Path } from '../paths/access-path.ts'
import { withEmptyCheck } from './empty-check.ts'
import { withImpliedEqualities } from './equivalence.ts'
import type { Problem } from './from-problem.ts'
import { inputCost } from './join-methods.ts'
import { joinAll, joinInOrder } from './join-order.ts'
import { withDerivedFilters } from './or-conditions.ts'
import { type Condition, containsSublink, type Rel, relsOf, subset } from './rel.ts'
import { joinedBy, lateCost, type SemiJoin, semiItem } from './semi-join.ts'

/**
 * @param asked conditions from outside, which may read the `available` relations
 * @param order the path has it if any can, whatever that costs
 */
export function problemPath(
  problem: Problem,
  asked: readonly Condition[],
  available: ReadonlySet<Rel>,
  order?: Order,
): Path {
  let best = joinedPath(problem, asked, available, order)
  for (const alternative of order === undefined ? problem.alternatives : []) {
    const other = alternative(problem, best.cost)
    if (other === undefined) continue
    const path = joinedPath(other.problem, asked, available, undefined)
    const [startup, cost] = [path.startup + other.startup, path.cost + other.startup]
    if (cost < best.cost) best = { ...path, startup, cost }
  }
  return best
}

/** Paths are cached by the identity of their conditions, so those of one problem are derived once. */
const derived = new WeakMap<readonly Condition[], readonly Condition[]>()

/** Each order that no path has would search for it again. */
const plain = new WeakMap<Problem, Path>()

function joinedPath(
  problem: Problem,
  asked: readonly Condition[],
  available: ReadonlySet<Rel>,
  order: Order | undefined,
): Path {
  const isConstant = (c: Condition) => c.rels.size === 0 && !c.volatile
  const once = problem.conditions.filter(isConstant)
  // Sub-plans are costly and volatile conditions run once a row: both after the joins.
  const late = problem.conditions.filter((c) => !isConstant(c) && (c.volatile || (c.hasSublink && !isCheap(c))))
  const early = getOrInsert(derived, problem.conditions, () => {
    const written = problem.conditions.filter((c) => !isConstant(c) && !late.includes(c))
    return withImpliedEqualities(written.flatMap(withDerivedFilters))
  })
  // Among several tables, the search also places the semi-joins.
  const isPlaced = (join: SemiJoin): boolean => problem.items.length > 1 && !subset(join.needs(), available)
  const placed = problem.semi?.filter(isPlaced) ?? []
  const items = [...problem.items, ...placed.map((join) => semiItem(join, problem.items[0].builder))]
  const conditions = [...early, ...asked]
  const search = (): Path => joinAll(items, conditions, available)
  const unordered = (): Path => (asked.length + available.size === 0 ? getOrInsert(plain, problem, search) : search())
  const joined =
    items.length === 0 ? undefined : ((order && joinInOrder(items, conditions, available, order)) ?? unordered())
  let { rows, cost, startup, ordered } = joined ?? { rows: 1, cost: 0, startup: 0, ordered: true }
  const ways = (problem.semi ?? [])
    .filter((s) => !placed.includes(s))
    .map((s) => {
      const way = s.plan(rows, ordered)
      ordered = way.ordered
      rows = way.rows
      cost += way.cost
      startup += way.startup
      return way
    })
  // A subplan runs for each row, or fills a hash table. The estimate makes an index on its rows the cheaper way.
  cost += rows * lateCost(late)
  if (once.some((c) => !c.hasSublink && isNeverTrue(c))) [rows, startup, cost] = [1e-6, 0, 0]
  const build = (): Operator => {
    for (const {
      isTable,
      rels: [rel],
      builder,
    } of items)
      if (isTable && builder.context.reads)
        rel.laterConditions = late.filter((c) => c.rels.size === 1 && c.rels.has(rel))
    let operator = joined === undefined ? new OneRow() : built(joined)
    if (items.length > 2 && available.size === 0) operator = withEmptyCheck(operator, joined!, items, early)
    for (const way of ways) {
      operator = joinedBy(way, operator)
      if (way !== ways[0] || joined?.signature === undefined) continue
      const estimate = { left: joined, right: undefined, rows: way.rows, cost: inputCost(joined) + way.cost, edges: [] }
      items[0].builder.observed.joins.watch(operator, estimate)
    }
    if (late.length > 0) operator = filtered(operator, late)
    return once.length === 0 ? operator : constantFilter(operator, once)
  }
  const batched = joined?.batched && ways.length + late.length + once.length === 0
  return { rows, cost, startup, ordered, batched, build }
}

function isNeverTrue({ scope, expr }: Condition): boolean {
  const value = constantOf(scope, expr)
  return value === false || value === null
}

/** Whether the condition's subquery runs once, so that it can be tested before the joins. */
function isCheap(c: Condition): boolean {
  const { scope, expr, rels } = c
  if (expr.kind === 'or' || expr.kind === 'and')
    return rels.size === 1 && expr.args.every((arg) => !containsSublink(arg) || isCheap({ ...c, expr: arg }))
  const link = expr.kind === 'not' ? expr.arg : expr
  if (link.kind !== 'sublink') return isLookup(c)
  if (rels.size !== 1 || link.link !== 'any' || link.test !== '=' || link.left!.some(containsSublink)) return false
  return !acts(scope, link) && !isCorrelated(scope, link.query)
}

/** A column compared with a sub-query's one value, or list: it is computed once, and an index may serve. */
function isLookup({ scope, expr, rels }: Condition): boolean {
  if (rels.size === 1 && expr.kind === 'rowcompare')
    return !expr.left.some(containsSublink) && expr.right.every((value) => relsOf(scope, value).size === 0)
  if (rels.size !== 1 || (expr.kind !== 'func' && expr.kind !== 'anyall')) return false
  const sides = expr.kind === 'func' ? expr.args : [expr.left, expr.right]
  if (expr.operator === undefined || sides.length !== 2) return false
  return [0, 1].some((i) => {
    const [value, column] = [sides[i], sides[1 - i]]
    return !containsSublink(column) && relsOf(scope, value).size === 0
  })
}

function constantFilter(input: Operator, conditions: readonly Condition[]): Operator {
  const compiled = conditions.map((c) => compile(c.scope, c.expr))
  if (compiled.some((c) => c.constant !== undefined && c.constant.value !== true)) return new NoRows(input)
  if (compiled.every((c) => c.constant !== undefined)) return input
  return new OneTimeFilter(input, compileAll(conditions))
}
