/**
 * A scan of a transaction that has written in the scanned storage: the engine's entries merged with the overlay's.
 *
 *   engine   a    c d     f          overlay   b   c'  ✗d          result   a b c' f
 *
 * Scans of untouched spans use the engine's cursor as it is.
 */
import { END, ROW, type Step, WAIT } from '../base/index.ts'
import type { EngineCursor, EntryBatch, Slab, Span } from '../storage/index.ts'
import { type Overlay, storageId } from './overlay.ts'
import type { KeyWalk } from './sorted-keys.ts'

export const batchCapacity = 1024
const capacity = batchCapacity

export class MergedBatch implements EntryBatch {
  count = 0
  readonly slabs: Slab[] = []
  readonly slab = new Uint16Array(capacity)
  readonly keyStart = new Int32Array(capacity)
  readonly keyEnd = new Int32Array(capacity)
  readonly valueStart = new Int32Array(capacity)
  readonly valueEnd = new Int32Array(capacity)
  readonly timestamps = new Float64Array(capacity)

  reset(): void {
    this.count = 0
    this.slabs.length = 0
  }

  add(slab: Slab, keyStart: number, keyEnd: number, valueStart: number, valueEnd: number, timestamp: number): void {
    const n = this.slabs.length
    if (n === 0 || this.slabs[n - 1] !== slab) this.slabs.push(slab)
    const i = this.count++
    this.slab[i] = this.slabs.length - 1
    this.keyStart[i] = keyStart
    this.keyEnd[i] = keyEnd
    this.valueStart[i] = valueStart
    this.valueEnd[i] = valueEnd
    this.timestamps[i] = timestamp
  }
}

/**
 * The engine's cursor over a span of one storage, with what the transaction has written there.
 *
 * @param before statement number: only versions of earlier statements are seen.
 */
export function withOwnWrites(
  cursor: EngineCursor,
  overlay: Overlay,
  { start, end }: Span,
  before: number,
  reverse: boolean,
): EngineCursor {
  const storage = storageId(start)
  if (!overlay.hasStorage(storage)) return cursor
  const own = overlay.walk(storage, keyText(start, 0, start.length), end && keyText(end, 0, end.length), reverse)
  return own === undefined ? cursor : new MergedCursor(cursor, overlay, storage, own, before)
}

class MergedCursor implements EngineCursor {
  readonly batch = new MergedBatch()
  readonly #engine: EngineCursor
  readonly #overlay: Overlay
  readonly #storage: number
  readonly #before: number
  readonly #own: KeyWalk
  #engineAt = 0
  #engineKey: string | undefined
  #engineDone = false

  constructor(engine: EngineCursor, overlay: Overlay, storage: number, own: KeyWalk, before: number) {
    this.#engine = engine
    this.#overlay = overlay
    this.#storage = storage
    this.#own = own
    this.#before = before
  }

  next(limit = capacity): Step {
    const out = this.batch
    out.reset()
    const most = Math.min(limit, capacity)
    while (out.count < most) {
      if (this.#engineKey === undefined && !this.#engineDone) {
        if (this.#engineAt >= this.#engine.batch.count) {
          // The engine's next batch overwrites the last: hand out first what refers to it.
          if (out.count > 0) return ROW
          const step = this.#engine.next()
          if (step === WAIT) return WAIT
          this.#engineAt = 0
          if (step === END) {
            this.#engineDone = true
            this.#engine.batch.count = 0
          }
        }
        if (!this.#engineDone) this.#engineKey = this.#readEngineKey()
      }
      const own = this.#own.key
      const theirs = this.#engineKey
      if (own === undefined && theirs === undefined) break
      if (own !== undefined && (theirs === undefined || own === theirs || own < theirs !== this.#own.reverse)) {
        this.#own.advance()
        const version = this.#overlay.version(this.#storage, own, this.#before)
        // Not written before this statement: the engine's version, if any, shows.
        if (version === undefined) continue
        if (own === theirs) this.#skipEngine()
        if (version.valueStart >= 0) {
          out.add(
            version.slab,
            version.keyStart,
            version.keyEnd,
            version.valueStart,
            version.valueEnd,
            Number.MAX_SAFE_INTEGER,
          )
        }
        continue
      }
      const b = this.#engine.batch
      const i = this.#engineAt
      out.add(b.slabs[b.slab[i]], b.keyStart[i], b.keyEnd[i], b.valueStart[i], b.valueEnd[i], b.timestamps[i])
      this.#skipEngine()
    }
    return out.count > 0 ? ROW : END
  }

  seek(key: Uint8Array): void {
    this.#own.seek(keyText(key, 0, key.length))
    this.#engine.seek(key)
    this.#engineAt = 0
    this.#engine.batch.count = 0
    this.#engineKey = undefined
    this.#engineDone = false
  }

  ready(): Promise<void> {
    return this.#engine.ready()
  }

  close(): void {
    this.#engine.close()
  }

  #readEngineKey(): string {
    const b = this.#engine.batch
    const i = this.#engineAt
    return keyText(b.slabs[b.slab[i]].bytes, b.keyStart[i], b.keyEnd[i])
  }

  #skipEngine(): void {
    this.#engineAt++
    this.#engineKey = undefined
  }
}

/** Memory of a short array, which V8 keeps among its objects, has to move before Node may read it: that takes longer. */
const short = Buffer.allocUnsafeSlow(64)

/** A key as a string of its bytes: what maps are keyed by; compares as the bytes do. */
export function keyText(bytes: Uint8Array, start: number, end: number): string {
  const length = end - start
  if (length <= short.length) {
    for (let i = 0; i < length; i++) short[i] = bytes[start + i]
    return short.toString('latin1', 0, length)
  }
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1')
}

/** The key that a text stands for. */
export function textKey(text: string): Uint8Array {
  return Buffer.from(text, 'latin1')
}
