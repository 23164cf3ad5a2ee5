/**
 * All versions of a span of the memory engine, read from a fork of its map, which later writes do not change.
 *
 * Not here: reads at a timestamp (memory-cursor.ts).
 */
import { assert, END, ROW, type Step } from '../base/index.ts'
import type { EngineCursor, EntryBatch, Span } from './engine.ts'
import { batchCapacity, returnBatch, type SlabBatch, takeBatch } from './entry-batch.ts'
import { compareKeys, inSpan } from './key-order.ts'
import { push } from './memory-cursor.ts'
import type { MemoryMap } from './memory-map.ts'

export class MemoryVersionCursor implements EngineCursor {
  readonly #rows: MemoryMap
  readonly #span: Span
  /** The next key, or a bound below it. */
  #key: Uint8Array
  /** How many of its versions have been returned. */
  #returned = 0
  #batch: SlabBatch | undefined = takeBatch()

  constructor(rows: MemoryMap, span: Span) {
    this.#rows = rows.fork()
    this.#span = span
    this.#key = span.start
  }

  get batch(): EntryBatch {
    assert(this.#batch !== undefined, 'a closed cursor is not read')
    return this.#batch
  }

  next(limit: number = batchCapacity): Step {
    const batch = this.#batch
    assert(batch !== undefined, 'a closed cursor is not read')
    batch.clear()
    const most = Math.min(limit, batchCapacity)
    let from = this.#returned
    this.#rows.ascend(this.#key, false, ({ key, versions }) => {
      if (!inSpan(this.#span, key)) return false
      while (from < versions.length && batch.count < most) push(batch, versions[from++])
      this.#key = key
      this.#returned = from
      from = 0
      return batch.count < most
    })
    return batch.count > 0 ? ROW : END
  }

  seek(key: Uint8Array): void {
    this.#key = compareKeys(key, this.#span.start) < 0 ? this.#span.start : Uint8Array.from(key)
    this.#returned = 0
  }

  ready(): Promise<void> {
    return Promise.resolve()
  }

  close(): void {
    if (this.#batch) returnBatch(this.#batch)
    this.#batch = undefined
  }
}
