/** UNION, INTERSECT, EXCEPT and recursion. */

import { Aggregation } from '../../execute/aggregate/aggregation.ts'
import type { Operator } from '../../execute/execution.ts'
import { Append, type Computation, Project } from '../../execute/operators/basic.ts'
import { RecursiveUnion, WorkTable, WorkTableScan } from '../../execute/operators/cte.ts'
import { LateRegisters } from '../../execute/operators/rename.ts'
import { SetOperationScan } from '../../execute/operators/set-operation.ts'
import { WalkingUnion, type WalkOptions } from '../../execute/scan/walk.ts'
import { constantExpression, registerExpression } from '../../execute/vector/term.ts'
import { aggregateCode } from '../../functions/aggregate/aggregates.ts'
import type { CommonTable, SetOperation, Target, Walk } from '../../query.ts'
import { int4Oid, int8Oid } from '../../types/oids.ts'
import type { Type } from '../../types/type.ts'
import { groupedInto } from '../cost/plan-estimates.ts'
import { equalityType } from '../expressions/collation.ts'
import { compile, typeOf } from '../expressions/compile.ts'
import { type Planned, planQuery } from '../plan-query.ts'
import { PlanScope } from '../scope.ts'
import { distinctRows } from './distinct.ts'
import { planCommonTables } from './with-plan.ts'

type Leaf = SetOperation | { readonly kind: 'query'; readonly entry: number }

/** The combined rows, in the registers of the query's 'result' entry. */
export function planSetOperation(scope: PlanScope): { operator: Operator; rows: number } {
  const top = scope.query.setOperation!
  const planned = planNode(scope, top)
  const result = scope.query.entries.findIndex((e) => e.kind === 'result')
  planned.outputs.forEach((register, i) => {
    const source = scope.source(result)
    if (source.kind === 'registers') source.byColumn.set(i + 1, register)
  })
  return planned
}

/** Returns the types of an operation's columns, with the equality of their collations. */
function comparedTypes(scope: PlanScope, { columns }: SetOperation): Type[] {
  const entry = scope.query.entries.findIndex((e) => e.kind === 'result')
  return columns.map(({ type }, i) =>
    equalityType(scope, { kind: 'var', up: 0, entry, column: i + 1, type, typmod: -1 }),
  )
}

function planNode(scope: PlanScope, node: Leaf): Planned {
  if (node.kind === 'query') {
    const entry = scope.entry(node.entry)
    if (entry.kind !== 'subquery') throw new Error('an operand is a query')
    return planQuery(scope.builder, entry.query, scope)
  }
  if (node.op === 'union') {
    const types = node.all ? node.columns.map((c) => typeOf(scope, c.type)) : comparedTypes(scope, node)
    // A chain of the same kind is one append.
    const parts = operands(node).map((n) => planNode(scope, n))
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
      operands(node).map((n) => planNode(scope, n)),
    )
  const [first, ...others] = exceptions(node).map((n) => planNode(scope, n))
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
      ? new RecursiveUnion(left, right, outputs, top.all, work)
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
