/** The incremental view of aggregates over one table: each change leaves its old row's group and enters its new row's. */
import { YIELD } from '../../base/index.ts'
import { conjuncts, exprKey, forEachChild } from '../../sql/bind/scope.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { type Compiled, compile } from '../../sql/plan/expressions/compile.ts'
import type { Plan } from '../../sql/plan/plan.ts'
import type { PlanScope } from '../../sql/plan/scope.ts'
import type { Aggregate, Expr } from '../../sql/query.ts'
import { int8Oid, numericOid } from '../../sql/types/oids.ts'
import type { Type, Value } from '../../sql/types/type.ts'
import { rowBytes } from '../../sql/types/value-bytes.ts'
import type { RowChange } from '../cdc/row-changes.ts'
import { type Accumulator, type AccumulatorKind, accumulatorKind, countRows } from './accumulators.ts'
import { type BoundQuery, evaluateAll, holdsAll, targetOf } from './bound-query.ts'
import { OrderedRows } from './ordered-rows.ts'
import { ResultRow, type ResultView, requireWithinLimits } from './result-view.ts'
import { RowFilter } from './row-filter.ts'

/** Types whose equal values print alike, so that any row of a group can stand for its key. Unlike 1.0 and 1.00. */
const exactTypes = new Set([16, 17, 18, 19, 20, 21, 23, 25, 26, 1043, 1082, 1083, 1114, 1184, 2950])
const accumulatorBytes = 100

const countAll: Aggregate = {
  kind: 'agg',
  func: countRows,
  args: [],
  star: true,
  distinct: false,
  orderBy: [],
  filter: undefined,
  direct: undefined,
  up: 0,
  type: int8Oid,
  typmod: -1,
}

interface Group {
  readonly id: string
  readonly keys: readonly Value[]
  readonly accumulators: readonly Accumulator[]
  readonly bytes: number
}

/** A row's group, and its argument for each aggregate: NULL if the aggregate skips the row. */
interface Contribution {
  readonly id: string
  readonly keys: readonly Value[]
  readonly args: readonly Value[]
}

/** Returns undefined unless every aggregate and group key can be maintained exactly. */
export function aggregateView(bound: BoundQuery, table: RelationDescriptor): ResultView | undefined {
  const { groupBy, having, orderBy } = bound.query
  const keys = new Map(groupBy.map((key) => [exprKey(key), key]))
  // The row count tells when a group ends. Without GROUP BY it would only keep min and max from using an index.
  const calls = new Map(groupBy.length > 0 ? [[exprKey(countAll), countAll]] : [])
  const visit = (expr: Expr): void => {
    if (keys.has(exprKey(expr))) return
    if (expr.kind === 'agg') calls.set(exprKey(expr), expr)
    // A column that depends on a grouped primary key.
    else if (expr.kind === 'var') keys.set(exprKey(expr), expr)
    else forEachChild(expr, visit)
  }
  for (const { expr } of [...bound.outputs, ...orderBy]) visit(expr)
  if (having !== undefined) visit(having)
  const scope = bound.scope()
  const kinds = [...calls.values()].flatMap((call) => accumulatorKind(scope, call) ?? [])
  const isExact = ({ type, typmod }: Expr): boolean =>
    exactTypes.has(type) || bound.typeOf(type).kind === 'e' || (type === numericOid && typmod >= 0)
  if (kinds.length < calls.size || ![...keys.values()].every(isExact)) return undefined
  return new AggregateView(bound, table, [...keys.values()], [...calls.values()], kinds)
}

class AggregateView implements ResultView {
  readonly plan: () => Plan
  readonly #bound: BoundQuery
  readonly #ordered: OrderedRows
  readonly #groups = new Map<string, Group>()
  #groupBytes = 0
  readonly #kinds: readonly AccumulatorKind[]
  readonly #keyTypes: readonly Type[]
  /** Expressions over a table's row. */
  readonly #filter: RowFilter
  readonly #keys: readonly Compiled[]
  readonly #inputs: readonly { readonly filter: readonly Compiled[]; readonly args: readonly Compiled[] }[]
  /** Expressions over a group, whose keys and aggregates are in `#registers`. */
  readonly #groupScope: PlanScope
  readonly #registers: readonly number[]
  readonly #having: readonly Compiled[]
  readonly #columns: readonly Compiled[]

  constructor(
    bound: BoundQuery,
    table: RelationDescriptor,
    keys: readonly Expr[],
    calls: readonly Aggregate[],
    kinds: readonly AccumulatorKind[],
  ) {
    const { query, outputs } = bound
    this.#bound = bound
    this.#ordered = new OrderedRows(bound, true)
    this.#kinds = kinds
    this.#keyTypes = keys.map(({ type }) => bound.typeOf(type))
    const filter = (this.#filter = new RowFilter(bound, table))
    this.#keys = filter.compile(keys)
    this.#inputs = calls.map((call) => ({
      filter: filter.compile(conjuncts(call.filter)),
      args: filter.compile(call.args),
    }))

    const scope = (this.#groupScope = bound.scope())
    this.#registers = [...keys, ...calls].map((expr) => {
      const register = scope.builder.allocate()
      scope.substitute(expr, register)
      return register
    })
    this.#having = conjuncts(query.having).map((expr) => compile(scope, expr))
    this.#columns = [...outputs, ...query.orderBy].map(({ expr }) => compile(scope, expr))

    const splits = new Map(kinds.flatMap(({ splitBy }) => (splitBy ? [[exprKey(splitBy), splitBy] as const] : [])))
    this.plan = bound.planner('partials', {
      ...query,
      targets: [...keys, ...kinds.flatMap(({ partials }) => partials)].map(targetOf),
      groupBy: [...keys, ...splits.values()],
      hasAggregates: true,
      having: undefined,
      orderBy: [],
      limit: undefined,
      offset: undefined,
    })
  }

  get rows(): readonly ResultRow[] {
    return this.#ordered.visible
  }

  get bytes(): number {
    return this.#ordered.bytes + this.#groupBytes
  }

  *load(plan: Plan): Writing {
    const width = this.#keys.length
    this.#groups.clear()
    this.#groupBytes = 0
    if (width === 0) this.#groupOf(this.#idOf([]), [])
    yield* this.#bound.read(plan, [], (values) => {
      const keys = values.slice(0, width)
      let next = width
      for (const [i, accumulator] of this.#groupOf(this.#idOf(keys), keys).accumulators.entries())
        accumulator.merge(values.slice(next, (next += this.#kinds[i].partials.length)))
    })
    this.#ordered.clear()
    yield* this.#publish(this.#groups.values())
  }

  *apply(changes: readonly RowChange[]): Writing<boolean> {
    const x = this.#bound.execution(this.#filter.scope)
    const touched = new Set<Group>()
    for (const change of changes) {
      const before = change.old && (yield* this.#contribution(x, change.old))
      const after = change.row && (yield* this.#contribution(x, change.row))
      const [from, to] = [before, after].map((row) => row && this.#groupOf(row.id, row.keys))
      for (let i = 0; i < this.#kinds.length; i++) {
        const [removed, added] = [before?.args[i] ?? null, after?.args[i] ?? null]
        if (from === to && removed === added) continue
        // Adding first lets a maximum grow without a reload.
        if (added !== null) to!.accumulators[i].add(added)
        if (removed !== null && !from!.accumulators[i].remove(removed) && !this.#isEmpty(from!)) return false
      }
      for (const group of [from, to]) if (group !== undefined) touched.add(group)
      if (from !== undefined && this.#isEmpty(from)) this.#drop(from, touched)
      if (!x.tick()) continue
      yield YIELD
      x.startSlice()
    }
    yield* this.#publish(touched)
    return true
  }

  *#contribution(x: Execution, row: readonly Value[]): Writing<Contribution | undefined> {
    if (!(yield* this.#filter.selects(x, row))) return undefined
    const keys = yield* evaluateAll(x, this.#keys)
    const args: Value[] = []
    for (const input of this.#inputs) {
      // count(*) has no argument.
      const [arg = true] = (yield* holdsAll(x, input.filter)) ? yield* evaluateAll(x, input.args) : [null]
      args.push(arg)
    }
    return { id: this.#idOf(keys), keys, args }
  }

  #idOf(keys: readonly Value[]): string {
    return JSON.stringify(keys.map((key, i) => (key === null ? null : String(this.#keyTypes[i].key(key)))))
  }

  #groupOf(id: string, keys: readonly Value[]): Group {
    let group = this.#groups.get(id)
    if (group === undefined) {
      const bytes = id.length + rowBytes(keys) + accumulatorBytes * this.#kinds.length
      group = { id, keys, accumulators: this.#kinds.map((kind) => kind.create()), bytes }
      this.#groups.set(id, group)
      requireWithinLimits(this.#groups.size, (this.#groupBytes += bytes))
    }
    return group
  }

  #isEmpty({ keys, accumulators }: Group): boolean {
    return keys.length > 0 && accumulators[0].result === 0
  }

  #drop(group: Group, touched: Set<Group>): void {
    touched.delete(group)
    this.#groups.delete(group.id)
    this.#groupBytes -= group.bytes
    this.#ordered.remove(group.id)
  }

  /** Computes the groups' result rows. */
  *#publish(groups: Iterable<Group>): Writing {
    const bound = this.#bound
    const x = bound.execution(this.#groupScope)
    for (const { id, keys, accumulators } of groups) {
      for (const [i, value] of [...keys, ...accumulators.map(({ result }) => result)].entries())
        x.r[this.#registers[i]] = value
      if (yield* holdsAll(x, this.#having)) {
        const values = yield* evaluateAll(x, this.#columns)
        this.#ordered.put(new ResultRow(id, bound.format(values), values.slice(bound.outputs.length)))
      } else this.#ordered.remove(id)
      if (!x.tick()) continue
      yield YIELD
      x.startSlice()
    }
    this.#ordered.settle()
  }
}
