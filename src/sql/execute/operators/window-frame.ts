/**
 * Which of the kept rows are a row's peers and its frame. Rows are asked about in their order, so bounds that depend
 * on values only ever move forward; to go back to an earlier row starts them anew.
 *
 * Not here: what is computed over a frame (window.ts).
 */
import { DbError } from '../../../base/index.ts'
import type { Frame } from '../../query.ts'
import type { Value } from '../../types/type.ts'
import type { Eval, Execution } from '../execution.ts'
import type { KeptRows } from './row-store.ts'
import type { SortKey } from './sort-order.ts'

/** Thrown where a result depends on rows that have not been read yet. */
export const incomplete = Symbol('incomplete')

/** Groups of rows that are equal in the window's order: where each begins. */
export class PeerGroups {
  #starts: number[] = []
  #count = 0
  #last = 0

  add(firstRow: number): void {
    this.#starts[this.#count++] = firstRow
  }
  get count(): number {
    return this.#count
  }
  /** Bytes kept. */
  get bytes(): number {
    return 8 * this.#count
  }
  start(group: number): number {
    return this.#starts[group]
  }
  /** @param last the result for the last group */
  end(group: number, last: number): number {
    return group + 1 < this.#count ? this.#starts[group + 1] : last
  }
  of(row: number): number {
    const starts = this.#starts
    const next = this.#last + 1
    if (row >= starts[this.#last]) {
      if (next >= this.#count || row < starts[next]) return this.#last
      if (next + 1 >= this.#count || row < starts[next + 1]) {
        this.#last = next
        return next
      }
    }
    let low = 0
    let high = this.#count - 1
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if (starts[middle] <= row) low = middle
      else high = middle - 1
    }
    this.#last = low
    return low
  }
}

type InRange = (...args: any[]) => boolean

export interface FrameOptions {
  readonly frame: Frame
  readonly order: readonly SortKey[]
  readonly startOffset: Eval | undefined
  readonly endOffset: Eval | undefined
  /** RANGE offsets: in_range(value, base, offset, sub, less). */
  readonly startInRange: InRange | undefined
  readonly endInRange: InRange | undefined
}

/** How far the search for a bound has come. */
interface Pointer {
  row: number
  at: number
}

export class Frames {
  /** The current partition's first row, and the row after its last kept one. */
  first = 0
  limit = 0
  /** Whether the partition may go on after `limit`. */
  isOpen = false
  readonly excludes: boolean
  readonly #options: FrameOptions
  readonly #x: Execution
  readonly #rows: KeptRows
  readonly #orderAt: number
  readonly #peers: PeerGroups
  readonly #startOffset: Value
  readonly #endOffset: Value
  readonly #startPointer: Pointer = { row: 0, at: 0 }
  readonly #endPointer: Pointer = { row: 0, at: 0 }

  /** @param orderAt where in a row the value stands that RANGE offsets are relative to. */
  constructor(options: FrameOptions, x: Execution, rows: KeptRows, orderAt: number, peers: PeerGroups) {
    this.#options = options
    this.#x = x
    this.#rows = rows
    this.#orderAt = orderAt
    this.#peers = peers
    this.excludes = options.frame.exclude !== 'none'
    this.#startOffset = this.#offset(options.startOffset, 'starting')
    this.#endOffset = this.#offset(options.endOffset, 'ending')
  }
  peersStart(row: number): number {
    return this.#peers.start(this.#peers.of(row))
  }
  peersEnd(row: number): number {
    return this.clamp(this.#peers.end(this.#peers.of(row), this.limit + 1))
  }
  /** Limits a bound to the partition. Throws `incomplete` if that is not known so far. */
  clamp(bound: number): number {
    if (bound <= this.limit) return bound
    if (this.isOpen) throw incomplete
    return this.limit
  }
  #offset(e: Eval | undefined, which: string): Value {
    if (e === undefined) return undefined
    const value = e(this.#x)
    if (value === null) throw new DbError('null_value_not_allowed', `frame ${which} offset must not be null`)
    if (this.#options.frame.mode !== 'range' && value < 0) {
      throw new DbError('invalid_preceding_or_following_size', `frame ${which} offset must not be negative`)
    }
    return value
  }
  start(row: number): number {
    return this.clamp(this.#bound(row, this.#options.frame.start, true))
  }
  end(row: number): number {
    return this.clamp(this.#bound(row, this.#options.frame.end, false))
  }
  /** Returns more than `limit` for a bound that does not lie within the partition's kept rows. */
  #bound(row: number, bound: Frame['start'], isStart: boolean): number {
    const { mode } = this.#options.frame
    const { first } = this
    const beyond = this.limit + 1
    switch (bound.kind) {
      case 'unbounded preceding':
        return first
      case 'unbounded following':
        return beyond
      case 'current':
        if (mode === 'rows') return isStart ? row : row + 1
        return isStart ? this.peersStart(row) : this.#peers.end(this.#peers.of(row), beyond)
    }
    const offset = isStart ? this.#startOffset : this.#endOffset
    const preceding = bound.kind === 'preceding'
    if (mode === 'rows') {
      const at = preceding ? row - Number(offset) : row + Number(offset)
      return Math.max(first, isStart ? at : at + 1)
    }
    if (mode === 'groups') {
      const group = this.#peers.of(row) + (preceding ? -Number(offset) : Number(offset))
      const wanted = isStart ? group : group + 1
      if (wanted < 0) return first
      return wanted >= this.#peers.count ? beyond : Math.max(first, this.#peers.start(wanted))
    }
    return this.#rangeBound(row, preceding, offset, isStart)
  }
  #rangeBound(row: number, preceding: boolean, offset: Value, isStart: boolean): number {
    const { startInRange, endInRange, order } = this.#options
    const inRange = (isStart ? startInRange : endInRange)!
    const at = this.#orderAt
    const base = this.#rows.valueAt(this.#x, row, at)
    if (base === null) return isStart ? this.peersStart(row) : this.peersEnd(row)
    const { descending, nullsFirst } = order[0]
    const count = this.limit
    const sub = preceding !== descending
    const less = isStart ? descending : !descending
    // Values in order: for a start, skip those before base ± offset; for an end, take those up to it.
    const pointer = isStart ? this.#startPointer : this.#endPointer
    if (row < pointer.row || pointer.at < this.first) pointer.at = this.first
    pointer.row = row
    for (; pointer.at < count; pointer.at++) {
      const value = this.#rows.valueAt(this.#x, pointer.at, at)
      if (value === null) {
        if (nullsFirst) continue
        break
      }
      const inside = inRange(value, base, offset, sub, less, this.#x.types)
      if (isStart ? inside : !inside) break
    }
    return pointer.at < count ? pointer.at : count + 1
  }
  /** Whether EXCLUDE takes a row out of another one's frame. */
  excluded(row: number, other: number): boolean {
    switch (this.#options.frame.exclude) {
      case 'current':
        return other === row
      case 'group':
        return other >= this.peersStart(row) && other < this.peersEnd(row)
      case 'ties':
        return other !== row && other >= this.peersStart(row) && other < this.peersEnd(row)
      default:
        return false
    }
  }
  /** How many rows a row's frame has, exclusions left out. */
  rows(row: number): number {
    const from = this.start(row)
    const to = Math.max(from, this.end(row))
    if (!this.excludes) return to - from
    let n = 0
    for (let i = from; i < to; i++) if (!this.excluded(row, i)) n++
    return n
  }
  /** Returns the n-th row of a row's frame, or -1. */
  row(row: number, n: number): number {
    const from = this.start(row)
    const end = this.#bound(row, this.#options.frame.end, false)
    const to = Math.min(end, this.limit)
    if (!this.excludes && from + n < to) return from + n
    for (let i = from, left = n; this.excludes && i < to; i++) if (!this.excluded(row, i) && left-- === 0) return i
    this.clamp(end)
    return -1
  }
}
