/** A cursor over a table's rows that puts their out-of-line values back into them, a bounded amount at a time. */
import { assert, knobs, ROW, type Step, WAIT } from '../../../base/index.ts'
import { copyOf, hasOutOfLine } from '../../../encoding/index.ts'
import type { ColumnsRead, EngineCursor, EntryBatch, Slab } from '../../../storage/index.ts'
import { MergedBatch } from '../../../transaction/index.ts'
import type { LargeValueReader, Waiter } from '../large-values.ts'

export function anyOutOfLine({ count, slabs, slab, valueStart }: EntryBatch): boolean {
  if (slabs.every(({ columns }) => columns !== undefined)) return false
  for (let i = 0; i < count;) {
    const number = slab[i]
    const { bytes, columns } = slabs[number]
    if (columns === undefined) {
      if (hasOutOfLine(bytes, valueStart[i++])) return true
    } else while (i < count && slab[i] === number) i++
  }
  return false
}

/** Whether a row has out-of-line values. */
export function isIncomplete({ bytes, columns }: Slab, start: number): boolean {
  return columns === undefined && hasOutOfLine(bytes, start)
}

export class AssemblingCursor implements EngineCursor {
  readonly batch = new MergedBatch()
  /** By entry of the batch: its position in the source's batch. */
  sources: readonly number[] = []
  readonly #source: Omit<EngineCursor, 'seek'>
  readonly #reader: LargeValueReader
  readonly #waiter: Waiter
  readonly #rejects: ((slab: Slab, start: number) => boolean) | undefined
  /** The source's entries that are not yet returned. */
  #at = 0
  #count: number
  /** Grows with each batch, because the consumer may want only the first rows. */
  #batchBytes = 1
  #filling: Generator<Step, void, void> | undefined
  #blocker: Waiter['blocker']

  /**
   * @param source its current batch comes first
   * @param waiter the one that `reader` was given
   * @param rejects tells from a tuple without its large values that the scan will drop it
   */
  constructor(
    source: Omit<EngineCursor, 'seek'>,
    reader: LargeValueReader,
    waiter: Waiter,
    rejects?: (slab: Slab, start: number) => boolean,
  ) {
    this.#source = source
    this.#reader = reader
    this.#waiter = waiter
    this.#rejects = rejects
    this.#count = source.batch.count
  }

  next(limit?: number, acceptsColumns?: boolean, columns?: ColumnsRead): Step {
    if (this.#filling === undefined && this.#at === this.#count) {
      const step = this.#source.next(limit, acceptsColumns, columns)
      this.#blocker = this.#source
      if (step !== ROW) return step
      this.#at = 0
      this.#count = this.#source.batch.count
    }
    this.#filling ??= this.#fill()
    if (!this.#filling.next().done) {
      this.#blocker = this.#waiter.blocker
      return WAIT
    }
    this.#filling = undefined
    // If all rows were rejected, the caller checks for a cancellation before it asks again.
    this.#blocker = undefined
    return this.batch.count > 0 ? ROW : WAIT
  }

  *#fill(): Generator<Step, void, void> {
    const { slabs, slab, keyStart, keyEnd, valueStart, valueEnd, timestamps } = this.#source.batch
    const keyOf = (i: number): Uint8Array => copyOf(slabs[slab[i]].bytes, keyStart[i], keyEnd[i])
    const chosen: number[] = []
    for (let bytes = 0; this.#at < this.#count && bytes < this.#batchBytes; this.#at++) {
      const i = this.#at
      const from = slabs[slab[i]]
      if (isIncomplete(from, valueStart[i])) {
        const wanted = this.#reader.wanted(from.bytes, valueStart[i])
        if (wanted.size > 0 && this.#rejects?.(from, valueStart[i])) continue
        for (const { length } of wanted.values()) bytes += length
        if (wanted.size > 0) this.#reader.prefetch(keyOf(i), from.bytes, valueStart[i])
      }
      chosen.push(i)
    }
    this.#batchBytes = Math.min(knobs.maxAssembledBatchBytes, Math.max(32 * 1024, 4 * this.#batchBytes))
    this.batch.reset()
    this.sources = chosen
    for (const i of chosen) {
      const from = slabs[slab[i]]
      if (!isIncomplete(from, valueStart[i])) {
        this.batch.add(from, keyStart[i], keyEnd[i], valueStart[i], valueEnd[i], timestamps[i])
        continue
      }
      const key = keyOf(i)
      const tuple = copyOf(from.bytes, valueStart[i], valueEnd[i])
      const whole = yield* this.#reader.assemble(key, tuple, timestamps[i], key.length)
      whole.bytes.set(key)
      this.batch.add(whole, 0, key.length, key.length, whole.bytes.length, timestamps[i])
    }
  }

  seek(): void {
    assert(false, 'rows with large values are only scanned')
  }

  ready(): Promise<void> {
    return this.#blocker?.ready() ?? Promise.resolve()
  }

  close(): void {
    this.#source.close()
  }
}
