/**
 * A scan of a transaction that has written in the scanned storage: the engine's entries merged with the overlay's.
 *
 *   engine   a    c d     f          overlay   b   c'  ✗d          result   a b c' f
 *
 * Scans of untouched spans use the engine's cursor as it is.
 */
import { END, ROW, type Step, storageOfKey, WAIT } from '../base/index.ts'
import {
  type ColumnsRead,
  type EngineCursor,
  type EntryBatch,
  rebuildEntry,
  type Slab,
  type Span,
} from '../storage/index.ts'
import { compareRanges } from './buffer/key-table.ts'
import type { Overlay } from './buffer/overlay.ts'
import { OwnWrites } from './buffer/own-writes.ts'

export const batchCapacity = 1024
const capacity = batchCapacity
/** Most scans are short, and V8 allocates arrays of up to 64 bytes much faster than larger ones. */
const firstCapacity = 8
/** Estimate: below this, a loop is faster than the calls that copy arrays. */
const minCopiedEntries = 64

export class MergedBatch implements EntryBatch {
  count = 0
  readonly slabs: Slab[] = []
  slab = new Uint16Array(firstCapacity)
  keyStart = new Int32Array(firstCapacity)
  keyEnd = new Int32Array(firstCapacity)
  valueStart = new Int32Array(firstCapacity)
  valueEnd = new Int32Array(firstCapacity)
  timestamps = new Float64Array(firstCapacity)

  reset(): void {
    this.count = 0
    while (this.slabs.length > 0) this.slabs.pop()
  }

  add(slab: Slab, keyStart: number, keyEnd: number, valueStart: number, valueEnd: number, timestamp: number): void {
    const n = this.slabs.length
    if (n === 0 || this.slabs[n - 1] !== slab) this.slabs.push(slab)
    const i = this.count++
    if (i === this.slab.length) this.#grow()
    this.slab[i] = this.slabs.length - 1
    this.keyStart[i] = keyStart
    this.keyEnd[i] = keyEnd
    this.valueStart[i] = valueStart
    this.valueEnd[i] = valueEnd
    this.timestamps[i] = timestamp
  }

  /** Adds the entries [from, to) of a batch whose slabs have the same numbers here. */
  addAll(batch: EntryBatch, from: number, to: number): void {
    let at = this.count
    this.count += to - from
    if (this.count > this.slab.length) this.#grow()
    if (to - from >= minCopiedEntries) {
      this.slab.set(batch.slab.subarray(from, to), at)
      this.keyStart.set(batch.keyStart.subarray(from, to), at)
      this.keyEnd.set(batch.keyEnd.subarray(from, to), at)
      this.valueStart.set(batch.valueStart.subarray(from, to), at)
      this.valueEnd.set(batch.valueEnd.subarray(from, to), at)
      this.timestamps.set(batch.timestamps.subarray(from, to), at)
      return
    }
    for (let i = from; i < to; i++, at++) {
      this.slab[at] = batch.slab[i]
      this.keyStart[at] = batch.keyStart[i]
      this.keyEnd[at] = batch.keyEnd[i]
      this.valueStart[at] = batch.valueStart[i]
      this.valueEnd[at] = batch.valueEnd[i]
      this.timestamps[at] = batch.timestamps[i]
    }
  }

  #grow(): void {
    this.slab = filled(new Uint16Array(capacity), this.slab)
    this.keyStart = filled(new Int32Array(capacity), this.keyStart)
    this.keyEnd = filled(new Int32Array(capacity), this.keyEnd)
    this.valueStart = filled(new Int32Array(capacity), this.valueStart)
    this.valueEnd = filled(new Int32Array(capacity), this.valueEnd)
    this.timestamps = filled(new Float64Array(capacity), this.timestamps)
  }
}

function filled<T extends Uint16Array | Int32Array | Float64Array>(to: T, from: T): T {
  to.set(from)
  return to
}

/**
 * The engine's cursor over a span of one storage, with what the transaction has written there.
 *
 * @param before statement number: only versions of earlier statements are seen.
 */
export function withOwnWrites(
  cursor: EngineCursor,
  overlay: Overlay,
  span: Span,
  before: number,
  reverse: boolean,
): EngineCursor {
  const own = OwnWrites.open(overlay, storageOfKey(span.start), span, before, reverse)
  return own === undefined ? cursor : new MergedCursor(cursor, own, reverse)
}

/** For entries that were fetched by column, when the caller no longer accepts columns. */
function addAsRows(out: MergedBatch, batch: EntryBatch, from: number, to: number): void {
  for (let i = from; i < to; i++) {
    const keys = batch.slabs[batch.slab[i]]
    if (keys.columns === undefined) out.addAll(batch, i, i + 1)
    else {
      const { slab, start, end } = rebuildEntry(keys, batch.keyStart[i], batch.keyEnd[i], batch.valueStart[i])
      const keyEnd = start + batch.keyEnd[i] - batch.keyStart[i]
      out.add(slab, start, keyEnd, keyEnd, end, batch.timestamps[i])
    }
  }
}

class MergedCursor implements EngineCursor {
  readonly batch = new MergedBatch()
  readonly #engine: EngineCursor
  readonly #own: OwnWrites
  readonly #direction: number
  #engineAt = 0
  #engineCount = 0
  /** Grows, because own deletions may hide any number of the engine's entries. */
  #engineLimit = 16
  #blocker: { ready(): Promise<void> }
  #engineDone = false
  /** Whether the engine's batch may have columnar entries. */
  #engineHasColumns = false

  constructor(engine: EngineCursor, own: OwnWrites, reverse: boolean) {
    this.#engine = engine
    this.#blocker = engine
    this.#own = own
    this.#direction = reverse ? -1 : 1
  }

  next(limit = capacity, acceptsColumns = false, columns?: ColumnsRead): Step {
    const out = this.batch
    out.reset()
    const most = Math.min(limit, capacity)
    const own = this.#own
    let ownStep: Step | undefined
    while (out.count < most) {
      if (this.#engineAt === this.#engineCount && !this.#engineDone) {
        // The engine's next batch overwrites the last: hand out first what refers to it.
        if (out.count > 0) return ROW
        out.reset()
        this.#blocker = this.#engine
        const step = this.#engine.next(Math.max(most, this.#engineLimit), acceptsColumns, columns)
        this.#engineHasColumns = acceptsColumns
        if (step === WAIT) return WAIT
        this.#engineLimit = Math.min(capacity, 8 * this.#engineLimit)
        this.#engineAt = 0
        this.#engineDone = step === END
        this.#engineCount = step === END ? 0 : this.#engine.batch.count
      }
      ownStep ??= own.current()
      if (ownStep === WAIT) {
        this.#blocker = own
        return out.count > 0 ? ROW : WAIT
      }
      if (ownStep === END && this.#engineDone) break
      const b = this.#engine.batch
      const i = this.#engineAt
      if (out.count === 0 && out.slabs.length === 0 && !this.#engineDone)
        for (const slab of b.slabs) out.slabs.push(slab)
      const order = ownStep === END ? 1 : this.#engineDone ? -1 : this.#orderOf(b, i)
      if (order > 0) {
        const end = Math.min(this.#engineCount, i + most - out.count)
        this.#engineAt = ownStep === END ? end : this.#gallop(b, i, end)
        if (acceptsColumns || !this.#engineHasColumns) out.addAll(b, i, this.#engineAt)
        else addAsRows(out, b, i, this.#engineAt)
        continue
      }
      const { slab, keyStart, keyEnd, valueEnd } = own
      if (valueEnd >= 0) out.add(slab, keyStart, keyEnd, keyEnd, valueEnd, Number.MAX_SAFE_INTEGER)
      if (order === 0) this.#engineAt++
      ownStep = undefined
      own.advance()
    }
    return out.count > 0 ? ROW : END
  }

  /** Positive if the engine's entry comes before the current own write. */
  #orderOf(batch: EntryBatch, i: number): number {
    const own = this.#own
    const { bytes } = batch.slabs[batch.slab[i]]
    return (
      this.#direction *
      compareRanges(own.slab.bytes, own.keyStart, own.keyEnd, bytes, batch.keyStart[i], batch.keyEnd[i])
    )
  }

  /** Returns the first entry in (from, end) that does not come before the current own write, or `end`. */
  #gallop(batch: EntryBatch, from: number, end: number): number {
    let low = from + 1
    let high = low
    for (let step = 1; high < end && this.#orderOf(batch, high) > 0; step *= 4) {
      low = high + 1
      high += step
    }
    if (high > end) high = end
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#orderOf(batch, middle) > 0) low = middle + 1
      else high = middle
    }
    return low
  }

  seek(key: Uint8Array): void {
    this.#own.seek(key)
    this.#engine.seek(key)
    this.#engineAt = 0
    this.#engineCount = 0
    this.#engineDone = false
  }

  ready(): Promise<void> {
    return this.#blocker.ready()
  }

  close(): void {
    this.#engine.close()
  }
}
