/** The groups of one grouping set: their keys, the columns of their first rows, and an aggregator for each call. */
import { END, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { type Arena, ascending, zeros } from '../vector/arena.ts'
import { BareBatch, type Batch } from '../vector/batch.ts'
import { JoinedBatch, RowStore } from '../vector/column-store.ts'
import { firstRows, KeyTable } from '../vector/key-table.ts'
import { constantVector, newValues, type Vector, valueVector } from '../vector/vector.ts'
import { Aggregator, type Arguments } from './aggregator.ts'
import type { AggregateCall } from './calls.ts'

export interface GroupLayout {
  readonly calls: readonly AggregateCall[]
  /** The set's keys: their positions among all keys, their types and their registers. */
  readonly keys: readonly number[]
  readonly types: readonly Type[]
  readonly outputs: readonly number[]
  /** `outputs`, and the registers that are taken from a group's first row. */
  readonly kept: readonly number[]
  /** The registers of the calls, and then of the constants. */
  readonly computed: readonly number[]
  /** The keys that the set leaves out, and GROUPING(). */
  readonly constants: readonly (readonly [register: number, value: Value])[]
}

export class Groups {
  readonly layout: GroupLayout
  readonly aggregators: readonly Aggregator[]
  /** The next group to return. */
  returned = 0
  readonly #table: KeyTable | undefined
  readonly #rows: RowStore
  /** The results in progress: by call, then the next group and call, and that call's direct arguments. */
  #results: Value[][] | undefined
  #group = 0
  #call = 0
  #direct: readonly Value[] | undefined

  constructor(x: Execution, layout: GroupLayout) {
    this.layout = layout
    this.aggregators = layout.calls.map((call) => new Aggregator(x, call, layout.keys.length > 0))
    this.#table = layout.keys.length === 0 ? undefined : KeyTable.take(layout.keys.length)
    this.#rows = new RowStore(layout.kept)
  }

  release(): void {
    this.#table?.release()
    for (const aggregator of this.aggregators) aggregator.distinct?.release()
  }

  get count(): number {
    return this.#rows.count
  }

  /** About how much memory they take. */
  get size(): number {
    let size = (this.#table?.size ?? 0) + this.#rows.size
    for (const aggregator of this.aggregators) size += aggregator.size
    return size
  }

  /** Returns each row's group, and adds the new ones. @param all the keys of all sets */
  insert(batch: Batch, all: readonly Vector[]): Int32Array {
    const { keys, types, outputs, kept } = this.layout
    const { count, arena } = batch
    const own = keys.map((k) => all[k])
    const numbers = this.#table?.insert(own, types, count, arena) ?? zeros
    const added = (this.#table?.count ?? 1) - this.count
    if (added === 0) return numbers
    if (kept.length === 0) this.#rows.count++
    else this.#rows.append(batch.with(outputs, own).select(firstRows(numbers, count, this.count, arena), added))
    for (const aggregator of this.aggregators) aggregator.grow(this.count)
    return numbers
  }

  /** Returns each row's group, or -1. */
  find(batch: Batch, all: readonly Vector[]): Int32Array {
    const { keys, types } = this.layout
    return (
      this.#table?.find(
        keys.map((k) => all[k]),
        types,
        batch.count,
        batch.arena,
      ) ?? this.insert(batch, all)
    )
  }

  add(numbers: Int32Array, args: readonly Arguments[], arena: Arena): void {
    for (let c = 0; c < args.length; c++) this.aggregators[c].add(numbers, args[c], arena)
  }

  /** A set without keys has one group, even without rows. */
  addEmptyGroup(arena: Arena): void {
    if (this.#table !== undefined || this.count > 0) return
    this.#rows.appendNulls(arena)
    for (const aggregator of this.aggregators) aggregator.grow(1)
  }

  /** Gives `taker` the next groups before `end`. It may be suspended. */
  nextBatch(x: Execution, end: number, most: number, arena: Arena, taker: { batch: Batch | undefined }): Step {
    const { aggregators, returned: from } = this
    const { calls, constants, kept, computed } = this.layout
    if (from === end) return END
    for (const aggregator of aggregators) {
      const step = aggregator.endInput(x)
      if (step !== END) return step
    }
    let count = this.#results?.[0].length ?? Math.min(end - from, most)
    const ready = aggregators.map((aggregator) => aggregator.results(from, count, arena))
    let vectors = ready as Vector[]
    if (ready.includes(undefined)) {
      this.#results ??= calls.map(() => newValues(count))
      try {
        if (this.#finish(x, count, ready) === YIELD) return YIELD
      } catch (error) {
        if (this.#group === 0) throw error
        arena.defer(error)
        count = this.#group
      }
      vectors = this.#results.map((values, c) =>
        count < values.length
          ? valueVector((ready[c]?.boxed() ?? values).slice(0, count))
          : (ready[c] ?? valueVector(values)),
      )
      this.#results = undefined
      this.#group = this.#call = 0
    }
    const rows = from === 0 ? ascending : arena.integers()
    if (from > 0) for (let i = 0; i < count; i++) rows[i] = from + i
    this.returned += count
    for (const [, value] of constants) vectors.push(constantVector(value, count))
    const bare = new BareBatch(count, arena, x.r, computed, vectors)
    taker.batch = kept.length === 0 ? bare : new JoinedBatch(bare, this.#rows, rows, arena)
    return ROW
  }

  #finish(x: Execution, count: number, ready: readonly (Vector | undefined)[]): Step {
    const { calls } = this.layout
    for (; this.#group < count; this.#group++, this.#call = 0) {
      const group = this.returned + this.#group
      for (; this.#call < calls.length; this.#call++) {
        const c = this.#call
        if (ready[c] !== undefined) continue
        this.#direct ??= calls[c].direct === undefined ? noValues : this.#directArguments(x, group, calls[c])
        if (this.aggregators[c].complete(x, group, this.#direct) === YIELD) return YIELD
        this.#results![c][this.#group] = this.aggregators[c].finish(x, group, this.#direct)
        this.#direct = undefined
      }
    }
    return END
  }

  #directArguments(x: Execution, group: number, call: AggregateCall): Value[] {
    this.#rows.load(group, x.r)
    for (const [register, value] of this.layout.constants) x.r[register] = value
    return call.args.map((arg) => arg.eval(x))
  }
}

const noValues: readonly Value[] = []
