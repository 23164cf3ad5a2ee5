/**
 * Incremental views of filters and joins, with ORDER BY and LIMIT. A row of the result is identified by the row keys of its
 * tables. A filter evaluates each changed row itself. A join runs again for the changed key only.
 */
import { knobs, YIELD } from '../../base/index.ts'
import { operatorCall, withBuiltinOperators } from '../../sql/bind/calls.ts'
import { conjuncts, rowKey } from '../../sql/bind/scope.ts'
import { conjunction } from '../../sql/bind/view-target.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { Compiled } from '../../sql/plan/expressions/compile.ts'
import type { Plan } from '../../sql/plan/plan.ts'
import type { Expr, Query } from '../../sql/query.ts'
import { lockedPlan } from '../../sql/session/portals/plan-locks.ts'
import { byteaOid } from '../../sql/types/oids.ts'
import type { Type, Value } from '../../sql/types/type.ts'
import { keyText } from '../../transaction/buffer/key-text.ts'
import type { RowChange } from '../cdc/row-changes.ts'
import { type BoundQuery, countOf, evaluateAll, targetOf } from './bound-query.ts'
import { OrderedRows } from './ordered-rows.ts'
import { ResultRow, type ResultView } from './result-view.ts'
import { RowFilter } from './row-filter.ts'

/** The result rows that a table's row can affect are those whose `exprs` equal its `columns`. */
export interface Link {
  readonly table: RelationDescriptor
  readonly columns: readonly number[]
  readonly exprs: readonly Expr[]
}

const idOf = (key: Uint8Array | null): string => (key === null ? '' : keyText(key, 0, key.length))

abstract class SelectView implements ResultView {
  readonly plan: () => Plan
  protected readonly bound: BoundQuery
  protected readonly ordered: OrderedRows
  /** The query without OFFSET. Its columns are the result's, the sort keys, the row keys and the added expressions. */
  protected readonly core: Query
  protected readonly sortEnd: number

  /** @param identifying the entries whose row keys identify a row of the result */
  constructor(bound: BoundQuery, identifying: readonly number[], added: readonly Expr[]) {
    const { query, outputs } = bound
    const keys = identifying.map(
      (entry): Expr => ({ kind: 'var', up: 0, entry, column: rowKey, type: byteaOid, typmod: -1 }),
    )
    const targets = [...outputs, ...[...query.orderBy.map(({ expr }) => expr), ...keys, ...added].map(targetOf)]
    this.bound = bound
    this.ordered = new OrderedRows(bound, false)
    const { capacity } = this.ordered
    const limit = Number.isSafeInteger(capacity) ? countOf(capacity) : undefined
    this.core = { ...query, targets, offset: undefined, limit }
    this.sortEnd = outputs.length + query.orderBy.length
    this.plan = bound.planner(`first ${capacity}`, this.core)
  }

  get rows(): readonly ResultRow[] {
    return this.ordered.visible
  }

  get bytes(): number {
    return this.ordered.bytes
  }

  *load(plan: Plan): Writing {
    const { ordered } = this
    ordered.clear()
    yield* this.bound.read(plan, [], (values) => ordered.put(this.rowOf(values)))
    ordered.settle()
  }

  protected sortOf(values: readonly Value[]): Value[] {
    return values.slice(this.bound.outputs.length, this.sortEnd)
  }

  /** Converts a row of `core`. */
  protected abstract rowOf(values: readonly Value[]): ResultRow
}

interface CompiledFilter {
  readonly filter: RowFilter
  readonly columns: readonly Compiled[]
}

export class FilterView extends SelectView {
  readonly #table: RelationDescriptor

  constructor(bound: BoundQuery, table: RelationDescriptor) {
    super(bound, [0], [])
    this.#table = table
  }

  *apply(changes: readonly RowChange[]): Writing<boolean> {
    // A suspended expression keeps state, so each run in flight has its own copy.
    const idle = this.bound.binding.shared('filter', (): CompiledFilter[] => [])
    const compiled = idle.pop() ?? this.#compile()
    const { filter, columns } = compiled
    const x = this.bound.execution(filter.scope)
    for (const { key, row } of changes) {
      if (row !== undefined && (yield* filter.selects(x, row))) {
        const values = yield* evaluateAll(x, columns)
        values.push(key)
        this.ordered.put(this.rowOf(values))
      } else this.ordered.remove(idOf(key!))
      if (!x.tick()) continue
      yield YIELD
      x.startSlice()
    }
    idle.push(compiled)
    return this.ordered.settle()
  }

  #compile(): CompiledFilter {
    const filter = new RowFilter(this.bound, this.#table)
    return { filter, columns: filter.compile(this.core.targets.slice(0, this.sortEnd).map(({ expr }) => expr)) }
  }

  protected rowOf(values: readonly Value[]): ResultRow {
    return new ResultRow(idOf(values[this.sortEnd]), this.bound.format(values), this.sortOf(values))
  }
}

interface Probe extends Link {
  readonly types: readonly Type[]
  /** Plans `core` for one value of the link. */
  readonly plan: () => Plan
}

export class JoinView extends SelectView {
  readonly probes = true
  readonly #keysEnd: number
  readonly #probes: readonly Probe[]

  constructor(bound: BoundQuery, identifying: readonly number[], links: readonly Link[]) {
    super(
      bound,
      identifying,
      links.flatMap(({ exprs }) => exprs),
    )
    this.#keysEnd = this.sortEnd + identifying.length
    const { context } = bound.scope().builder
    this.#probes = links.map((link, index) => {
      const oids = link.columns.map((column) => link.table.columns[column - 1].type)
      const tests = link.exprs.map((expr, i) => {
        const value: Expr = { kind: 'param', number: bound.values.length + i + 1, type: oids[i], typmod: -1 }
        return operatorCall(withBuiltinOperators(context), ['='], expr, value)
      })
      const query = { ...this.core, where: conjunction([...tests, ...conjuncts(this.core.where)]), orderBy: [] }
      return {
        ...link,
        types: oids.map((oid) => bound.typeOf(oid)),
        plan: bound.planner(`link ${index} of ${this.ordered.capacity}`, query, oids),
      }
    })
  }

  *apply(changes: readonly RowChange[]): Writing<boolean> {
    const { bound, ordered } = this
    const changed = this.#probes.map((probe) => changedValues(probe, changes))
    if (changed.reduce((sum, { size }) => sum + size, 0) > Math.max(knobs.maxLiveJoinKeys, ordered.kept.length / 4))
      return false
    for (const { id, links } of ordered.kept) if (links.some((key, i) => changed[i].has(key!))) ordered.remove(id)
    for (const [i, { plan }] of this.#probes.entries())
      for (const key of changed[i].values()) {
        let count = 0
        yield* bound.read(yield* lockedPlan(bound.session, plan), key, (values) => {
          count++
          ordered.put(this.rowOf(values))
        })
        if (count >= ordered.capacity) return false
      }
    return ordered.settle()
  }

  protected rowOf(values: readonly Value[]): ResultRow {
    let at = this.#keysEnd
    const links = this.#probes.map(({ types }) => linkKey(types, values.slice(at, (at += types.length))))
    // Row keys are Latin-1, so the separator occurs in none.
    const id = values.slice(this.sortEnd, this.#keysEnd).map(idOf).join('\u0100')
    return new ResultRow(id, this.bound.format(values), this.sortOf(values), links)
  }
}

/** The values that the link's columns had before and after the changes, by their key. */
function changedValues({ table, columns, types }: Probe, changes: readonly RowChange[]): Map<string, Value[]> {
  const changed = new Map<string, Value[]>()
  for (const change of changes) {
    if (change.table.descriptor.oid !== table.oid) continue
    for (const row of [change.old, change.row]) {
      const values = row && columns.map((column) => row[column - 1])
      const key = values && linkKey(types, values)
      if (key !== undefined) changed.set(key, values!)
    }
  }
  return changed
}

/** Undefined for NULL, which joins nothing. */
function linkKey(types: readonly Type[], values: readonly Value[]): string | undefined {
  return values.includes(null) ? undefined : JSON.stringify(values.map((value, i) => String(types[i].key(value))))
}
