/**
 * A bound query to an executable plan: common tables, joins, then what happens to the joined rows in SQL's order:
 *
 *   FROM/WHERE → semi-joins → GROUP BY → HAVING → windows → targets → DISTINCT → ORDER BY → LIMIT → locks
 *
 * Not here: INSERT, UPDATE, DELETE (plan-modify.ts).
 */

import { bounded, isBounded, spend } from '../bind/effort.ts'
import { conjuncts, exprKey, forEachChild, sameExpr, someChild } from '../bind/scope.ts'
import type { Rights } from '../catalog/privileges.ts'
import { WithTransitions } from '../execute/constraints/transition-tables.ts'
import type { Eval, Operator } from '../execute/execution.ts'
import { type Computation, Limit, LimitWithTies, Project, limitOf as rowsOf } from '../execute/operators/basic.ts'
import { Unique } from '../execute/operators/distinct.ts'
import { ProjectSet, type SetComputation } from '../execute/operators/project-set.ts'
import { Sort } from '../execute/operators/sort.ts'
import { rowOrder, type SortKey } from '../execute/operators/sort-order.ts'
import { BatchedScan } from '../execute/scan/batched-scan.ts'
import { addTopFilter } from '../execute/scan/runtime-filter.ts'
import { familiesOf } from '../functions/registry.ts'
import type { Expr, Query, SortItem, Target } from '../query.ts'
import type { Type } from '../types/type.ts'
import { planAggregation } from './clauses/aggregate-plan.ts'
import { distinctRows, ordersDuplicatesTogether, sortsBeforeDistinct } from './clauses/distinct.ts'
import { planGapFill } from './clauses/gapfill-plan.ts'
import { planLateColumns } from './clauses/late-columns.ts'
import { pagedWindowOrder, withLimitedBranches } from './clauses/limit-pushdown.ts'
import { extremeQuery } from './clauses/min-max.ts'
import { planSetOperation } from './clauses/set-operation-plan.ts'
import { planWindows } from './clauses/window-plan.ts'
import { planCommonTables } from './clauses/with-plan.ts'
import { distinctCount, rowsAsked, rowsExpected, valueCount } from './cost/estimate.ts'
import { filtered, groupedInto, limited, severalEach } from './cost/plan-estimates.ts'
import { planDistributed } from './distributed/distribute.ts'
import { equalityType, orderedType } from './expressions/collation.ts'
import { compile, typeOf } from './expressions/compile.ts'
import { foldQuery } from './expressions/constant-folding.ts'
import { exprText } from './expressions/expr-text.ts'
import { acts } from './expressions/volatility.ts'
import type { NearestFirst } from './index-planner.ts'
import { addFrom, addWhere, emptyProblem, functionRows, iterator } from './joins/from-problem.ts'
import { problemPath } from './joins/problem-path.ts'
import type { Condition } from './joins/rel.ts'
import { planModify } from './modify/plan-modify.ts'
import { planRewritten } from './modify/plan-rewritten.ts'
import { planRowLocks } from './modify/row-locks.ts'
import { type Path, sortCost } from './paths/access-path.ts'
import { type PlanBuilder, PlanScope } from './scope.ts'
import { withVirtualValues } from './virtual-columns.ts'

export interface Planned {
  readonly operator: Operator
  /** Register of each visible output column. */
  readonly outputs: readonly number[]
  readonly rows: number
}

/** @param reader whose rights count, where they are not those of the query around */
export function planQuery(builder: PlanBuilder, query: Query, parent: PlanScope | undefined, reader?: Rights): Planned {
  if (!isBounded()) return bounded(builder.context, () => planQuery(builder, query, parent, reader))
  spend(500)
  if (parent === undefined) query = withVirtualValues(builder.context.names.catalog, query)
  const written = new PlanScope(builder, query, parent, undefined, reader)
  const limited = builder.fragmentInputs === undefined ? withLimitedBranches(written) : undefined
  const scope = limited === undefined ? written : new PlanScope(builder, limited, parent, undefined, reader)
  if (query.rewritten !== undefined) return planRewritten(scope, query.rewritten)
  const finish = planCommonTables(scope)
  const planned =
    query.modify !== undefined
      ? planModify(scope)
      : query.setOperation !== undefined
        ? planSetQuery(scope)
        : planSelect(scope)
  foldQuery(scope)
  const finished = finish(planned)
  if (parent !== undefined || !builder.keepsTransitions) return finished
  return { ...finished, operator: new WithTransitions(finished.operator) }
}

/** Rows of FROM and WHERE; in the order of the `keys`, where an index gives that for less than a sort. */
export function planFrom(
  scope: PlanScope,
  keys: readonly SortItem[] = [],
): { operator: Operator; rows: number; ordered: boolean } {
  const { query, builder } = scope
  const problem = emptyProblem([])
  for (const node of query.from) addFrom(problem, scope, node, false, nearestFirst(scope, keys))
  // Those before have come with the table that is changed.
  for (const c of conjuncts(query.where).slice(query.modify?.barriers?.at(-1))) addWhere(problem, scope, c)
  const any = problemPath(problem, [], new Set())
  const { rows } = any
  const grouped = query.groupBy.length > 0 || query.distinct !== undefined
  const groupKeys =
    query.groupBy.length > 0 ? query.groupBy : query.distinct?.length ? query.distinct : keys.map((k) => k.expr)
  const sorted = grouped ? Math.min(rows, valueCount(scope, groupKeys)) : rows
  const wanted = ((limitGuess(scope) ?? sorted) * rows) / sorted
  // What is behind the limit is not read. But conditions may let fewer rows pass than expected: the whole must not be ruinous.
  const costOfFirst = ({ startup, cost }: Path, read: number): number =>
    startup + (cost - startup) * Math.min(1, Math.max(0.01, read / rows))
  // A join often has far more rows than expected, as when both tables are filtered by one tenant, and then stops early.
  // A live query that stops early also depends on fewer rows.
  const bias = query.limit !== undefined && (problem.items.length > 1 || builder.context.reads !== undefined) ? 2 : 1
  const inOrder = (by: readonly SortItem[], read: number): Path | undefined => {
    const path = problemPath(problem, [], new Set(), { scope, keys: by })
    return path.ordered && costOfFirst(path, read) <= builder.penalty('sort') + bias * any.cost + sortCost(sorted)
      ? path
      : undefined
  }
  const streams = !grouped && !query.hasAggregates && query.windows.length === 0 && query.orderBy.length === 0
  if (streams && query.limit !== undefined && problem.items.length > 1) {
    // A hash join reads one input whole before its first row.
    const lookups = problemPath(problem, [], new Set(), { scope, keys: [] })
    if (costOfFirst(lookups, wanted) < costOfFirst(any, wanted))
      return { operator: lookups.build(), rows, ordered: false }
  }
  // All rows of a join come sooner by hashing.
  if (keys.length > 0 && (query.limit !== undefined || (problem.items.length <= 1 && query.from[0]?.kind !== 'join'))) {
    const whole = inOrder(keys, wanted)
    if (whole !== undefined) return { operator: whole.build(), rows, ordered: true }
    const stops = keys.length > 1 && !grouped && query.marks.length === 0 && hasSteadyLimit(scope)
    const partly = stops ? inOrder([keys[0]], wanted + rows / distinctCount(scope, keys[0].expr)) : undefined
    if (partly !== undefined) return { operator: candidates(scope, partly.build(), [keys[0]]), rows, ordered: false }
  }
  return { operator: any.build(), rows, ordered: false }
}

/** Of rows in the order of the first keys: those that may be within the limit, once they are sorted by the others as well. */
function candidates(scope: PlanScope, input: Operator, keys: readonly SortItem[]): Operator {
  const { count, offset } = limitOf(scope)!
  const both: Eval = (x) => (rowsOf(offset, x, 'OFFSET') ?? 0) + (rowsOf(count, x, 'LIMIT') ?? Number.POSITIVE_INFINITY)
  const limit = withTies(scope, input, keys, both, undefined)
  limit.estimate = limited(limitGuess(scope), undefined)
  return limit
}

function planSelect(scope: PlanScope): Planned {
  const extreme = scope.builder.partialQueries.has(scope.query) ? undefined : extremeQuery(scope)
  if (extreme !== undefined)
    return planSelect(new PlanScope(scope.builder, extreme, scope.parent, undefined, scope.reader))
  const { query } = scope
  const grouped = query.groupBy.length > 0 || query.groupingSets !== undefined || query.hasAggregates
  const reorders =
    (grouped && !isPageOfGroups(query)) ||
    query.windows.length > 0 ||
    (query.distinct !== undefined && !(query.limit !== undefined && ordersDuplicatesTogether(query))) ||
    query.hasSrf
  const windowOrder = query.windows.length > 0 ? pagedWindowOrder(scope) : undefined
  const gather = planDistributed(scope)
  const from =
    gather === undefined
      ? planFrom(scope, windowOrder ?? (reorders ? [] : query.orderBy))
      : { ...gather, ordered: false }
  let { operator, ordered: sorted } = from
  if (grouped && !gather?.isGrouped) {
    if (query.hasSrf) operator = planSets(scope, operator, query.groupBy)
    operator = planGapFill(scope, planAggregation(scope, operator, from.rows, sorted))
    if (query.having !== undefined) operator = filtered(operator, [havingCondition(scope)])
  }
  if (query.windows.length > 0) {
    if (sorted) operator = candidates(scope, operator, windowOrder!)
    sorted = false
    const keys = query.windows.flatMap((w) => [...w.partitionBy, ...w.orderBy.map((o) => o.expr)])
    operator = planWindows(scope, query.hasSrf ? planSets(scope, operator, keys) : operator)
  }
  const marked = query.marks.length > 0
  const keys = query.orderBy
  const sortedBy = [...keys.map((o) => o.expr), ...(query.distinct ?? [])]
  const outputs = query.targets.map((t) => t.expr)
  // As in PostgreSQL, DISTINCT ON with ORDER BY chooses among the rows before their sets, unless it goes by those.
  const setsLast = query.hasSrf && keys.length > 0 && Boolean(query.distinct?.length) && !contains(scope, sortedBy)
  if (setsLast) {
    operator = distinctOn(scope, operator)
    sorted = true
  }
  if (query.hasSrf) operator = planSets(scope, operator, [...outputs, ...sortedBy])
  const late =
    grouped || query.windows.length > 0 || query.hasSrf ? undefined : lateColumns(scope, operator, from.rows, sorted)
  if (late !== undefined && query.distinct !== undefined) {
    operator = distinctOn(scope, operator)
    if (query.limit !== undefined || query.offset !== undefined) operator = planLimit(scope, operator, keys)
    return { ...planTargets(scope, late(operator), query.targets), rows: from.rows }
  }
  if (sortsBeforeDistinct(scope)) {
    operator = planSort(scope, operator, keys, undefined)
    sorted = true
  }
  if (query.distinct !== undefined && !setsLast) return finishDistinct(scope, operator, from.rows, sorted)
  let limited = false
  if (keys.length > 0 && !sorted) {
    const done = planSort(scope, operator, keys, marked ? undefined : limitOf(scope))
    operator = done
  }
  if (marked) operator = planRowLocks(scope, operator)
  if (query.limit !== undefined || query.offset !== undefined) {
    operator = planLimit(scope, operator, keys)
    limited = true
  }
  const targets = planTargets(scope, late?.(operator) ?? operator, query.targets)
  return { ...targets, rows: limited ? Math.min(from.rows, 100) : from.rows }
}

function lateColumns(
  scope: PlanScope,
  input: Operator,
  rows: number,
  sorted: boolean,
): ReturnType<typeof planLateColumns> {
  const { distinct, limit, offset, orderBy, targets } = scope.query
  const limited = limit === undefined ? rows : (rowsExpected(scope, limit) ?? 100)
  if (distinct !== undefined) {
    // The targets of DISTINCT ON are computed for all rows, so they must not be able to fail.
    if (
      distinct.length === 0 ||
      targets.some(({ expr, junk }) => !junk && expr.kind !== 'var' && expr.kind !== 'const')
    )
      return undefined
    return sorted ? undefined : planLateColumns(scope, input, rows, Math.min(limited, valueCount(scope, distinct)))
  }
  if (limit === undefined) return undefined
  const read = Math.min(rows, limited + (rowsExpected(scope, offset) ?? 0))
  // A top-N sort of batches by a column decodes only the rows that beat those that it has.
  const isFiltered = orderBy[0]?.expr.kind === 'var' && input.hasBatches
  const sorts = orderBy.length > 0 && !sorted
  // A scan without a filter skips the rows of OFFSET.
  if (!sorts && input instanceof BatchedScan && input.options.filter === undefined) return undefined
  return planLateColumns(scope, input, sorts && !isFiltered ? rows : read, limited)
}

/** Whether some groups are asked for, in the order of their keys: rows that come in it are grouped as far as they are needed. */
function isPageOfGroups({ groupBy, groupingSets, orderBy, limit }: Query): boolean {
  if (limit === undefined || groupingSets !== undefined || orderBy.length !== groupBy.length) return false
  return groupBy.every((key) => key.kind === 'var' && orderBy.some((o) => sameExpr(o.expr, key)))
}

function havingCondition(scope: PlanScope): Condition {
  return { scope, expr: scope.query.having!, rels: new Set(), hasSublink: true, volatile: false }
}

/** ORDER BY a distance, the nearest first, of the only relation. */
function nearestFirst(scope: PlanScope, keys: readonly SortItem[]): NearestFirst | undefined {
  const { query } = scope
  // Whatever tests rows afterwards may need more of them than the index was asked for.
  if (
    keys.length !== 1 ||
    query.from.length !== 1 ||
    query.limit === undefined ||
    query.withTies ||
    query.distinct !== undefined ||
    query.windows.length > 0 ||
    query.marks.length > 0
  )
    return undefined
  const [{ expr: distance, descending, nullsFirst }] = keys
  if (descending || nullsFirst || distance.kind !== 'func') return undefined
  if (!familiesOf(distance.operator ?? 0).some((f) => f.purpose === 'o')) return undefined
  return { scope, distance, count: query.limit, offset: query.offset, expected: limitGuess(scope)! }
}

/** How many rows LIMIT and OFFSET read. An unknown limit is taken for a page. */
function limitGuess(scope: PlanScope): number | undefined {
  const { limit, offset } = scope.query
  return limit === undefined ? undefined : (rowsExpected(scope, limit) ?? 100) + (rowsExpected(scope, offset) ?? 0)
}

// ---- targets

/** Computes expressions that are not in registers yet. */
export function planTargets(
  scope: PlanScope,
  input: Operator,
  targets: readonly Target[],
): { operator: Operator; outputs: number[] } {
  const computations: Computation[] = []
  const outputs: number[] = []
  for (const t of targets) {
    if (t.junk) continue
    outputs.push(registerOf(scope, t.expr, computations))
  }
  return { operator: computations.length === 0 ? input : new Project(input, computations), outputs }
}

/** The register that holds the expression: its own, or one computed. */
export function registerOf(scope: PlanScope, expr: Expr, computations: Computation[]): number {
  const compiled = compile(scope, expr)
  if (compiled.register !== undefined) return compiled.register
  const register = scope.builder.allocate()
  scope.builder.noteType(register, typeOf(scope, expr.type))
  computations.push({
    eval: compiled.eval,
    register,
    uses: compiled.uses,
    suspends: compiled.suspends,
    term: compiled.term,
  })
  return register
}

/** Computes the expression below what follows, and lets equal ones above read it. */
export function computeOnce(scope: PlanScope, expr: Expr, computations: Computation[]): number {
  const register = registerOf(scope, expr, computations)
  if (expr.kind !== 'var' && expr.kind !== 'const') scope.substitute(expr, register)
  return register
}

/** Set-returning calls in expressions: each call becomes a register, filled row by row; nested ones from the inside out. */
export function planSets(scope: PlanScope, input: Operator, exprs: readonly Expr[]): Operator {
  let operator = input
  for (let level = 0; level < 10; level++) {
    const found: Expr[] = []
    const seen = new Set<string>()
    const visit = (e: Expr): void => {
      if (scope.substitutions.has(exprKey(e))) return
      if (e.kind === 'srf' && !contains(scope, e.args)) {
        const key = exprKey(e)
        if (!seen.has(key)) found.push(e)
        seen.add(key)
        return
      }
      forEachChild(e, visit)
    }
    exprs.forEach(visit)
    if (found.length === 0) return operator
    const sets = found.map((e): SetComputation => {
      const { iterate, uses } = iterator(scope, e, undefined)
      return { iterate, uses, register: scope.builder.allocate(typeOf(scope, e.type)) }
    })
    found.forEach((e, i) => {
      scope.substitute(e, sets[i].register)
    })
    operator = new ProjectSet(operator, sets, scope.builder.isOrderVisible)
    operator.estimate = severalEach(Math.max(...found.map((e) => functionRows(scope, e))))
  }
  return operator
}

function contains(scope: PlanScope, args: readonly Expr[]): boolean {
  const hasSet = (e: Expr): boolean =>
    !scope.substitutions.has(exprKey(e)) && (e.kind === 'srf' || someChild(e, hasSet))
  return args.some(hasSet)
}

// ---- order and limit

export function sortKeys(scope: PlanScope, items: readonly SortItem[], computations: Computation[]): SortKey[] {
  return items.map((o) => ({
    register: computeOnce(scope, o.expr, computations),
    type: orderedType(scope, o.expr),
    descending: o.descending,
    nullsFirst: o.nullsFirst,
    text: `${exprText(scope, o.expr)}${o.descending ? ' DESC' : ''}`,
  }))
}

export function planSort(
  scope: PlanScope,
  input: Operator,
  items: readonly SortItem[],
  limit: { count: Eval | undefined; offset: Eval | undefined } | undefined,
): Operator {
  const computations: Computation[] = []
  const constant = (o: SortItem) => o.expr.kind === 'const'
  const keys = sortKeys(
    scope,
    items.filter((o) => !constant(o)),
    computations,
  )
  // Volatile targets are computed once, before the sort, so that what is shown is what was sorted.
  const operator = computations.length === 0 ? input : new Project(input, computations)
  if (keys.length === 0) return operator
  const sort = new Sort(operator, keys, registerTypes(scope), limit?.count, limit?.offset)
  addTopFilter(sort)
  return sort
}

/** Types of registers that hold columns, for spilling rows. */
export function registerTypes(scope: PlanScope): (register: number) => Type | undefined {
  return (register) => scope.builder.typeOfRegister(register)
}

/** Whether what is below the limit may compute it as well, and comes to the same. */
function hasSteadyLimit(scope: PlanScope): boolean {
  const { limit, offset, withTies } = scope.query
  return limit !== undefined && !withTies && ![limit, offset].some((e) => e !== undefined && acts(scope, e))
}

function limitOf(scope: PlanScope): { count: Eval | undefined; offset: Eval | undefined } | undefined {
  const { query } = scope
  if (!hasSteadyLimit(scope)) return undefined
  return {
    count: compile(scope, query.limit!).eval,
    offset: query.offset === undefined ? undefined : compile(scope, query.offset).eval,
  }
}

export function planLimit(scope: PlanScope, input: Operator, order: readonly SortItem[]): Operator {
  const { query } = scope
  const count = query.limit === undefined ? undefined : compile(scope, query.limit).eval
  const offset = query.offset === undefined ? undefined : compile(scope, query.offset).eval
  const most = query.limit === undefined ? Number.POSITIVE_INFINITY : rowsAsked(query.limit)
  const limit = query.withTies && count ? withTies(scope, input, order, count, offset) : new Limit(input, count, offset)
  limit.estimate = limited(most, rowsAsked(query.offset))
  return limit
}

function withTies(
  scope: PlanScope,
  input: Operator,
  order: readonly SortItem[],
  count: Eval,
  offset: Eval | undefined,
): Operator {
  const computations: Computation[] = []
  const keys = sortKeys(scope, order, computations)
  const compare = rowOrder(keys, [...keys.keys()])
  const below = computations.length === 0 ? input : new Project(input, computations)
  return new LimitWithTies(
    below,
    count,
    offset,
    keys.map((k) => k.register),
    (a, b) => compare(a, b) === 0,
  )
}

// ---- DISTINCT

/** @param sorted the rows come in the order of ORDER BY, with duplicates next to each other */
function finishDistinct(scope: PlanScope, input: Operator, rows: number, sorted: boolean): Planned {
  const { query } = scope
  const computations: Computation[] = []
  const on = query.distinct!
  const visible = query.targets.filter((t) => !t.junk)
  // Two calls of a volatile function are two values, unless the rows are sorted by it.
  const keys = new Set([...on, ...query.orderBy.map((o) => o.expr)].map(exprKey))
  // The sort of DISTINCT ON need not carry constants, which stand for the columns that nobody reads.
  const constants: Computation[] = []
  const outputs = visible.map(({ expr }) => {
    if (on.length > 0 && !sorted && expr.kind === 'const') return registerOf(scope, expr, constants)
    return (keys.has(exprKey(expr)) ? computeOnce : registerOf)(scope, expr, computations)
  })
  const projected = computations.length === 0 ? input : new Project(input, computations)
  if (sorted) {
    const unique = uniqueBy(scope, projected, on.length > 0 ? on : visible.map((t) => t.expr))
    const isLimited = query.limit !== undefined || query.offset !== undefined
    return { operator: isLimited ? planLimit(scope, unique, query.orderBy) : unique, outputs, rows }
  }
  if (on.length === 0) {
    let operator = distinctRows(
      scope.builder,
      projected,
      outputs.map((register, i) => {
        const { expr } = visible[i]
        return { register, type: equalityType(scope, expr), text: exprText(scope, expr) }
      }),
    )
    operator.estimate = groupedInto(() => [
      valueCount(
        scope,
        visible.map((t) => t.expr),
      ),
    ])
    if (query.orderBy.length > 0) operator = planSort(scope, operator, query.orderBy, limitOf(scope))
    if (query.limit !== undefined || query.offset !== undefined) operator = planLimit(scope, operator, query.orderBy)
    return { operator, outputs, rows }
  }
  let operator = distinctOn(scope, projected)
  if (query.limit !== undefined || query.offset !== undefined) operator = planLimit(scope, operator, query.orderBy)
  return { operator: constants.length === 0 ? operator : new Project(operator, constants), outputs, rows }
}

/** Sorted by its expressions first, the first row of each run stays. */
function distinctOn(scope: PlanScope, input: Operator): Operator {
  const { query } = scope
  const on = query.distinct!
  const missing = on.filter((e) => !query.orderBy.some((o) => exprKey(o.expr) === exprKey(e)))
  const order = [...query.orderBy, ...missing.map((expr): SortItem => ({ expr, descending: false, nullsFirst: false }))]
  const leading = query.orderBy.filter((o) => on.some((e) => exprKey(e) === exprKey(o.expr)))
  const rest = order.filter((o) => !leading.includes(o))
  return uniqueBy(scope, planSort(scope, input, [...leading, ...rest], undefined), on)
}

function uniqueBy(scope: PlanScope, sorted: Operator, keys: readonly Expr[]): Operator {
  const computations: Computation[] = []
  const columns = keys
    .filter((e) => e.kind !== 'const')
    .map((e) => ({ register: computeOnce(scope, e, computations), type: equalityType(scope, e) }))
  const operator = new Unique(
    computations.length === 0 ? sorted : new Project(sorted, computations),
    columns,
    scope.builder.isOrderVisible,
  )
  operator.estimate = groupedInto(() => [valueCount(scope, keys)])
  return operator
}

// ---- set operations

function planSetQuery(scope: PlanScope): Planned {
  const { query } = scope
  const { operator: combined, rows } = planSetOperation(scope)
  let operator = combined
  if (query.orderBy.length > 0) operator = planSort(scope, operator, query.orderBy, limitOf(scope))
  if (query.limit !== undefined || query.offset !== undefined) operator = planLimit(scope, operator, query.orderBy)
  return { ...planTargets(scope, operator, query.targets), rows }
}
