/** UNION, INTERSECT, EXCEPT and recursion. */

import { knobs, probe } from '../../../base/index.ts'
import { Aggregation } from '../../execute/aggregate/aggregation.ts'
import type { Estimate, Operator } from '../../execute/execution.ts'
import { Append, type Computation, Project } from '../../execute/operators/basic.ts'
import { MergeAppend } from '../../execute/operators/merge-append.ts'
import { RecursiveUnion, WorkTable, WorkTableScan } from '../../execute/operators/recursive-union.ts'
import { LateRegisters } from '../../execute/operators/rename.ts'
import { SetOperationScan } from '../../execute/operators/set-operation.ts'
import { Sort } from '../../execute/operators/sort.ts'
import { WalkingUnion, type WalkOptions } from '../../execute/scan/walk.ts'
import { constantExpression, registerExpression } from '../../execute/vector/term.ts'
import { aggregateCode } from '../../functions/aggregate/aggregates.ts'
import type { CommonTable, SetOperation, Target, Walk } from '../../query.ts'
import { int4Oid, int8Oid } from '../../types/oids.ts'
import type { Type } from '../../types/type.ts'
import { groupedInto } from '../cost/plan-estimates.ts'
import { equalityType } from '../expressions/collation.ts'
import { compile, typeOf } from '../expressions/compile.ts'
import { hasVolatile } from '../expressions/volatility.ts'
import { isUnionAll, resultOf, withOrder } from '../normalize/push-down.ts'
import { rowCost, sortCost } from '../paths/access-path.ts'
import {
  afterLimit,
  limitOf,
  type Planned,
  type PreparedQuery,
  planLimit,
  planQuery,
  planSort,
  planTargets,
  prepareQuery,
  type QueryEstimate,
  registerTypes,
  sortKeys,
} from '../plan-query.ts'
import { PlanScope } from '../scope.ts'
import { distinctRows } from './distinct.ts'
import { firstRows, rowGoal } from './row-goals.ts'
import { planCommonTables } from './with-plan.ts'

type Leaf = SetOperation | { readonly kind: 'query'; readonly entry: number }

/** Plans the branch at an entry. */
type BranchPlanner = (entry: number) => Planned

/** @param taken the rows that the consumer is expected to take */
export function prepareSetQuery(scope: PlanScope, taken: number | undefined): PreparedQuery {
  const { query, builder } = scope
  const top = query.setOperation!
  const result = resultOf(scope)
  const goal = knobs.limitPushdown && isUnionAll(top) ? rowGoal(scope, taken) : undefined
  const merges = goal !== undefined && query.orderBy.length > 0
  const branches = query.entries.map((entry) => {
    if (entry.kind !== 'subquery') return undefined
    const sorted =
      merges && !hasVolatile(scope, entry.query) ? withOrder(result, entry.query, query.orderBy) : undefined
    // With a limit of its own, a branch that must sort keeps only its first rows.
    const limit = sorted?.limit || sorted?.offset ? undefined : sorted && firstRows(scope)
    const branch = limit === undefined ? (sorted ?? entry.query) : { ...sorted!, limit }
    const stops = limit === undefined && (sorted !== undefined || !merges)
    return {
      hasOrder: sorted !== undefined,
      ...prepareQuery(builder, branch, scope, undefined, stops ? goal : undefined),
    }
  })
  const estimate = (): QueryEstimate => {
    const parts = branches.flatMap((branch) => {
      if (branch === undefined) return []
      const own = branch.estimate()
      return merges && !branch.hasOrder ? afterSort(own) : own
    })
    const sum = (of: (part: Estimate) => number): number => parts.reduce((total, part) => total + of(part), 0)
    const all = sum(({ rows }) => rows)
    const cost = sum((part) => part.cost) + all * rowCost * (isUnionAll(top) ? 0.25 : 1)
    const startup = merges ? sum((part) => part.startup) : top.op === 'union' ? parts[0].startup : cost
    const combined = { rows: top.op === 'union' ? all : parts[0].rows, startup, cost }
    if (!merges && query.orderBy.length > 0) return { ...afterLimit(scope, afterSort(combined)), isSorted: false }
    return { ...afterLimit(scope, combined), isSorted: !merges || parts.some(({ isSorted }) => isSorted) }
  }
  const build = (): Planned => {
    const planBranch: BranchPlanner = (entry) => branches[entry]!.build()
    const combined = merges ? undefined : planNode(scope, top, planBranch)
    const outputs = combined?.outputs ?? top.columns.map(({ type }) => builder.allocate(typeOf(scope, type)))
    const source = scope.source(result.entry)
    if (source.kind === 'registers') for (const [i, register] of outputs.entries()) source.byColumn.set(i + 1, register)
    let { operator, rows } = combined ?? planMerge(scope, outputs, branches)
    if (!merges && query.orderBy.length > 0) operator = planSort(scope, operator, query.orderBy, limitOf(scope))
    if (query.limit !== undefined || query.offset !== undefined) operator = planLimit(scope, operator, query.orderBy)
    return { ...planTargets(scope, operator, query.targets), rows }
  }
  return { estimate, build }
}

function afterSort({ rows, cost }: Estimate): QueryEstimate {
  return { rows, startup: cost + sortCost(rows), cost: cost + sortCost(rows), isSorted: false }
}

/** UNION ALL in the order of ORDER BY. A branch that does not have that order is sorted. */
function planMerge(
  scope: PlanScope,
  outputs: readonly number[],
  branches: readonly ((PreparedQuery & { readonly hasOrder: boolean }) | undefined)[],
): Pick<Planned, 'operator' | 'rows'> {
  probe('limitPushdown')
  const computations: Computation[] = []
  const keys = sortKeys(scope, scope.query.orderBy, computations)
  const limit = limitOf(scope)
  let rows = 0
  const parts = branches.flatMap((branch) => {
    if (branch === undefined) return []
    const planned = branch.build()
    rows += planned.rows
    const part =
      computations.length === 0 ? copied(planned, outputs) : new Project(copied(planned, outputs), computations)
    return branch.hasOrder ? part : new Sort(part, keys, registerTypes(scope), limit?.count, limit?.offset)
  })
  return { operator: new MergeAppend(parts, keys), rows }
}

/** Returns the types of an operation's columns, with the equality of their collations. */
function comparedTypes(scope: PlanScope, { columns }: SetOperation): Type[] {
  const entry = scope.query.entries.findIndex((e) => e.kind === 'result')
  return columns.map(({ type }, i) =>
    equalityType(scope, { kind: 'var', up: 0, entry, column: i + 1, type, typmod: -1 }),
  )
}

function planEntry(scope: PlanScope, index: number): Planned {
  const entry = scope.entry(index)
  if (entry.kind !== 'subquery') throw new Error('an operand is a query')
  return planQuery(scope.builder, entry.query, scope)
}

function planNode(scope: PlanScope, node: Leaf, planBranch: BranchPlanner = (at) => planEntry(scope, at)): Planned {
  if (node.kind === 'query') return planBranch(node.entry)
  if (node.op === 'union') {
    const types = node.all ? node.columns.map((c) => typeOf(scope, c.type)) : comparedTypes(scope, node)
    // A chain of the same kind is one append.
    const parts = operands(node).map((n) => planNode(scope, n, planBranch))
    const outputs = types.map((t) => scope.builder.allocate(t))
    const appended = new Append(
      parts.map((p) => copied(p, outputs)),
      outputs,
    )
    const rows = parts.reduce((n, p) => n + p.rows, 0)
    if (node.all) return { operator: appended, outputs, rows }
    return {
      operator: distinctRows(
        scope.builder,
        appended,
        outputs.map((register, i) => ({ register, type: types[i], text: node.columns[i].name })),
      ),
      outputs,
      rows,
    }
  }
  if (node.op === 'intersect')
    return planIntersection(
      scope,
      node,
      operands(node).map((n) => planNode(scope, n, planBranch)),
    )
  const [first, ...others] = exceptions(node).map((n) => planNode(scope, n, planBranch))
  return planCounted(scope, node, [first], others)
}

/** Halves of halves: a long chain does not become a plan as deep. */
function planIntersection(scope: PlanScope, node: SetOperation, parts: readonly Planned[]): Planned {
  if (parts.length === 1) return parts[0]
  const half = parts.length >> 1
  const [left, right] = [parts.slice(0, half), parts.slice(half)].map((side) => planIntersection(scope, node, side))
  return planCounted(scope, node, [left], [right])
}

/** INTERSECT and EXCEPT: the rows of both sides grouped, with how many came from each. */
function planCounted(
  scope: PlanScope,
  node: SetOperation,
  left: readonly Planned[],
  right: readonly Planned[],
): Planned {
  const { builder } = scope
  const types = comparedTypes(scope, node)
  const rows = types.map((t) => builder.allocate(t))
  const sides = [0, 1].map(() => builder.allocate(typeOf(scope, int4Oid)))
  const marked = (parts: readonly Planned[], mark: number) =>
    parts.map(
      (p) =>
        new Project(
          copied(p, rows),
          sides.map((register, i) => ({ ...constantExpression(i === mark ? 1 : null), register, suspends: false })),
        ),
    )
  const input = new Append([...marked(left, 0), ...marked(right, 1)], [...rows, ...sides])
  const keys = types.map((type, i) => ({
    input: registerExpression(rows[i]),
    output: builder.allocate(type),
    type,
    text: node.columns[i].name,
  }))
  const counts = [0, 1].map((i) => ({
    code: aggregateCode.count,
    site: { argTypes: [], resultType: int8Oid, typmod: -1 },
    signature: 'count("any")',
    // Only the rows of its own side have a value.
    args: [registerExpression(sides[i])],
    filter: undefined,
    distinct: false,
    argTypes: [],
    spilled: [],
    order: [],
    orderArgs: [],
    direct: undefined,
    output: builder.allocate(),
    uses: new Set([sides[i]]),
    strict: true,
    hypothetical: false,
    presorted: false,
    text: 'count(*)',
  }))
  const groups = new Aggregation(input, {
    keys,
    calls: counts,
    sets: [{ keys: keys.map((_, i) => i), grouping: [] }],
    groupingRegisters: [],
    setKey: undefined,
    carried: [],
    sorted: false,
    gathering: undefined,
    hasEffects: builder.isOrderVisible,
    typeOfRegister: (r) => builder.typeOfRegister(r),
  })
  const operator = new SetOperationScan(
    node.op as 'intersect' | 'except',
    node.all,
    groups,
    counts[0].output,
    counts[1].output,
  )
  const most = node.op === 'intersect' ? Math.min(left[0].rows, right[0].rows) : left[0].rows
  operator.estimate = groupedInto(() => [most])
  return { operator, outputs: keys.map((k) => k.output), rows: most }
}

/** The operands of a chain of UNION or INTERSECT, from left to right. */
function operands(top: SetOperation): Leaf[] {
  const out: Leaf[] = []
  const pending: Leaf[] = [top]
  while (pending.length > 0) {
    const node = pending.pop()!
    if (node.kind === 'setop' && node.op === top.op && (node.all === top.all || !top.all))
      pending.push(node.right, node.left)
    else out.push(node)
  }
  return out
}

/** What is taken away from what, which comes first: `(a EXCEPT b) EXCEPT c` is a without b and c. */
function exceptions(top: SetOperation): Leaf[] {
  const taken: Leaf[] = []
  let first: Leaf = top
  for (; first.kind === 'setop' && first.op === 'except' && first.all === top.all; first = first.left)
    taken.push(first.right)
  return [first, ...taken.reverse()]
}

function copied(planned: Planned, outputs: readonly number[]): Operator {
  const computations = planned.outputs.map(
    (from, i): Computation => ({ ...registerExpression(from), register: outputs[i], suspends: false }),
  )
  return new Project(planned.operator, computations)
}

/** The plan of a recursive common table; references to itself inside read the work table. */
export function planRecursive(outer: PlanScope, table: CommonTable): Planned {
  const { query } = table
  const scope = new PlanScope(outer.builder, query, outer)
  const top = query.setOperation!
  const finish = planCommonTables(scope)
  const types = comparedTypes(scope, top)
  const work = new WorkTable(table.columns.map((c, i) => types[i] ?? typeOf(scope, c.type)))
  const left = planNode(scope, top.left)
  // Within the recursive term the name means the last round's rows.
  const shadow = outer.commonTables.push({
    name: table.name,
    inline: undefined,
    scan: (_reader, byColumn) =>
      new LateRegisters(
        (registers) =>
          new WorkTableScan(
            work,
            table.columns.map((_, i) => registers.get(i + 1) ?? -1),
          ),
        byColumn,
      ),
  })
  // The self reference is looked up by name, newest first.
  outer.commonTables.unshift(outer.commonTables.splice(shadow - 1, 1)[0])
  const right = table.walk === undefined ? planNode(scope, top.right) : planFollowing(scope, top.right, table)
  outer.commonTables.shift()
  const outputs = table.columns.map((c) => outer.builder.allocate(typeOf(scope, c.type)))
  const operator =
    table.walk === undefined
      ? new RecursiveUnion(left, right, outputs, top.all, work, outer.builder.isOrderVisible)
      : new WalkingUnion(left, right, outputs, top.all, work, walkOptions(scope, top, table.walk))
  return finish({ operator, outputs, rows: left.rows * 10 })
}

/** The recursive term, with what SEARCH and CYCLE have said of the row that each of its rows follows from. */
function planFollowing(scope: PlanScope, term: Leaf, { columns }: CommonTable): Planned {
  const entry = term.kind === 'query' ? scope.entry(term.entry) : undefined
  if (entry?.kind !== 'subquery') throw new Error('an operand is a query')
  const { query } = entry
  const self = query.entries.findIndex((e) => e.kind === 'cte' && e.self)
  const visible = query.targets.filter((t) => !t.junk)
  const came = columns.slice(visible.length).map(({ type, typmod }, i): Target => {
    const column = visible.length + i + 1
    return { expr: { kind: 'var', up: 0, entry: self, column, type, typmod }, name: '', junk: false }
  })
  return planQuery(scope.builder, { ...query, targets: [...visible, ...came] }, scope)
}

function walkOptions(scope: PlanScope, top: SetOperation, { search, cycle }: Walk): WalkOptions {
  return {
    types: comparedTypes(scope, top),
    search,
    cycle: cycle && {
      by: cycle.by,
      value: compile(scope, cycle.value).eval,
      otherwise: compile(scope, cycle.otherwise).eval,
      type: typeOf(scope, cycle.value.type),
    },
  }
}
