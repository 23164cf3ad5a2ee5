/**
 * GROUP BY: group keys and aggregates get registers, and the query's later expressions read those instead.
 */

import { DbError } from '../../../base/index.ts'
import { functionRow } from '../../bind/calls.ts'
import { walkExpr } from '../../bind/expression-walk.ts'
import { exprKey, raise } from '../../bind/scope.ts'
import { Aggregation } from '../../execute/aggregate/aggregation.ts'
import type { AggregateCall, GroupingSet, GroupKey } from '../../execute/aggregate/calls.ts'
import type { Operator } from '../../execute/execution.ts'
import { type Computation, Project } from '../../execute/operators/basic.ts'
import { Sort } from '../../execute/operators/sort.ts'
import { SeqScan } from '../../execute/scan/seq-scan.ts'
import { type Expression, registerExpression } from '../../execute/vector/term.ts'
import { aggregateKey } from '../../functions/aggregate/aggregates.ts'
import { aggregateCodeOf, aggregateRow } from '../../functions/registry.ts'
import type { Aggregate, Expr, Grouping, Query, SortItem } from '../../query.ts'
import { int4Oid, textOid } from '../../types/oids.ts'
import { plainContext } from '../../types/type.ts'
import { distinctCount } from '../cost/estimate.ts'
import { combinedDistinct } from '../cost/multicolumn-estimate.ts'
import { groupedInto } from '../cost/plan-estimates.ts'
import { equalityType, minMaxType, orderedType } from '../expressions/collation.ts'
import { type Compiled, compile, computeBelow, typeOf } from '../expressions/compile.ts'
import { exprText } from '../expressions/expr-text.ts'
import { userAggregate } from '../expressions/routine.ts'
import { registerTypes, sortKeys } from '../plan-query.ts'
import { requireBuiltinExecute } from '../query-privileges.ts'
import { RemoteWork } from '../remote-program.ts'
import type { PlanScope } from '../scope.ts'
import { sortsGroups } from './distinct.ts'
import { groupingKey } from './gapfill-plan.ts'

/** @param inOrder rows come sorted by the keys, and so shall the groups */
export function planAggregation(scope: PlanScope, rowsIn: Operator, rows: number, inOrder: boolean): Operator {
  const { query } = scope
  const found = aggregateParts(query)
  // Grouping sets have each their own order: they are hashed.
  const order = query.groupingSets === undefined && !inOrder ? presorted(scope, found.aggregates, rows) : undefined
  const sorting =
    order !== undefined ||
    (query.groupBy.length > 0 &&
      query.groupingSets === undefined &&
      (sortsGroups(scope.builder) || keepsTooMuch(scope, found.aggregates, rows)))
  const sorted = sorting && !inOrder ? sortedByKeys(scope, rowsIn, order ?? []) : rowsIn
  const waiting: Computation[] = []
  const keys = query.groupBy.map((e): GroupKey => {
    const c = computeBelow(scope, groupingKey(e), waiting)
    return {
      input: c,
      output: scope.builder.allocate(typeOf(scope, e.type)),
      type: equalityType(scope, e),
      text: exprText(scope, e),
    }
  })
  const calls = found.aggregates.map((a) => ({ ...stagedCall(scope, a, waiting), presorted: order !== undefined }))
  const input = waiting.length === 0 ? sorted : new Project(sorted, waiting)
  const groupings = found.groupings
  const groupingRegisters = groupings.map(() => scope.builder.allocate())
  const sets: GroupingSet[] = (query.groupingSets ?? [query.groupBy.map((_, i) => i)]).map((chosen) => ({
    keys: chosen,
    grouping: groupings.map((g) =>
      g.groups.reduce((bits, position) => bits * 2 + (chosen.includes(position) ? 0 : 1), 0),
    ),
  }))
  const groupedKeys = new Set(query.groupBy.map(exprKey))
  // Columns that follow from the grouped primary key are taken from a group's first row.
  const carried: number[] = []
  for (const v of found.vars) {
    if (groupedKeys.has(exprKey(v))) continue
    for (const register of compile(scope, v).uses) if (!carried.includes(register)) carried.push(register)
  }
  const simple = !inOrder && sets.length === 1 && sets[0].keys.length === keys.length && carried.length === 0
  const combinable = calls.every(({ code }) => code.partial !== undefined)
  // As many groups as rows: gathering them would save nothing.
  const few = keys.length === 0 || groupCount(scope) < rows / 4
  const gathering = simple && combinable && few && input instanceof SeqScan ? input : undefined
  const remote = gathering?.options.remote
  const gathers =
    remote instanceof RemoteWork &&
    remote.gather(scope, { keys: query.groupBy.map(groupingKey), calls: found.aggregates })
  scope.substitutions = new Map()
  query.groupBy.forEach((e, i) => {
    scope.substitute(e, keys[i].output)
  })
  const grouped = calls.map((call, i) => withDirectArguments(scope, found.aggregates[i], call))
  found.aggregates.forEach((a, i) => {
    scope.substitute(a, calls[i].output)
  })
  groupings.forEach((g, i) => {
    scope.substitute(g, groupingRegisters[i])
  })
  const operator = new Aggregation(input, {
    keys,
    calls: grouped,
    sets,
    groupingRegisters,
    setKey: query.groupingSets === undefined ? undefined : setKey(scope),
    carried,
    sorted: sorting || inOrder,
    gathering: gathers ? gathering : undefined,
    typeOfRegister: (r) => scope.builder.typeOfRegister(r),
    hasEffects: scope.builder.isOrderVisible,
  })
  operator.estimate = groupedInto(() => sets.map((set) => groupCount(scope, set.keys)))
  return operator
}

/** In a distributed query, fragments return states as text and the gateway merges them. */
function stagedCall(scope: PlanScope, a: Aggregate, waiting: Computation[]): AggregateCall {
  const state = scope.partialStates?.get(exprKey(a))
  const { builder } = scope
  if (state === undefined && !builder.partialQueries.has(scope.written)) return planCall(scope, a, waiting)
  const plain = plainContext(builder.context.types)
  const call = planCall(scope, a, state === undefined ? waiting : [])
  const { code } = call
  if (state === undefined) {
    const finish = (s: unknown): string => JSON.stringify([code.partial!.save(s, plain)])
    return { ...call, code: { ...code, finish }, isPartial: true, output: builder.allocate(typeOf(scope, textOid)) }
  }
  const step = (s: unknown, text: string): unknown => code.partial!.merge(s, JSON.parse(text)[0], plain)
  return {
    ...call,
    code: { ...code, step },
    signature: undefined,
    args: [registerExpression(state)],
    filter: undefined,
    uses: new Set([state]),
  }
}

/** Direct arguments read the keys as the group has them: NULL where its set leaves them out. */
function withDirectArguments(scope: PlanScope, a: Aggregate, call: AggregateCall): AggregateCall {
  if (a.direct === undefined) return call
  const args = a.args.map((e, i) => {
    const c = compile(scope, e)
    return c.suspends ? call.args[i] : c
  })
  return { ...call, args }
}

/** About what a value takes that an aggregate keeps. Bytes. */
const keptBytes = 100

/**
 * The order in which all aggregates with DISTINCT or ORDER BY want the rows, when they would keep more than their
 * memory: the rows are sorted for them then, which spills. Undefined when they keep little, or want several orders.
 */
function presorted(scope: PlanScope, aggregates: readonly Aggregate[], rows: number): SortItem[] | undefined {
  let order: SortItem[] | undefined
  const { workMemory = Infinity, hashMemory = Infinity } = scope.builder.context.planning ?? {}
  /** The share of their memory that they would take. */
  let share = 0
  for (const a of aggregates) {
    if (a.direct !== undefined) return undefined
    if (!a.distinct && a.orderBy.length === 0) continue
    const rest = a.distinct ? a.args.filter((e) => !a.orderBy.some((o) => exprKey(o.expr) === exprKey(e))) : []
    const own = [...a.orderBy, ...rest.map((expr) => ({ expr, descending: false, nullsFirst: false }))]
    if (order !== undefined && itemsKey(order) !== itemsKey(own)) return undefined
    order = own
    const values = a.distinct ? a.args.reduce((n, e) => n * distinctCount(scope, e), groupCount(scope)) : rows
    share += (Math.min(rows, values) * keptBytes) / (a.orderBy.length === 0 ? hashMemory : workMemory)
  }
  return share > 1 ? order : undefined
}

/** Whether the rows that aggregates keep for their order might not fit in memory, unless one group is complete before the next. */
function keepsTooMuch(scope: PlanScope, aggregates: readonly Aggregate[], rows: number): boolean {
  const keeping = aggregates.filter(({ orderBy }) => orderBy.length > 0).length
  return keeping * rows * keptBytes > (scope.builder.context.nodeMemory ?? Infinity)
}

function itemsKey(items: readonly SortItem[]): string {
  return items.map((o) => `${o.descending} ${o.nullsFirst} ${exprKey(o.expr)}`).join()
}

/** The keys in registers, where the aggregation finds them, and the rows in their order, then in that of its calls. */
function sortedByKeys(scope: PlanScope, input: Operator, order: readonly SortItem[]): Operator {
  const computations: Computation[] = []
  const groups = scope.query.groupBy.map((expr) => ({ expr, descending: false, nullsFirst: false }))
  const items = [...groups, ...order]
  const keys = sortKeys(scope, items, computations)
  const below = computations.length === 0 ? input : new Project(input, computations)
  return new Sort(below, keys, registerTypes(scope))
}

function setKey(scope: PlanScope): GroupKey {
  const type = typeOf(scope, int4Oid)
  const output = scope.builder.allocate(type)
  return { input: registerExpression(output), output, type, text: '' }
}

/** About how many groups there are, by all keys or those with the numbers given. */
function groupCount(scope: PlanScope, chosen?: readonly number[]): number {
  const { groupBy } = scope.query
  return combinedDistinct(scope, chosen === undefined ? groupBy : chosen.map((i) => groupBy[i]))
}

export interface Found {
  readonly aggregates: Aggregate[]
  readonly groupings: Grouping[]
  readonly vars: Expr[]
}

/** Aggregates and GROUPING calls of this level, wherever they stand, and columns outside of aggregates. */
export function aggregateParts(query: Query): Found {
  const aggregates = new Map<string, Aggregate>()
  const groupings = new Map<string, Grouping>()
  const vars: Expr[] = []
  const keys = new Set(query.groupBy.map(exprKey))
  const visit = (e: Expr, depth: number): boolean => {
    if (depth === 0 && keys.has(exprKey(e))) return false
    if (e.kind === 'agg' && e.up === depth) {
      // One that is written inside a sub-query, as its own level sees it.
      const own = raise(e, -depth)
      aggregates.set(exprKey(own), own)
      return false
    }
    if (e.kind === 'grouping' && e.up === depth) groupings.set(exprKey(e), e)
    if (e.kind === 'var' && e.up === depth) vars.push({ ...e, up: 0 })
    return true
  }
  const top = (e: Expr | undefined): void => {
    if (e !== undefined) walkExpr(e, visit)
  }
  for (const t of query.targets) top(t.expr)
  top(query.having)
  for (const o of query.orderBy) top(o.expr)
  query.distinct?.forEach(top)
  for (const w of query.windows) {
    w.partitionBy.forEach(top)
    for (const o of w.orderBy) top(o.expr)
    top(w.frame.start.offset)
    top(w.frame.end.offset)
  }
  return { aggregates: [...aggregates.values()], groupings: [...groupings.values()], vars }
}

export function planCall(scope: PlanScope, a: Aggregate, waiting: Computation[]): AggregateCall {
  const { context } = scope.builder
  const row = functionRow(context, a.func)!
  const user = context.names.catalog.function(a.func)
  if (user === undefined) requireBuiltinExecute(context.names.rights, row)
  const code = user === undefined ? aggregateCodeOf(row, context.types) : userAggregate(scope, user, a)
  if (code === undefined) throw new DbError('feature_not_supported', `aggregate function ${row.name} is not supported`)
  const uses = new Set<number>()
  const computed = new Map<Expr, Compiled>()
  const evaluate = (e: Expr, filter?: Expression): Expression => {
    // DISTINCT reads an argument as the value and as the sort key.
    const c = computed.get(e) ?? computeBelow(scope, e, waiting, filter?.eval)
    computed.set(e, c)
    for (const u of c.uses) uses.add(u)
    return c
  }
  const filter = a.filter === undefined ? undefined : evaluate(a.filter)
  // DISTINCT sorts, as users have come to expect of lists.
  const ordered = a.distinct && a.orderBy.length === 0 && (code.collects || user !== undefined)
  const orderBy = ordered ? a.args.map((expr) => ({ expr, descending: false, nullsFirst: false })) : a.orderBy
  const order = orderBy.map((o, i) => ({
    register: i,
    type: orderedType(scope, o.expr),
    descending: o.descending,
    nullsFirst: o.nullsFirst,
    text: exprText(scope, o.expr),
  }))
  const argTypes =
    a.direct === undefined ? a.args.map((e) => e.type) : [...a.args, ...a.orderBy.map((o) => o.expr)].map((e) => e.type)
  return {
    code,
    signature: user === undefined ? aggregateKey(row) : undefined,
    site: { argTypes, resultType: a.type, typmod: a.typmod, orderedType: minMaxType(scope, a) },
    args: a.args.map((e) => evaluate(e, filter)),
    filter,
    distinct: a.distinct,
    argTypes: a.args.map((e) => equalityType(scope, e)),
    spilled: (a.distinct ? [...a.args, ...orderBy.map((o) => o.expr), { type: int4Oid }] : []).map(({ type }) => {
      const register = scope.builder.allocate(typeOf(scope, type))
      return { register, type: scope.builder.typeOfRegister(register) }
    }),
    order,
    orderArgs: orderBy.map((o) => evaluate(o.expr, filter)),
    direct: a.direct,
    output: scope.builder.allocate(typeOf(scope, a.type)),
    uses,
    strict: code.strict,
    hypothetical: aggregateRow(a.func)?.kind === 'h',
    presorted: false,
    text: exprText(scope, a),
  }
}
