/** Window functions: one operator per window, and a sort unless the rows have its order; results are read by the targets above. */

import { DbError } from '../../../base/index.ts'
import { functionRow } from '../../bind/calls.ts'
import { exprKey, forEachChild } from '../../bind/scope.ts'
import type { Eval, Operator } from '../../execute/execution.ts'
import { type Computation, Project } from '../../execute/operators/basic.ts'
import { Ranking, rankingFunctions } from '../../execute/operators/ranking.ts'
import { WindowOperator } from '../../execute/operators/window.ts'
import type { WindowFunction } from '../../execute/operators/window-calls.ts'
import { constantExpression, type Expression } from '../../execute/vector/term.ts'
import { aggregateCodeOf, windowOf } from '../../functions/registry.ts'
import type { Expr, FrameBound, Query, SortItem, Window, WindowCall } from '../../query.ts'
import { equalityType, minMaxType } from '../expressions/collation.ts'
import { callable, compile, computeBelow, typeOf } from '../expressions/compile.ts'
import { userAggregate } from '../expressions/routine.ts'
import { startsWith } from '../normalize/push-down.ts'
import { computeOnce, planSort, sortKeys } from '../plan-query.ts'
import { requireBuiltinExecute } from '../query-privileges.ts'
import type { PlanScope } from '../scope.ts'

/** Returns the different calls of window functions in the query. */
export function windowCalls(query: Query): WindowCall[] {
  const calls = new Map<string, WindowCall>()
  const visit = (e: Expr): void => {
    if (e.kind === 'window') calls.set(exprKey(e), e)
    else forEachChild(e, visit)
  }
  for (const t of query.targets) visit(t.expr)
  for (const o of query.orderBy) visit(o.expr)
  query.distinct?.forEach(visit)
  return [...calls.values()]
}

export function windowOrder({ partitionBy, orderBy }: Window): SortItem[] {
  return [...partitionBy.map((expr) => ({ expr, descending: false, nullsFirst: false })), ...orderBy]
}

/** Whether the calls only number the rows. An invalid offset is an error, even where no function looks at the frame. */
function isRanking(scope: PlanScope, { frame }: Window, calls: readonly WindowCall[]): boolean {
  const hasOffset = frame.start.offset !== undefined || frame.end.offset !== undefined
  return !hasOffset && calls.every((call) => rankingKind(scope, call) >= 0)
}

export function rankingKind(scope: PlanScope, { aggregate, func }: WindowCall): number {
  return aggregate ? -1 : rankingFunctions.indexOf(functionRow(scope.builder.context, func)!.name)
}

/**
 * Returns the operator, and the order of its rows.
 * @param order that of the input
 */
export function planWindows(
  scope: PlanScope,
  input: Operator,
  order: readonly SortItem[],
): { operator: Operator; order: readonly SortItem[] } {
  const calls = windowCalls(scope.query)
  let planned = { operator: input, order }
  for (const [index, window] of scope.query.windows.entries()) {
    const own = calls.filter((call) => call.window === index)
    const keys = windowOrder(window)
    const isSorted = startsWith(planned.order, keys)
    if (own.length > 0)
      planned = {
        operator: planWindow(scope, planned.operator, window, own, isSorted),
        order: isSorted ? planned.order : keys,
      }
  }
  return planned
}

function planWindow(
  scope: PlanScope,
  input: Operator,
  window: Window,
  calls: readonly WindowCall[],
  isSorted: boolean,
): Operator {
  const computations: Computation[] = []
  const partition = window.partitionBy.map((e) => ({
    register: computeOnce(scope, e, computations),
    type: equalityType(scope, e),
  }))
  const order = sortKeys(scope, window.orderBy, computations)
  let operator = computations.length === 0 ? input : new Project(input, computations)
  if (!isSorted) operator = planSort(scope, operator, windowOrder(window), undefined)
  const offsetUses = new Set<number>()
  const offset = (b: FrameBound): Eval | undefined => {
    if (b.offset === undefined) return undefined
    const c = compile(scope, b.offset)
    for (const u of c.uses) offsetUses.add(u)
    return c.eval
  }
  const inRange = (b: FrameBound): ((...args: any[]) => boolean) | undefined => {
    if (b.inRange === undefined) return undefined
    const key = window.orderBy[0].expr.type
    return callable(scope, b.inRange, [key, key, b.offset!.type, 16, 16], 16)
  }
  const below: Computation[] = []
  const functions = calls.map((c) => planFunction(scope, c, below))
  if (below.length > 0) operator = new Project(operator, below)
  calls.forEach((c, i) => {
    scope.substitute(c, functions[i].output)
  })
  if (isRanking(scope, window, calls)) {
    const ranks = calls.map((call, i) => ({ kind: rankingKind(scope, call), output: functions[i].output }))
    return new Ranking(operator, partition, order, ranks, scope.builder.isOrderVisible)
  }
  return new WindowOperator(operator, {
    partition,
    order,
    frame: window.frame,
    startOffset: offset(window.frame.start),
    endOffset: offset(window.frame.end),
    startInRange: inRange(window.frame.start),
    endInRange: inRange(window.frame.end),
    functions,
    offsetUses,
    isOrderVisible: scope.builder.isOrderVisible,
    typeOfRegister: (r) => scope.builder.typeOfRegister(r),
  })
}

function planFunction(scope: PlanScope, call: WindowCall, below: Computation[]): WindowFunction {
  const { context } = scope.builder
  const row = functionRow(context, call.func)!
  const user = context.names.catalog.function(call.func)
  if (user === undefined) requireBuiltinExecute(context.names.rights, row)
  const window = call.aggregate ? undefined : windowOf(row)
  const aggregate = call.aggregate
    ? user === undefined
      ? aggregateCodeOf(row, context.types)
      : userAggregate(scope, user, call)
    : undefined
  if (window === undefined && aggregate === undefined)
    throw new DbError('feature_not_supported', `window function ${row.name} is not supported`)
  const filter = call.filter === undefined ? undefined : computeBelow(scope, call.filter, below)
  return {
    window,
    aggregate,
    site: {
      argTypes: call.args.map((a) => a.type),
      resultType: call.type,
      typmod: call.typmod,
      orderedType: minMaxType(scope, call),
    },
    args: call.args.map((a) => filtered(computeBelow(scope, a, below, filter?.eval), filter)),
    filter,
    output: scope.builder.allocate(typeOf(scope, call.type)),
  }
}

/** An argument is not computed for rows that fail the filter. */
function filtered(arg: Expression, filter: Expression | undefined): Expression {
  if (filter === undefined) return arg
  const value: Eval = (x) => (filter.eval(x) === true ? arg.eval(x) : null)
  const uses = new Set([...arg.uses, ...filter.uses])
  if (arg.term === undefined || filter.term === undefined) return { eval: value, uses }
  const branches = { tests: [filter.term], results: [arg.term], otherwise: constantExpression(null).term! }
  return { eval: value, uses, term: { eval: value, shape: { kind: 'case', operand: undefined, ...branches } } }
}
