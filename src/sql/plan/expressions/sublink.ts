/**
 * Sub-queries in expressions. One without outer references runs once per execution and is kept; IN over one becomes a
 * hash set. The others run again for each outer row, in the same registers.
 *
 * One sub-query may stand in many places of a plan: in each way to read a relation, at each mention of a column that it
 * computes. Where its value follows from registers alone they share one sub-plan and its last value; else sub-queries within
 * each other would be planned, and run, several times as often at each level.
 *
 * A sub-plan that must wait suspends the whole expression; when it is evaluated again the sub-plan goes on where it was.
 * Top-level EXISTS and IN conditions usually never get here: the planner makes semi-joins of them.
 */

import { DbError, END, ROW } from '../../../base/index.ts'
import { deferred } from '../../../transaction/index.ts'
import { bounded } from '../../bind/effort.ts'
import { type Eval, type Execution, type Operator, suspended } from '../../execute/execution.ts'
import { isDry, requireRealRun } from '../../execute/speculation.ts'
import { KeySet } from '../../execute/vector/key-set.ts'
import type { Shape } from '../../execute/vector/term.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Expr, SubLink } from '../../query.ts'
import { arrayOf, isTrueArray, mostFilled, tooLarge } from '../../types/container/array.ts'
import { isReadable } from '../../types/container/record.ts'
import type { Type, Value } from '../../types/type.ts'
import { rowBytes, valueBytes } from '../../types/value-bytes.ts'
import { isCorrelated, runCounters } from '../correlation.ts'
import { planSubquery } from '../modify/write-subquery.ts'
import { prepareQuery } from '../plan-query.ts'
import type { PlanBuilder, PlanScope, SublinkCode } from '../scope.ts'
import { withoutTargets } from '../unread-columns.ts'
import { equalityType } from './collation.ts'
import { type Build, callable, type Node, rowComparison, typeOf } from './compile.ts'
import { stack } from './compile-composite.ts'
import { hasVolatile } from './volatility.ts'

interface Planned {
  readonly operator: Operator
  readonly outputs: readonly number[]
  readonly correlated: boolean
}

/** A sub-plan with its progress, so that a suspended evaluation goes on. */
class SubPlan {
  readonly operator: Operator
  running = false
  partial: Value
  readonly #correlated: boolean
  readonly #link: SubLink['link']

  constructor(operator: Operator, correlated: boolean, link: SubLink['link']) {
    this.#correlated = correlated
    this.#link = link
    this.operator = operator
  }

  /** Calls `row` for each row until it answers false. */
  run(x: Execution, start: () => void, row: () => boolean): void {
    if (!isDry(x)) {
      this.#run(x, start, row)
      return
    }
    const { requests } = x.tx.run
    if (!this.#correlated) {
      // A set may be large: the first real row computes it for all. A single value is tried once between two fetches.
      if (this.#link !== 'scalar' && this.#link !== 'exists') requireRealRun(x)
      if (x.shared.get(this) === requests) throw deferred
    }
    try {
      this.#run(x, start, row)
    } catch (error) {
      if (error !== suspended) this.reset(x)
      if (error === deferred) x.shared.set(this, requests)
      throw error
    }
  }

  #run(x: Execution, start: () => void, row: () => boolean): void {
    if (!this.running) {
      this.operator.expect(this.#link === 'exists' ? 1 : Number.POSITIVE_INFINITY)
      this.operator.open(x)
      this.running = true
      start()
    } else {
      x.suspendedSubplans?.delete(this)
      x.resumeSlice()
    }
    try {
      let step = this.operator.next(x)
      while (step === ROW && row()) step = this.operator.next(x)
      if (step !== ROW && step !== END) x.suspend(step)
    } catch (error) {
      ;(x.suspendedSubplans ??= new Set()).add(this)
      throw error
    }
    this.running = false
    this.operator.close(x)
  }

  reset(x: Execution): void {
    if (!this.running) return
    this.running = false
    this.operator.close(x)
  }
}

function planSub(scope: PlanScope, expr: SubLink, uses: Set<number>): Planned & { plan: SubPlan } {
  const query = expr.link === 'exists' ? withoutTargets(expr.query) : expr.query
  // EXISTS takes one row, which a join finds sooner by lookups.
  const taken = expr.link === 'exists' && query.entries.length > 1 ? 1 : undefined
  const build = () => prepareQuery(scope.builder, query, scope, undefined, taken).build()
  const planned = scope.builder.recording(uses, () =>
    planSubquery(scope, query, undefined, () => bounded(scope.builder.context, build)),
  )
  const correlated = isCorrelated(scope, expr.query)
  scope.builder.complete(planned.operator, planned.outputs)
  const plan = new SubPlan(planned.operator, correlated, expr.link)
  scope.builder.resets.push((x) => plan.reset(x))
  scope.builder.subplans.push({
    name: correlated ? `SubPlan ${scope.builder.subplans.length + 1}` : `InitPlan ${scope.builder.subplans.length + 1}`,
    plan: planned.operator,
    isSet: !correlated && expr.link !== 'scalar' && expr.link !== 'exists',
  })
  return { operator: planned.operator, outputs: planned.outputs, correlated, plan }
}

export function compileSublink(scope: PlanScope, expr: SubLink, sub: Build, uses: Set<number>): Node {
  const made = scope.sublinks.get(expr) ?? makeSublink(scope, expr, sub)
  for (const u of made.uses) uses.add(u)
  return { eval: made.eval, shape: made.shape }
}

function makeSublink(scope: PlanScope, expr: SubLink, sub: Build): SublinkCode {
  if (expr.assigned !== undefined && hasVolatile(scope, expr.query)) return assignedColumn(scope, expr)
  const { builder } = scope
  const { unsteady, sessionReads } = builder
  const uses = new Set<number>()
  const { outputs, plan } = planSub(scope, expr, uses)
  const counters = runCounters(scope, expr.query)
  const correlated = counters === undefined
  const runsOnce = counters?.length === 0 && builder.context.reads === undefined
  if (counters !== undefined && expr.left?.length === 1 && isHashable(expr)) {
    const { eval: test, shape } = membership(scope, expr, sub(expr.left[0]), outputs[0], plan, counters)
    return { eval: test, uses, shape: runsOnce ? shape : undefined }
  }
  const compute = computation(scope, expr, sub, outputs, plan, counters)
  if (expr.left !== undefined || (correlated && builder.unsteady > unsteady)) return { eval: compute, uses }
  const readsSession = correlated && builder.sessionReads > sessionReads
  const value = remembered(
    builder,
    counters?.length === 0 ? asInput(scope, expr, compute) : compute,
    counters ?? [...uses],
    readsSession,
  )
  const made: SublinkCode = {
    eval: value,
    uses,
    shape: runsOnce ? { kind: 'subquery', isReady: value.isReady, eval: value } : undefined,
  }
  // A condition is compiled for each partition and index. They must share one run of a volatile or locking subquery.
  scope.sublinks.set(expr, made)
  return made
}

/** In a live query, records the value of an uncorrelated subquery. One that reads a CTE shares rows with the rest of the plan. */
function asInput(scope: PlanScope, expr: SubLink, compute: Eval): Eval {
  const { builder } = scope
  if (builder.context.reads === undefined || JSON.stringify(expr.query).includes('"kind":"cte"')) return compute
  const type = typeOf(scope, expr.type)
  return isReadable(type) ? (x) => x.session.reads!.evaluateInput(x, builder, compute, type) : compute
}

/** Columns that are assigned from one volatile sub-query get their values from one run of it. */
function assignedColumn(scope: PlanScope, expr: SubLink): SublinkCode {
  const { source, targets } = expr.assigned!
  let columns = scope.assignments.get(source)
  if (columns === undefined) {
    const query = { ...expr.query, targets: expr.query.targets.map((t, i) => ({ ...t, junk: !targets.includes(i) })) }
    const uses = new Set<number>()
    const { outputs, correlated, plan } = planSub(scope, { ...expr, query }, uses)
    const run = scalar(plan, (x) => outputs.map((o) => x.r[o]))
    const row = scope.builder.allocate()
    columns = outputs.map((_, i) => ({
      uses,
      eval: (x) => {
        // Each value is taken once: a column that asks again does so for the next row.
        if (x.r[row]?.[i] === undefined) x.r[row] = run(x) ?? outputs.map(() => null)
        const value = x.r[row][i]
        if (correlated) x.r[row][i] = undefined
        return value
      },
    }))
    scope.assignments.set(source, columns)
  }
  return columns[targets.findIndex((i) => !expr.query.targets[i].junk)]
}

/** Caches the last value until one of the registers changes or, with `readsSession`, the session's epoch does. */
function remembered(
  builder: PlanBuilder,
  compute: Eval,
  registers: readonly number[],
  readsSession = false,
): Eval & { isReady(x: Execution): boolean } {
  const epoch = readsSession ? builder.allocate() : -1
  const kept = builder.allocate()
  const last = builder.allocate()
  const read: Eval = (x) => {
    const { r } = x
    let same = r[kept] !== undefined && (epoch < 0 || r[epoch] === x.session.epoch.value)
    for (let i = 0; same && i < registers.length; i++) same = Object.is(r[registers[i]], r[last][i])
    if (same) return r[kept]
    r[kept] = undefined
    r[kept] = compute(x)
    if (epoch >= 0) r[epoch] = x.session.epoch.value
    r[last] ??= []
    for (let i = 0; i < registers.length; i++) r[last][i] = r[registers[i]]
    return r[kept]
  }
  return Object.assign(read, { isReady: (x: Execution) => x.r[kept] !== undefined })
}

function computation(
  scope: PlanScope,
  expr: SubLink,
  sub: Build,
  outputs: readonly number[],
  plan: SubPlan,
  counters: readonly number[] | undefined,
): Eval {
  switch (expr.link) {
    case 'exists':
      return (x) => {
        let found = false
        plan.run(
          x,
          () => {},
          () => {
            found = true
            return false
          },
        )
        return found
      }
    case 'scalar':
      return scalar(plan, (x) => x.r[outputs[0]])
    case 'array':
      return array(scope, expr, plan, outputs[0])
    case 'row':
      return compared(scope, expr, sub, outputs, plan, counters)
    default:
      return quantified(scope, expr, sub, outputs, plan, counters)
  }
}

function scalar(plan: SubPlan, value: Eval): Eval {
  return (x) => {
    plan.run(
      x,
      () => {
        plan.partial = undefined
      },
      () => {
        if (plan.partial !== undefined) throw tooManyRows(x, plan)
        plan.partial = value(x)
        return true
      },
    )
    return plan.partial === undefined ? null : plan.partial
  }
}

function array(scope: PlanScope, expr: SubLink, plan: SubPlan, output: number): Eval {
  const type = typeOf(scope, expr.query.targets.find((t) => !t.junk)!.expr.type)
  const nested = isTrueArray(type)
  const element = typeOf(scope, expr.type).element
  let bytes = 0
  return (x) => {
    plan.run(
      x,
      () => {
        plan.partial = []
        bytes = 0
      },
      () => {
        const added = 16 + valueBytes(x.r[output])
        bytes += added
        x.grow(added)
        if (plan.partial.push(x.r[output]) > mostFilled) throw tooLarge(mostFilled)
        return true
      },
    )
    x.shrink(bytes)
    if (nested && plan.partial.includes(null))
      throw new DbError('null_value_not_allowed', 'cannot accumulate null arrays')
    return nested ? stack(element, plan.partial) : arrayOf(element, plan.partial)
  }
}

function isHashable({ link, test, operators }: SubLink): boolean {
  return link === 'any' && test === '=' && operators!.every((o) => operatorByOid(o)?.canHash)
}

/** `IN` for one column. */
function membership(
  scope: PlanScope,
  expr: SubLink,
  arg: Node,
  output: number,
  plan: SubPlan,
  counters: readonly number[],
): { eval: Eval; shape: Shape } {
  const [[left], [right]] = [expr.left!, scalarOutputs(expr)]
  const [type, element] = [equalityType(scope, left, right), equalityType(scope, right, left)]
  const bytes = scope.builder.allocate()
  const build = (x: Execution): KeySet => {
    plan.run(
      x,
      () => {
        x.shrink(x.r[bytes] ?? 0)
        x.r[bytes] = 0
        plan.partial = []
      },
      () => {
        const added = 56 + valueBytes(x.r[output])
        x.r[bytes] += added
        x.grow(added)
        return plan.partial.push(x.r[output]) > 0
      },
    )
    const set = new KeySet(plan.partial, element)
    plan.partial = undefined
    return set
  }
  const set = remembered(scope.builder, build, counters)
  const test: Eval = (x) => {
    const members: KeySet = set(x)
    return !members.isEmpty && members.testOne(arg.eval(x), type)
  }
  return { eval: test, shape: { kind: 'subquery', isReady: set.isReady, eval: test, member: { arg, type, set } } }
}

function quantified(
  scope: PlanScope,
  expr: SubLink,
  sub: Build,
  outputs: readonly number[],
  plan: SubPlan,
  counters: readonly number[] | undefined,
): Eval {
  const left = expr.left!.map((e) => sub(e).eval)
  const any = expr.link === 'any'
  if (counters !== undefined && isHashable(expr)) {
    const types = (own: readonly Expr[], other: readonly Expr[]) => own.map((e, i) => equalityType(scope, e, other[i]))
    const right = scalarOutputs(expr)
    return hashed(types(expr.left!, right), types(right, expr.left!), left, outputs, plan, scope, counters)
  }
  const test = comparison(scope, expr)
  if (counters?.length === 0 && hasVolatile(scope, expr.query))
    return materialized(scope, plan, outputs, left, test, any)
  return (x) => {
    const l = left.map((e) => e(x))
    plan.run(
      x,
      () => {
        plan.partial = !any
      },
      () => {
        const v = test(
          l,
          outputs.map((o) => x.r[o]),
          x,
        )
        if (v === any) {
          plan.partial = any
          return false
        }
        if (v === null) plan.partial = null
        return true
      },
    )
    return plan.partial
  }
}

/** ANY or ALL over the rows of one run of the subquery. */
function materialized(
  { builder }: PlanScope,
  plan: SubPlan,
  outputs: readonly number[],
  left: readonly Eval[],
  test: RowTest,
  any: boolean,
): Eval {
  const readAll: Eval = (x) => {
    plan.run(
      x,
      () => {
        plan.partial = []
      },
      () => {
        const row = outputs.map((o) => x.r[o])
        x.grow(rowBytes(row))
        return plan.partial.push(row) > 0
      },
    )
    const rows = plan.partial
    plan.partial = undefined
    return rows
  }
  const rowsOf = remembered(builder, readAll, [])
  return (x) => {
    const l = left.map((e) => e(x))
    let result: boolean | null = !any
    for (const row of rowsOf(x)) {
      const outcome = test(l, row, x)
      if (outcome === any) return any
      if (outcome === null) result = null
    }
    return result
  }
}

/** Compares a row with the only row of a subquery. The result is NULL if there is none. */
function compared(
  scope: PlanScope,
  expr: SubLink,
  sub: Build,
  outputs: readonly number[],
  plan: SubPlan,
  counters: readonly number[] | undefined,
): Eval {
  const left = expr.left!.map((e) => sub(e).eval)
  const test = comparison(scope, expr)
  const run = scalar(plan, (x) => outputs.map((o) => x.r[o]))
  const rowOf = counters === undefined ? run : remembered(scope.builder, run, counters)
  return (x) => {
    const l = left.map((e) => e(x))
    const row = rowOf(x)
    return row === null ? null : test(l, row, x)
  }
}

function tooManyRows(x: Execution, plan: SubPlan): DbError {
  plan.reset(x)
  return new DbError('cardinality_violation', 'more than one row returned by a subquery used as an expression')
}

type RowTest = (l: readonly Value[], r: readonly Value[], x: Execution) => boolean | null

/** Returns each output as a scalar subquery, which has its type and its collation. */
function scalarOutputs(expr: SubLink): Expr[] {
  return expr.query.targets
    .filter((t) => !t.junk)
    .map((t): Expr => ({ ...expr, link: 'scalar', type: t.expr.type, query: { ...expr.query, targets: [t] } }))
}

function comparison(scope: PlanScope, expr: SubLink): RowTest {
  const left = expr.left!
  const right = scalarOutputs(expr)
  return left.length === 1
    ? single(scope, expr, left[0], right[0])
    : rowComparison(scope, expr.test!, expr.funcs!, left, right)
}

function single(
  scope: PlanScope,
  expr: SubLink,
  left: Expr,
  right: Expr,
): (l: readonly Value[], r: readonly Value[], x: Execution) => boolean | null {
  const code = callable(scope, expr.funcs![0], [left.type, right.type], 16, -1, { args: [left, right] })
  return (l, r, x) => (l[0] === null || r[0] === null ? null : code(l[0], r[0], x.types))
}

interface RowSet {
  readonly keys: Set<any>
  /** Some row had a NULL in it. */
  hasNull: boolean
  empty: boolean
  /** Rows of several columns, value by value: NULL matches nothing for certain, but unequal columns decide. */
  readonly rows: (readonly any[])[]
}

/** Whether some row equals the values as far as neither has a NULL. */
function mayEqual(set: RowSet, keys: readonly any[]): boolean {
  return set.rows.some((row) => row.every((k, i) => k === null || keys[i] === null || k === keys[i]))
}

function hashed(
  leftTypes: readonly Type[],
  rightTypes: readonly Type[],
  left: readonly Eval[],
  outputs: readonly number[],
  plan: SubPlan,
  scope: PlanScope,
  counters: readonly number[],
): Eval {
  const bytes = scope.builder.allocate()
  const keysOf = (types: readonly Type[], values: readonly Value[]): any[] =>
    values.map((v, i) => (v === null ? null : String(types[i].key(v))))
  const keyOf = (types: readonly Type[], values: readonly Value[]): any => JSON.stringify(keysOf(types, values))
  const build = (x: Execution): RowSet => {
    plan.run(
      x,
      () => {
        x.shrink(x.r[bytes] ?? 0)
        x.r[bytes] = 0
        plan.partial = { keys: new Set(), hasNull: false, empty: true, rows: [] }
      },
      () => {
        const set = plan.partial as RowSet
        set.empty = false
        const values = outputs.map((o) => x.r[o])
        if (values.includes(null)) set.hasNull = true
        else set.keys.add(keyOf(rightTypes, values))
        set.rows.push(keysOf(rightTypes, values))
        const added = rowBytes(values)
        x.r[bytes] += added
        x.grow(added)
        return true
      },
    )
    return plan.partial
  }
  const setOf = remembered(scope.builder, build, counters)
  return (x) => {
    const set: RowSet = setOf(x)
    if (set.empty) return false
    const values = left.map((e) => e(x))
    if (values.includes(null)) return mayEqual(set, keysOf(leftTypes, values)) ? null : false
    if (set.keys.has(keyOf(leftTypes, values))) return true
    return set.hasNull && mayEqual(set, keysOf(leftTypes, values)) ? null : false
  }
}
