/**
 * Window functions. Input arrives sorted by partition and order keys. Partitions are kept in memory or on disk: one, and those
 * that end in the same batch. A row is returned as soon as its results depend on no unread row, since the input may never end.
 *
 *   kept columns   │ registers read above │ arguments of function 1, its filter │ arguments of function 2, … │
 *
 * Not here: the functions' states (window-calls.ts), frames' bounds (window-frame.ts), where rows are kept (row-store.ts).
 */

import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { boolOid } from '../../types/oids.ts'
import type { Type, Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { Arena, ascending } from '../vector/arena.ts'
import type { Batch } from '../vector/batch.ts'
import { DeferredError } from '../vector/deferred-error.ts'
import { evaluateAll } from '../vector/evaluate.ts'
import { batchRows } from '../vector/rows.ts'
import { type Expression, registerExpression } from '../vector/term.ts'
import { newValues, type Vector, valueVector } from '../vector/vector.ts'
import { KeptRows, notHere } from './row-store.ts'
import { type RunKey, SortedInput } from './sorted-input.ts'
import { type Call, MovingAggregate, PartitionCall, turn, type WindowFunction } from './window-calls.ts'
import { type FrameOptions, Frames, incomplete, PeerGroups } from './window-frame.ts'

export interface WindowOptions extends FrameOptions {
  readonly partition: readonly RunKey[]
  readonly functions: readonly WindowFunction[]
  readonly offsetUses: ReadonlySet<number>
  /** Types of registers, for spilling. */
  readonly typeOfRegister: (register: number) => Type | undefined
  readonly isOrderVisible: () => boolean
}

/** A batch of the input, of which the rows from `from` on are not kept yet. */
interface Arrived {
  readonly vectors: readonly Vector[]
  /** See `equalKeys`. */
  readonly equal: Int32Array
  readonly count: number
  readonly arena: Arena
  from: number
}

/** A batch of the output, whose results are known up to `row` and, of that row, up to `call`. */
interface Leaving {
  readonly batch: Batch
  readonly results: Value[][]
  row: number
  call: number
  bytes: number
}

export class WindowOperator extends SortedInput {
  readonly options: WindowOptions
  readonly #outputs: readonly number[]
  readonly #arena = new Arena()
  readonly #inputFailure = new DeferredError()
  #registers: number[] = []
  /** The kept columns. */
  #columns: readonly Expression[] = []
  /** Where each function's arguments begin among them. */
  #argsAt: number[] = []
  #types: readonly (Type | undefined)[] | undefined
  #rows: KeptRows | undefined
  /** The first row of each kept partition after the first. */
  #starts: number[] = []
  #partition = 0
  #peers = new PeerGroups()
  #frames: Frames | undefined
  #calls: Call[] = []
  #arrived: Arrived | undefined
  #leaving: Leaving | undefined
  /** The kept partitions are whole. */
  #whole = false
  /** Otherwise: the number of kept rows at which their results are tried again. */
  #retryAt = 1
  #inputEnded = false
  #at = 0
  #returned = 0

  constructor(input: Operator, options: WindowOptions) {
    const { partition, order, frame, functions } = options
    const hasPeers = frame.mode !== 'rows' || frame.exclude !== 'none' || functions.some((f) => f.window !== undefined)
    super(input, hasPeers ? [...partition, ...order] : partition, options.isOrderVisible)
    this.options = options
    this.#outputs = functions.map((f) => f.output)
  }
  override produces(): readonly number[] {
    return [...this.input.produces(), ...this.#outputs]
  }
  override require(needed: ReadonlySet<number>): void {
    const { order, functions, offsetUses, startInRange, endInRange } = this.options
    const produced = this.input.produced()
    const above = [...this.needed, ...needed, ...offsetUses].filter((r) => produced.has(r))
    // RANGE offsets are relative to the first column, which may be of an outer query.
    this.#registers = [...new Set((startInRange ?? endInRange) ? [order[0].register, ...above] : above)]
    const columns = this.#registers.map(registerExpression)
    this.#argsAt = functions.map(({ args, filter }) => {
      const start = columns.length
      columns.push(...args, ...(filter === undefined ? [] : [filter]))
      return start
    })
    this.#columns = columns
    this.#types = undefined
    super.require(needed, [...offsetUses, ...columns.flatMap(({ uses }) => [...uses])])
  }
  override open(x: Execution): void {
    this.#reset(x)
    this.#types ??= this.#cellTypes(x)
    super.open(x)
  }
  #cellTypes(x: Execution): readonly (Type | undefined)[] {
    const { typeOfRegister, functions } = this.options
    const { types } = x.types
    const cells = this.#registers.map((r) => typeOfRegister(r))
    for (const f of functions) {
      cells.push(...f.args.map((_, i) => types.type(f.site.argTypes[i])))
      if (f.filter !== undefined) cells.push(types.type(boolOid))
    }
    return cells
  }
  nextBatch(x: Execution): Step {
    if (this.#rows?.waiting) return this.#wait(x)
    if (this.#leaving === undefined) this.#arena.advance()
    try {
      for (;;) {
        const count = this.#rows?.count ?? 0
        if (this.#at < count && (this.#whole || count >= this.#retryAt)) {
          const step = this.#emit(x)
          if (step !== END) return step
          this.#retryAt = 2 * count - this.#at
        }
        if (this.#whole) this.#dropPartitions(x)
        const step = this.#fill(x)
        this.#whole = step === END && this.#rows !== undefined
        if (step !== ROW && !this.#whole) return step
      }
    } catch (thrown) {
      if (thrown === notHere) return this.#wait(x)
      if (thrown === turn) return YIELD
      throw thrown
    }
  }
  #wait(x: Execution): Step {
    x.blocker = this.#rows
    return WAIT
  }
  /** Takes in rows. Returns END if the kept partitions are whole, or there are none. */
  #fill(x: Execution): Step {
    if (this.#inputEnded) return END
    if (this.#arrived === undefined) {
      this.#inputFailure.raise()
      const step = this.reader.nextBatch(x)
      this.#inputEnded = step === END
      if (step !== ROW) return step
      const batch = this.reader.batch!
      const vectors = evaluateAll(x, batch, this.#columns, this.#inputFailure)
      const count = vectors[0]?.count ?? batch.count
      this.#arrived = { vectors, equal: this.equalKeys(batch), count, arena: batch.arena, from: 0 }
    }
    const { equal, count, from } = this.#arrived
    // The batch's last partition may go on in the next one.
    let end = count - 1
    while (end >= from && equal[end] >= this.options.partition.length) end--
    if (end === from && this.#rows !== undefined) return END
    this.#keep(x, this.#arrived, end > from ? end : count)
    if (end > from) return END
    this.#arrived = undefined
    return this.#rows!.overflows(x) ? this.#wait(x) : ROW
  }
  #keep(x: Execution, arrived: Arrived, to: number): void {
    const { vectors, equal, count, arena, from } = arrived
    const rows = (this.#rows ??= new KeptRows(this.#types))
    const peers = this.#peers
    const { bytes } = peers
    for (let i = from, row = rows.count; i < to; i++, row++) {
      if (equal[i] < this.keys.length) peers.add(row)
      if (equal[i] < this.options.partition.length && row > 0) this.#starts.push(row)
    }
    x.grow(peers.bytes - bytes)
    const part = to - from === count ? undefined : ascending.subarray(from)
    rows.append(x, part ? vectors.map((vector) => vector.take(part, to - from, arena)) : vectors, to - from, arena)
    arrived.from = to
  }
  #begin(x: Execution): Frames {
    const rows = this.#rows!
    for (const register of this.options.offsetUses) {
      const column = this.#registers.indexOf(register)
      if (column >= 0) x.r[register] = rows.valueAt(x, 0, column)
    }
    const frames = new Frames(this.options, x, rows, 0, this.#peers)
    this.#calls = this.options.functions.map(
      (f, i) => new (f.window === undefined ? MovingAggregate : PartitionCall)(f, this.#argsAt[i], rows, frames),
    )
    return frames
  }
  /** Returns END if the next row's results depend on unread rows. */
  #emit(x: Execution): Step {
    const frames = (this.#frames ??= this.#begin(x))
    frames.isOpen = !this.#whole
    frames.limit = this.#starts[this.#partition] ?? this.#rows!.count
    if (this.#leaving === undefined) {
      const most = this.isOrderVisible() ? 1 : batchRows(x, this.rowGoal, this.#returned)
      const batch = this.#rows!.batchAt(x, this.#at, most, this.#registers, this.#arena)
      if (batch === undefined) return this.#wait(x)
      this.#leaving = { batch, results: this.#calls.map(() => newValues(batch.count)), row: 0, call: 0, bytes: 0 }
    }
    const leaving = this.#leaving
    try {
      this.#compute(x, leaving)
    } catch (error) {
      if (error !== incomplete && leaving.row === 0) throw error
      if (error !== incomplete) this.#arena.defer(error)
    }
    this.#leaving = undefined
    const { batch, results, row: count } = leaving
    if (count === 0) return END
    const vectors = results.map((values) => valueVector(count < batch.count ? values.slice(0, count) : values))
    this.batch = batch.slice(0, count).with(this.#outputs, vectors)
    this.#at += count
    this.#returned += count
    return ROW
  }
  #compute(x: Execution, leaving: Leaving): void {
    const { results, batch } = leaving
    const calls = this.#calls
    const frames = this.#frames!
    // A row that was interrupted is finished at any size, since a batch without rows would end the partition.
    while (leaving.row < batch.count && (leaving.call > 0 || leaving.bytes < knobs.maxBatchValueBytes)) {
      const i = leaving.row
      if (this.#at + i === frames.limit) {
        frames.first = frames.limit
        frames.limit = this.#starts[++this.#partition] ?? this.#rows!.count
      }
      for (; leaving.call < calls.length; leaving.call++) {
        const own = results[leaving.call]
        const result = (own[i] = calls[leaving.call].compute(x, this.#at + i))
        if (typeof result !== 'number' && (i === 0 || result !== own[i - 1])) leaving.bytes += valueBytes(result)
      }
      leaving.call = 0
      leaving.row++
      if (x.tick()) throw turn
    }
  }
  #dropPartitions(x: Execution): void {
    if (this.#rows === undefined) return
    this.#rows.close(x)
    for (const call of this.#calls) x.shrink(call.bytes)
    x.shrink(this.#peers.bytes)
    this.#rows = this.#frames = undefined
    this.#calls = []
    this.#starts = []
    this.#peers = new PeerGroups()
    this.#whole = false
    this.#at = this.#partition = 0
    this.#retryAt = 1
  }
  #reset(x: Execution): void {
    this.#dropPartitions(x)
    this.#arena.release()
    this.#inputFailure.clear()
    this.#arrived = this.#leaving = undefined
    this.#inputEnded = false
    this.#returned = 0
  }
  override close(x: Execution): void {
    super.close(x)
    this.#reset(x)
  }
  describe(): NodeDescription {
    return { name: 'WindowAgg' }
  }
}
