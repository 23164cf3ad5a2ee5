/**
 * A bound query to an executable plan: common tables, joins, then what happens to the joined rows in SQL's order:
 *
 *   FROM/WHERE → semi-joins → GROUP BY → HAVING → windows → targets → DISTINCT → ORDER BY → LIMIT → locks
 *
 * Not here: INSERT, UPDATE, DELETE (plan-modify.ts).
 */

import { outputsOf } from '../bind/collation.ts'
import { bounded, isBounded, spend } from '../bind/effort.ts'
import { conjuncts, exprKey, forEachChild, someChild } from '../bind/scope.ts'
import type { Rights } from '../catalog/privileges.ts'
import { WithTransitions } from '../execute/constraints/transition-tables.ts'
import type { Estimate, Eval, Operator } from '../execute/execution.ts'
import { type Computation, Limit, LimitWithTies, Project } from '../execute/operators/basic.ts'
import { Unique } from '../execute/operators/distinct.ts'
import { ProjectSet, type SetComputation } from '../execute/operators/project-set.ts'
import { Sort } from '../execute/operators/sort.ts'
import { rowOrder, type SortKey } from '../execute/operators/sort-order.ts'
import { BatchedScan } from '../execute/scan/batched-scan.ts'
import { addTopFilter } from '../execute/scan/runtime-filter.ts'
import type { Expr, Query, SortItem, Target } from '../query.ts'
import type { Type } from '../types/type.ts'
import { planAggregation } from './clauses/aggregate-plan.ts'
import { distinctRows, sortsBeforeDistinct } from './clauses/distinct.ts'
import { partialSort } from './clauses/from-path.ts'
import { planGapFill } from './clauses/gapfill-plan.ts'
import { planLateColumns } from './clauses/late-columns.ts'
import { inputOrder, rowGoal } from './clauses/row-goals.ts'
import { prepareSetQuery } from './clauses/set-operation-plan.ts'
import { planWindows } from './clauses/window-plan.ts'
import { planCommonTables } from './clauses/with-plan.ts'
import { rowsAsked, rowsExpected, valueCount } from './cost/estimate.ts'
import { combinedDistinct } from './cost/multicolumn-estimate.ts'
import { filtered, groupedInto, limited, severalEach } from './cost/plan-estimates.ts'
import { conjunctionSelectivity } from './cost/related-conditions.ts'
import { restartableFrom } from './cost/restartable-from.ts'
import { planDistributed } from './distributed/distribute.ts'
import { equalityType, orderedType } from './expressions/collation.ts'
import { compile, typeOf } from './expressions/compile.ts'
import { foldQuery } from './expressions/constant-folding.ts'
import { exprText } from './expressions/expr-text.ts'
import { acts } from './expressions/volatility.ts'
import { functionRows, iterator } from './joins/from-problem.ts'
import { type Condition, condition } from './joins/rel.ts'
import { planModify } from './modify/plan-modify.ts'
import { planRewritten } from './modify/plan-rewritten.ts'
import { planRowLocks } from './modify/row-locks.ts'
import { isGrouped } from './normalize/clauses.ts'
import { normalize } from './normalize/normalize.ts'
import { startsWith } from './normalize/push-down.ts'
import { type Path, rowCost, sortCost } from './paths/access-path.ts'
import { type PlanBuilder, PlanScope } from './scope.ts'
import { withVirtualValues } from './virtual-columns.ts'

export interface Planned {
  readonly operator: Operator
  /** Register of each visible output column. */
  readonly outputs: readonly number[]
  readonly rows: number
}

export interface QueryEstimate extends Estimate {
  /** ORDER BY needs no sort of all rows. */
  readonly isSorted: boolean
}

/** A query that can be costed before its operators are built. */
export interface PreparedQuery {
  estimate(): QueryEstimate
  build(): Planned
}

/** @param reader whose rights count, where they are not those of the query around */
export function planQuery(builder: PlanBuilder, query: Query, parent: PlanScope | undefined, reader?: Rights): Planned {
  if (!isBounded()) return bounded(builder.context, () => planQuery(builder, query, parent, reader))
  return prepareQuery(builder, query, parent, reader).build()
}

/** @param taken the rows that the consumer is expected to take, if it stops early */
export function prepareQuery(
  builder: PlanBuilder,
  query: Query,
  parent: PlanScope | undefined,
  reader?: Rights,
  taken?: number,
): PreparedQuery {
  spend(500)
  const written = parent === undefined ? withVirtualValues(builder.context.names.catalog, query) : query
  const scope = new PlanScope(builder, written, parent, undefined, reader)
  if (query.rewritten !== undefined) return uncosted(() => planRewritten(scope, written.rewritten!))
  const finish = planCommonTables(normalize(scope))
  const body =
    query.modify !== undefined
      ? uncosted(() => planModify(scope))
      : query.setOperation !== undefined
        ? prepareSetQuery(scope, taken)
        : prepareSelect(scope, taken)
  let estimate: QueryEstimate | undefined
  let isUsed = false
  return {
    estimate: () => {
      // Distribution needs a scope whose subqueries are not merged yet.
      isUsed ||= builder.distributes
      return (estimate ??= body.estimate())
    },
    build: () => {
      if (isUsed) return prepareQuery(builder, query, parent, reader, taken).build()
      isUsed = true
      const planned = body.build()
      foldQuery(scope)
      const finished = finish(planned)
      if (parent !== undefined || !builder.keepsTransitions) return finished
      return { ...finished, operator: new WithTransitions(finished.operator) }
    },
  }
}

function uncosted(build: () => Planned): PreparedQuery {
  return { build, estimate: () => ({ rows: 1000, startup: 0, cost: 1000 * rowCost, isSorted: false }) }
}

/** Returns the rows of FROM and WHERE of a statement that writes. */
export function planFrom(scope: PlanScope): { operator: Operator; rows: number } {
  const path = restartableFrom(scope, [], undefined)
  return { operator: path.build(), rows: path.rows }
}

function prepareSelect(scope: PlanScope, taken: number | undefined): PreparedQuery {
  const wanted = rowGoal(scope, taken)
  const keys = inputOrder(scope, wanted !== undefined)
  const goal = sortsGroups(scope, keys) ? undefined : wanted
  let path: Path | undefined
  return {
    estimate: () => selectEstimate(scope, (path ??= restartableFrom(scope, keys, goal)), keys),
    build: () => {
      const gather = path === undefined && taken === undefined ? planDistributed(scope) : undefined
      if (gather !== undefined) return planSelect(scope, gather, [])
      path ??= restartableFrom(scope, keys, goal)
      return planSelect(scope, { operator: path.build(), rows: path.rows, isGrouped: false }, path.ordered ? keys : [])
    },
  }
}

/** Whether rows in this order serve only the grouping, so that ORDER BY still needs all groups. */
function sortsGroups({ query }: PlanScope, order: readonly SortItem[]): boolean {
  return order.length > 0 && query.groupBy.length > 0 && !startsWith(order, query.orderBy)
}

/** Follows the clauses after WHERE. */
function selectEstimate(scope: PlanScope, from: Path, order: readonly SortItem[]): QueryEstimate {
  const { query } = scope
  const { groupBy, having, distinct, orderBy, windows } = query
  let { rows, startup, cost } = from
  const add = (work: number, blocks: boolean): void => {
    cost += work
    if (blocks) startup = cost
  }
  if (isGrouped(query)) {
    add(rows * rowCost, !from.ordered)
    rows = groupBy.length === 0 ? 1 : Math.min(rows, combinedDistinct(scope, groupBy))
  }
  if (having !== undefined) rows *= conjunctionSelectivity(conjuncts(having).map((e) => condition(scope, e)))
  if (windows.length > 0) add(from.ordered ? rows * rowCost : windows.length * sortCost(rows), !from.ordered)
  // A set's rows count as work only: its function's guess of 1,000 would hide the few keys that policies look up.
  if (query.hasSrf) add(rows * Math.max(...query.targets.map(({ expr }) => functionRows(scope, expr))) * rowCost, false)
  if (distinct !== undefined) {
    add(rows * rowCost, false)
    rows = Math.min(rows, valueCount(scope, distinct.length > 0 ? distinct : outputsOf(query).map(({ expr }) => expr)))
  }
  const isSorted = orderBy.length === 0 || (from.ordered && !sortsGroups(scope, order))
  if (!isSorted) add(sortCost(rows), true)
  return { ...afterLimit(scope, { rows, startup, cost }), isSorted }
}

export function afterLimit(scope: PlanScope, input: Estimate): Estimate {
  const { limit, offset } = scope.query
  const count = limit === undefined ? Number.POSITIVE_INFINITY : (rowsExpected(scope, limit) ?? 100)
  const { rows, startup, cost } = limit || offset ? limited(count, rowsExpected(scope, offset))(input) : input
  return { rows: Math.max(1e-6, rows), startup, cost }
}

/** @param order that of the input's rows */
function planSelect(
  scope: PlanScope,
  from: { readonly operator: Operator; readonly rows: number; readonly isGrouped: boolean },
  order: readonly SortItem[],
): Planned {
  const { query } = scope
  const grouped = isGrouped(query)
  let { operator } = from
  let sorted = order.length > 0
  if (grouped && !from.isGrouped) {
    if (query.hasSrf) operator = planSets(scope, operator, query.groupBy)
    operator = planGapFill(scope, planAggregation(scope, operator, from.rows, sorted))
    sorted &&= !sortsGroups(scope, order)
    if (query.having !== undefined) operator = filtered(operator, [havingCondition(scope)])
  }
  if (query.windows.length > 0) {
    const keys = query.windows.flatMap((w) => [...w.partitionBy, ...w.orderBy.map((o) => o.expr)])
    const windows = planWindows(scope, query.hasSrf ? planSets(scope, operator, keys) : operator, order)
    operator = windows.operator
    sorted = query.distinct === undefined && !query.hasSrf && startsWith(windows.order, query.orderBy)
    if (!sorted && order.length > 0) operator = partialSort(scope, operator, query.orderBy, order.length)
    sorted ||= order.length > 0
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
  if (!sorted && sortsBeforeDistinct(scope)) {
    operator = planSort(scope, operator, keys, undefined)
    sorted = true
  }
  if (query.distinct !== undefined && !setsLast) return finishDistinct(scope, operator, from.rows, sorted)
  if (keys.length > 0 && !sorted) operator = planSort(scope, operator, keys, marked ? undefined : limitOf(scope))
  if (marked) operator = planRowLocks(scope, operator)
  const isLimited = query.limit !== undefined || query.offset !== undefined
  if (isLimited) operator = planLimit(scope, operator, keys)
  const targets = planTargets(scope, late?.(operator) ?? operator, query.targets)
  return { ...targets, rows: isLimited ? Math.min(from.rows, 100) : from.rows }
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

function havingCondition(scope: PlanScope): Condition {
  return { scope, expr: scope.query.having!, rels: new Set(), hasSublink: true, volatile: false }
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

export function limitOf(scope: PlanScope): { count: Eval | undefined; offset: Eval | undefined } | undefined {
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
  const given = query.limit?.kind === 'func' && query.limit.args.length === 1 ? query.limit.args[0] : query.limit
  if (limit instanceof Limit)
    limit.isFixed =
      offset === undefined && hasSteadyLimit(scope) && (given?.kind === 'const' || given?.kind === 'param')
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
