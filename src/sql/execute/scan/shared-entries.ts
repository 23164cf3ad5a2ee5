/**
 * The entries of an inverted index that rows have under each of several tokens. Under one token they stand in the order of
 * the rows' keys, so cursors that move forwards together find them:
 *
 *   mid   1  4  7  8          the first cursor's batch, in which only 4 and 8 stay
 *   ddl   2  4  5  8  9
 *
 * A token that takes more effort than it spares, as it leaves out few rows or has very many, is not looked at any further.
 *
 * Not here: choosing tokens (indexes/inverted/tokens.ts), fetching rows (index-scan.ts).
 */
import { END, ROW, type Step, WAIT } from '../../../base/index.ts'
import type { EngineCursor, EntryBatch } from '../../../storage/index.ts'

/** Entries that are read at once, at first and later. */
const leastEntries = 16
const mostEntries = 1024
/** How many entries are read while one row is fetched, about. */
const entriesPerRow = 64
/** Rows' worth of effort that may be in vain. */
const patience = 64

/** Where the entry of a row is, by the end of the row's key. */
function entryKey(start: Uint8Array, bytes: Uint8Array, from: number, to: number): Uint8Array {
  const key = new Uint8Array(start.length + to - from)
  key.set(start)
  key.set(bytes.subarray(from, to), start.length)
  return key
}

/** Entries under another token, up to where they have been read. */
class Other {
  readonly cursor: EngineCursor
  readonly #start: Uint8Array
  #at = 0
  #count = 0
  #sought = false
  /** Nothing is there behind what was asked for last. */
  ended = false
  /** The current entry is behind what was asked for last. */
  #ahead = false
  #limit = leastEntries
  /** In fetched rows: what reading has cost, and what it has spared. */
  #effort = 0
  #spared = 0

  /** @param start what the keys of the cursor's entries begin with */
  constructor(cursor: EngineCursor, start: Uint8Array) {
    this.cursor = cursor
    this.#start = start
  }

  get isWorthIt(): boolean {
    return this.#effort <= this.#spared + patience
  }

  /** Whether it has the row whose key ends like this: ROW, END, WAIT. Rows are asked for in their order. */
  has(bytes: Uint8Array, start: number, end: number): Step {
    for (;;) {
      if (this.#at === this.#count) {
        const step = this.#read(bytes, start, end)
        if (step === END) this.#spared++
        if (step !== ROW) return step
      }
      const order = this.#compare(bytes, start, end)
      this.#ahead = order > 0
      if (order === 0) return ROW
      if (order > 0) {
        this.#spared++
        return END
      }
      this.#at++
    }
  }

  /** The next batch, from that row on. */
  #read(bytes: Uint8Array, start: number, end: number): Step {
    if (this.ended) return END
    if (!this.#sought) {
      this.cursor.seek(entryKey(this.#start, bytes, start, end))
      this.#sought = true
    }
    const step = this.cursor.next(this.#limit)
    if (step === WAIT) return WAIT
    this.#effort += 1 + this.#limit / entriesPerRow
    this.#limit = Math.min(mostEntries, this.#limit * 2)
    this.#sought = false
    this.#at = 0
    this.#count = step === ROW ? this.cursor.batch.count : 0
    this.ended = step === END
    return step
  }

  /** Moves a cursor of another token on to the current entry's row, if that is behind what was asked for last. */
  lead(cursor: EngineCursor, start: Uint8Array): void {
    if (!this.#ahead) return
    const { slabs, slab, valueStart, valueEnd } = this.cursor.batch
    cursor.seek(entryKey(start, slabs[slab[this.#at]].bytes, valueStart[this.#at], valueEnd[this.#at]))
  }

  /** Entries' values are the tails of rows' keys. */
  #compare(bytes: Uint8Array, start: number, end: number): number {
    const { batch } = this.cursor
    const own = batch.slabs[batch.slab[this.#at]].bytes
    const ownStart = batch.valueStart[this.#at]
    const ownLength = batch.valueEnd[this.#at] - ownStart
    const shorter = Math.min(ownLength, end - start)
    for (let i = 0; i < shorter; i++) {
      const difference = own[ownStart + i] - bytes[start + i]
      if (difference !== 0) return difference
    }
    return ownLength - (end - start)
  }
}

/** A batch may be empty: then others may have their turn before the next. */
export class SharedEntries implements Omit<EngineCursor, 'seek'> {
  readonly #first: EngineCursor
  readonly #start: Uint8Array
  readonly #others: Other[]
  /** Which of the others is being compared with; -1: the first cursor's next batch is wanted. */
  #with = -1
  /** The entry of the batch that is compared next, and how many stay. */
  #at = 0
  #kept = 0
  #waiting: EngineCursor

  constructor(
    first: EngineCursor,
    start: Uint8Array,
    others: readonly { readonly cursor: EngineCursor; readonly start: Uint8Array }[],
  ) {
    this.#first = first
    this.#start = start
    this.#others = others.map(({ cursor, start }) => new Other(cursor, start))
    this.#waiting = first
  }

  get batch(): EntryBatch {
    return this.#first.batch
  }

  next(limit?: number): Step {
    if (this.#with < 0) {
      this.#waiting = this.#first
      const step = this.#first.next(limit)
      if (step !== ROW) return step
      this.#with = 0
    }
    while (this.#with < this.#others.length) {
      const other = this.#others[this.#with]
      if (!this.#keepShared(other)) return WAIT
      if (other.isWorthIt) this.#with++
      else {
        other.cursor.close()
        this.#others.splice(this.#with, 1)
      }
    }
    this.#with = -1
    if (this.batch.count > 0) return ROW
    if (this.#others.some((other) => other.ended)) return END
    // Only the first of the others has seen the whole batch.
    this.#others[0]?.lead(this.#first, this.#start)
    return ROW
  }

  /** Leaves in the batch what the other one has, too. False: it has to wait, and to be called again. */
  #keepShared(other: Other): boolean {
    const { batch } = this
    for (; this.#at < batch.count; this.#at++) {
      const { bytes } = batch.slabs[batch.slab[this.#at]]
      const step = other.has(bytes, batch.valueStart[this.#at], batch.valueEnd[this.#at])
      if (step === WAIT) {
        this.#waiting = other.cursor
        return false
      }
      if (step === ROW) this.#keep()
    }
    batch.count = this.#kept
    this.#at = 0
    this.#kept = 0
    return true
  }

  #keep(): void {
    const b = this.batch
    const from = this.#at
    const to = this.#kept++
    b.slab[to] = b.slab[from]
    b.keyStart[to] = b.keyStart[from]
    b.keyEnd[to] = b.keyEnd[from]
    b.valueStart[to] = b.valueStart[from]
    b.valueEnd[to] = b.valueEnd[from]
    b.timestamps[to] = b.timestamps[from]
  }

  ready(): Promise<void> {
    return this.#waiting.ready()
  }

  close(): void {
    this.#first.close()
    for (const { cursor } of this.#others) cursor.close()
  }
}
