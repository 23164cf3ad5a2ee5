/**
 * A scan of a transaction that has written in the scanned storage: the engine's entries merged with the overlay's.
 *
 *   engine   a    c d     f          overlay   b   c'  ✗d          result   a b c' f
 *
 * Scans of untouched spans use the engine's cursor as it is.
 */
import { END, ROW, type Step, storageOfKey, WAIT } from '../base/index.ts'
import type { EngineCursor, EntryBatch, Slab, Span } from '../storage/index.ts'
import { compareRanges } from './buffer/key-table.ts'
import type { Overlay } from './buffer/overlay.ts'
import { OwnWrites } from './buffer/own-writes.ts'

export const batchCapacity = 1024
const capacity = batchCapacity
/** Most scans are short, and V8 allocates arrays of up to 64 bytes much faster than larger ones. */
const firstCapacity = 8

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
    this.slabs.length = 0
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

  constructor(engine: EngineCursor, own: OwnWrites, reverse: boolean) {
    this.#engine = engine
    this.#blocker = engine
    this.#own = own
    this.#direction = reverse ? -1 : 1
  }

  next(limit = capacity): Step {
    const out = this.batch
    out.reset()
    const most = Math.min(limit, capacity)
    const own = this.#own
    let ownStep: Step | undefined
    while (out.count < most) {
      if (this.#engineAt === this.#engineCount && !this.#engineDone) {
        // The engine's next batch overwrites the last: hand out first what refers to it.
        if (out.count > 0) return ROW
        this.#blocker = this.#engine
        const step = this.#engine.next(Math.max(most, this.#engineLimit))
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
      let order = ownStep === END ? 1 : -1
      if (ownStep === ROW && !this.#engineDone) {
        const { bytes } = b.slabs[b.slab[i]]
        order =
          this.#direction * compareRanges(own.slab.bytes, own.keyStart, own.keyEnd, bytes, b.keyStart[i], b.keyEnd[i])
      }
      if (order > 0) {
        out.add(b.slabs[b.slab[i]], b.keyStart[i], b.keyEnd[i], b.valueStart[i], b.valueEnd[i], b.timestamps[i])
        this.#engineAt++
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
