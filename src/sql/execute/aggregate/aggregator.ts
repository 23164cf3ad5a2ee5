/** One aggregate call for all groups: its FILTER, DISTINCT and ORDER BY, around its states. */
import { END, type Step, YIELD } from '../../../base/index.ts'
import { plainContext, type Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { KeySort } from '../operators/incremental-sort.ts'
import { keyColumn, NumberKey } from '../operators/sort-keys.ts'
import { cellOrder } from '../operators/sort-order.ts'
import type { Arena } from '../vector/arena.ts'
import type { Batch } from '../vector/batch.ts'
import { ColumnStore, withRoom } from '../vector/column-store.ts'
import { evaluate, trueRows } from '../vector/evaluate.ts'
import { takeIntegers, type Vector } from '../vector/vector.ts'
import type { AggregateCall } from './calls.ts'
import { DistinctValues } from './distinct-values.ts'
import { ObjectStates, type States, statesOf } from './states.ts'

/** The values that a call takes from a batch. */
export interface Arguments {
  /** The rows that passed its FILTER. Undefined for all rows. */
  readonly rows: Int32Array | undefined
  readonly count: number
  /** The aggregated arguments, and then the sort keys if it keeps its rows. */
  readonly vectors: readonly Vector[]
}

function keepsRows(call: AggregateCall): boolean {
  return call.order.length > 0 && !call.presorted
}

export function argumentsOf(x: Execution, batch: Batch, call: AggregateCall): Arguments {
  const { filter, args, orderArgs, direct } = call
  const rows = filter && batch.arena.integers()
  const kept = rows ? batch.select(rows, trueRows(evaluate(x, batch, filter), rows, batch.arena)) : batch
  const wanted = direct !== undefined ? orderArgs : keepsRows(call) ? [...args, ...orderArgs] : args
  return { rows, count: kept.count, vectors: kept.count === 0 ? [] : wanted.map((arg) => evaluate(x, kept, arg)) }
}

const noGroups = new Int32Array(0)

export class Aggregator {
  readonly distinct: DistinctValues | undefined
  readonly #call: AggregateCall
  readonly #states: States
  /** The rows that wait for their order, or for a step that may be suspended, and their groups. */
  #kept: readonly ColumnStore[] = []
  #keptGroups = noGroups
  #keptCount = 0
  #sort: KeySort | undefined
  #order: ArrayLike<number> | undefined
  /** The next of them. */
  #at = 0
  /** By group: the states that other nodes have saved. */
  #saved: Map<number, unknown[]> | undefined

  /** @param hasKeys otherwise all rows are in group 0 */
  constructor(x: Execution, call: AggregateCall, hasKeys: boolean) {
    this.distinct = call.distinct ? new DistinctValues(x, call, hasKeys) : undefined
    this.#call = call
    this.#states = keepsRows(call) || call.code.suspends ? new ObjectStates(call, x.types) : statesOf(call, x.types)
  }

  /** About how much memory it takes. */
  get size(): number {
    let size = this.#states.size + (this.distinct?.size ?? 0) + 32 * this.#keptCount
    for (const column of this.#kept) size += column.size
    return size
  }

  grow(groups: number): void {
    this.#states.grow(groups)
  }

  add(numbers: Int32Array, { rows, count, vectors }: Arguments, arena: Arena): void {
    if (count === 0) return
    const groups = rows === undefined ? numbers : takeIntegers(numbers, rows, count, arena)
    if (this.distinct === undefined) return this.#addRows(groups, count, vectors, arena)
    const fresh = arena.integers()
    const found = this.distinct.findNew(groups, count, vectors, fresh, arena)
    if (found === 0) return
    const own = vectors.map((vector) => vector.take(fresh, found, arena))
    this.#addRows(takeIntegers(groups, fresh, found, arena), found, own, arena)
  }

  #addRows(groups: Int32Array, count: number, vectors: readonly Vector[], arena: Arena): void {
    const call = this.#call
    if (!keepsRows(call) && !call.code.suspends) return this.#states.add(groups, count, vectors, arena)
    if (this.#kept.length === 0) this.#kept = vectors.map(() => new ColumnStore())
    for (let k = 0; k < vectors.length; k++) this.#kept[k].append(vectors[k], arena)
    const kept = (this.#keptGroups = withRoom(this.#keptGroups, this.#keptCount + count))
    for (let i = 0; i < count; i++) kept[this.#keptCount++] = groups[i]
  }

  addSaved(group: number, saved: unknown): void {
    this.#saved ??= new Map()
    this.#saved.set(group, [...(this.#saved.get(group) ?? []), saved])
  }

  /** Takes the steps that may be suspended, unless they wait for an order. Call it again after a suspension. */
  catchUp(): void {
    if (this.#keptCount === 0 || keepsRows(this.#call)) return
    for (; this.#at < this.#keptCount; this.#at++) this.#step(this.#at, -1, [])
    this.#kept = []
    this.#at = this.#keptCount = 0
  }

  /** Adds the deferred rows, and sorts the kept ones by group and order. Returns END, WAIT or YIELD. */
  endInput(x: Execution): Step {
    const step = this.distinct?.replay((...rows) => this.#addRows(...rows)) ?? END
    if (step !== END) return step
    const { order, direct, args } = this.#call
    if (this.#order !== undefined || this.#keptCount === 0) return END
    const first = direct === undefined ? args.length : 0
    this.#sort ??= new KeySort(this.#keptCount, [
      new NumberKey(this.#keptGroups),
      ...order.map((key, k) => keyColumn(this.#kept[first + k], key)),
    ])
    if (this.#sort.step(x) === YIELD) return YIELD
    this.#order = this.#sort.order
    return END
  }

  /** Returns the results of some groups, if they need no call of `finish`. */
  results(from: number, count: number, arena: Arena): Vector | undefined {
    return this.#saved === undefined && !this.#call.isPartial ? this.#states.results?.(from, count, arena) : undefined
  }

  /** Steps through the sorted rows of a group. Groups come in order. Returns END or YIELD, and may be suspended. */
  complete(x: Execution, group: number, direct: readonly Value[]): Step {
    const order = this.#order
    while (order !== undefined && this.#at < order.length && this.#keptGroups[order[this.#at]] === group) {
      const before = this.#at > 0 && this.#keptGroups[order[this.#at - 1]] === group ? order[this.#at - 1] : -1
      this.#step(order[this.#at], before, direct)
      this.#at++
      if (x.tick()) return YIELD
    }
    return END
  }

  /** @param before the group's previous row, or -1 */
  #step(row: number, before: number, direct: readonly Value[]): void {
    const { code, strict, args, hypothetical, order } = this.#call
    const { states } = this.#states as ObjectStates
    const group = this.#keptGroups[row]
    const kept = this.#kept
    const width = this.#call.direct === undefined ? args.length : kept.length
    if (width === 1 && !hypothetical) {
      const value = kept[0].valueAt(row)
      if (!strict || value !== null) states[group] = code.step(states[group], value)
      return
    }
    if (width === 2 && !hypothetical) {
      const a = kept[0].valueAt(row)
      const b = kept[1].valueAt(row)
      if (!strict || (a !== null && b !== null)) states[group] = code.step(states[group], a, b)
      return
    }
    const values: Value[] = []
    for (let k = 0; k < width; k++) values.push(kept[k].valueAt(row))
    if (hypothetical) {
      const compare = (other: (k: number) => Value): number =>
        order.reduce((found, key, k) => found || cellOrder(key)(values[k], other(k)), 0)
      const isNew = before < 0 || compare((k) => kept[k].valueAt(before)) !== 0
      states[group] = code.step(
        states[group],
        compare((k) => direct[k]),
        isNew,
      )
    } else if (!strict || !values.includes(null)) states[group] = code.step(states[group], ...values)
  }

  /** May be suspended. */
  finish(x: Execution, group: number, direct: readonly Value[]): Value {
    const { code } = this.#call
    let state = this.#states.stateOf(group)
    for (const saved of this.#saved?.get(group) ?? []) state = code.partial!.merge(state, saved, plainContext(x.types))
    return direct.length === 0 ? code.finish(state, x.types) : code.finish(state, x.types, ...direct)
  }
}
