/**
 * One window function over the kept partitions. Frames of aggregates move: rows that left are undone when the aggregate can,
 * else it starts at the frame's start. Work on a row may be broken off (a block must be read, the slice is over) and is
 * taken up where it was.
 */
import type { AggregateCode, CallSite, WindowCode, WindowPartition } from '../../functions/function.ts'
import type { Value } from '../../types/type.ts'
import { rowBytes } from '../../types/value-bytes.ts'
import type { Execution } from '../execution.ts'
import type { Expression } from '../vector/term.ts'
import type { KeptRows } from './row-store.ts'
import type { Frames } from './window-frame.ts'

export interface WindowFunction {
  readonly window: WindowCode | undefined
  readonly aggregate: AggregateCode | undefined
  readonly site: CallSite
  /** They are NULL for rows that fail the filter. */
  readonly args: readonly Expression[]
  readonly filter: Expression | undefined
  readonly output: number
}

/** Thrown where the slice is over. */
export const turn = Symbol('turn')

/** It is asked for its value at each row in turn. */
export interface Call {
  /** Throws `notHere`, `incomplete` and `turn`, and goes on where it was when asked again. */
  compute(x: Execution, row: number): Value
  /** What its state takes, accounted for with the execution. */
  readonly bytes: number
}

export class PartitionCall implements Call, WindowPartition {
  readonly bytes = 0
  current = 0
  readonly #call: WindowFunction
  readonly #argsAt: number
  readonly #kept: KeptRows
  readonly #frames: Frames
  #state: unknown
  /** The first row of the partition that the state is of. */
  #first = -1
  #x: Execution | undefined

  constructor(call: WindowFunction, argsAt: number, rows: KeptRows, frames: Frames) {
    this.#call = call
    this.#argsAt = argsAt
    this.#kept = rows
    this.#frames = frames
  }
  get rows(): number {
    return this.#frames.clamp(this.#frames.limit + 1) - this.#first
  }
  has(row: number): boolean {
    return row >= 0 && this.#frames.clamp(this.#first + row + 1) > this.#first + row
  }
  get peersStart(): number {
    return this.#frames.peersStart(this.#first + this.current) - this.#first
  }
  get peersEnd(): number {
    return this.#frames.peersEnd(this.#first + this.current) - this.#first
  }
  get frameRows(): number {
    return this.#frames.rows(this.#first + this.current)
  }
  frameRow(n: number): number {
    return this.#frames.row(this.#first + this.current, n) - this.#first
  }
  argument(index: number, row: number): Value {
    return this.#kept.valueAt(this.#x!, this.#first + row, this.#argsAt + index)
  }
  compute(x: Execution, row: number): Value {
    this.#x = x
    const { first } = this.#frames
    if (first !== this.#first) {
      this.#state = this.#call.window!.init(this.#call.site, x.types)
      this.#first = first
    }
    this.current = row - first
    return this.#call.window!.value(this, this.#state)
  }
}

export class MovingAggregate implements Call {
  bytes = 0
  readonly #call: WindowFunction
  readonly #argsAt: number
  readonly #rows: KeptRows
  readonly #frames: Frames
  readonly #code: AggregateCode
  #result: Value
  #state: unknown
  /** The state holds the rows from `#start` to `#end`. */
  #start = 0
  #end = 0
  /** The row under way, and its frame. */
  #row = -1
  #from = 0
  #to = 0
  /** The result is that of the state. */
  #finished = false
  readonly #args: Value[] = []

  constructor(call: WindowFunction, argsAt: number, rows: KeptRows, frames: Frames) {
    this.#call = call
    this.#argsAt = argsAt
    this.#rows = rows
    this.#frames = frames
    this.#code = call.aggregate!.moving ?? call.aggregate!
  }
  compute(x: Execution, row: number): Value {
    const code = this.#code
    const frames = this.#frames
    if (this.#row !== row) this.#enter(x, row)
    for (; this.#start < this.#from; this.#start++) {
      if (x.tick()) throw turn
      const args = this.#argsOf(x, this.#start)
      if (args !== undefined)
        this.#state = args.length === 1 ? code.unstep!(this.#state, args[0]) : code.unstep!(this.#state, ...args)
      this.#finished = false
    }
    for (; this.#end < this.#to; this.#end++) {
      if (x.tick()) throw turn
      if (frames.excludes && frames.excluded(row, this.#end)) continue
      const args = this.#argsOf(x, this.#end)
      if (args !== undefined)
        this.#state = args.length === 1 ? code.step(this.#state, args[0]) : code.step(this.#state, ...args)
      if (args !== undefined && code.collects) this.#count(x, rowBytes(args))
      this.#finished = false
    }
    if (!this.#finished) this.#result = code.finish(this.#state, x.types)
    this.#finished = true
    return this.#result
  }
  /** Begins a row: decides whether its frame goes on from the last one's. */
  #enter(x: Execution, row: number): void {
    const code = this.#code
    const from = this.#frames.start(row)
    const to = Math.max(from, this.#frames.end(row))
    const anew =
      this.#row < this.#frames.first ||
      this.#frames.excludes ||
      from < this.#start ||
      to < this.#end ||
      (from > this.#start && code.unstep === undefined) ||
      (from >= this.#end && from > this.#start)
    if (anew) {
      this.#state = code.init(this.#call.site, x.types)
      this.#count(x, -this.bytes)
      this.#start = from
      this.#end = from
      this.#finished = false
    }
    this.#from = from
    this.#to = to
    this.#row = row
  }
  #count(x: Execution, bytes: number): void {
    this.bytes += bytes
    x.grow(bytes)
  }
  /** Returns a row's arguments, valid until the next call. Undefined if the row does not count. */
  #argsOf(x: Execution, row: number): Value[] | undefined {
    const rows = this.#rows
    const { args, filter, aggregate } = this.#call
    const at = this.#argsAt
    if (filter !== undefined && rows.valueAt(x, row, at + args.length) !== true) return undefined
    const own = this.#args
    for (let i = 0; i < args.length; i++) {
      own[i] = rows.valueAt(x, row, at + i)
      if (own[i] === null && aggregate!.strict) return undefined
    }
    return own
  }
}
