/** One aggregate call for all groups: its FILTER, DISTINCT and ORDER BY, around its states. */
import { END, type Step, YIELD } from '../../../base/index.ts'
import { int4Oid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import { plainContext, type Type, type Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { keyPart } from '../operators/distinct.ts'
import { KeySort } from '../operators/incremental-sort.ts'
import { keyColumn, NumberKey } from '../operators/sort-keys.ts'
import { cellOrder } from '../operators/sort-order.ts'
import type { Arena } from '../vector/arena.ts'
import type { Batch } from '../vector/batch.ts'
import { ColumnStore, withRoom } from '../vector/column-store.ts'
import { evaluate, trueRows } from '../vector/evaluate.ts'
import { firstRows, KeyTable } from '../vector/key-table.ts'
import { numberVector, takeIntegers, type Vector } from '../vector/vector.ts'
import type { AggregateCall } from './calls.ts'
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
  readonly #call: AggregateCall
  readonly #states: States
  #seen: KeyTable | undefined
  /** Of presorted DISTINCT: the last row's group and values. */
  #last: string | undefined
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

  constructor(x: Execution, call: AggregateCall) {
    this.#call = call
    this.#states = keepsRows(call) || call.code.suspends ? new ObjectStates(call, x.types) : statesOf(call, x.types)
  }

  /** About how much memory it takes. */
  get size(): number {
    let size = this.#states.size + (this.#seen?.size ?? 0) + 32 * this.#keptCount
    for (const column of this.#kept) size += column.size
    return size
  }

  release(): void {
    this.#seen?.release()
  }

  grow(groups: number): void {
    this.#states.grow(groups)
  }

  /** @param hasKeys otherwise all rows are in group 0 */
  add(numbers: Int32Array, args: Arguments, hasKeys: boolean, arena: Arena): void {
    const call = this.#call
    let { count, vectors } = args
    let groups = args.rows === undefined ? numbers : takeIntegers(numbers, args.rows, count, arena)
    if (call.distinct && count > 0) {
      const rows = arena.integers()
      const distinct = this.#findNew(groups, count, vectors.slice(0, call.args.length), hasKeys, rows, arena)
      count = distinct
      groups = takeIntegers(groups, rows, count, arena)
      vectors = vectors.map((vector) => vector.take(rows, distinct, arena))
    }
    if (count === 0) return
    if (!keepsRows(call) && !call.code.suspends) return this.#states.add(groups, count, vectors, arena)
    if (this.#kept.length === 0) this.#kept = vectors.map(() => new ColumnStore())
    for (const [k, column] of this.#kept.entries()) column.append(vectors[k], arena)
    this.#keptGroups = withRoom(this.#keptGroups, this.#keptCount + count)
    this.#keptGroups.set(groups.subarray(0, count), this.#keptCount)
    this.#keptCount += count
  }

  /** Writes the rows whose values are new in their group, and returns their count. */
  #findNew(
    groups: Int32Array,
    count: number,
    args: Vector[],
    hasKeys: boolean,
    rows: Int32Array,
    arena: Arena,
  ): number {
    const { argTypes, presorted } = this.#call
    if (presorted) {
      let found = 0
      for (let i = 0; i < count; i++) {
        const key = groups[i] + args.map((arg, k) => keyPart(arg.valueAt(i), argTypes[k])).join('')
        if (key !== this.#last) rows[found++] = i
        this.#last = key
      }
      return found
    }
    let types: readonly Type[] = argTypes
    if (hasKeys) {
      const numbers = arena.numbers()
      for (let i = 0; i < count; i++) numbers[i] = groups[i]
      args.push(numberVector('number', numbers, undefined, count))
      types = [...argTypes, builtinType(int4Oid)!]
    }
    const seen = (this.#seen ??= KeyTable.take(args.length))
    const known = seen.count
    rows.set(firstRows(seen.insert(args, types, count, arena), count, known, arena).subarray(0, seen.count - known))
    return seen.count - known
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

  /** Sorts the kept rows by group and order. Returns END or YIELD. */
  sort(x: Execution): Step {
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
