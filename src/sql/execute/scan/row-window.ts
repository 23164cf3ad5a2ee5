/**
 * Fetches the rows of many index entries in key order, and returns them in the order of the index. Rows of one block then
 * cost one cache miss between them.
 */
import { END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { type EntryBatch, recordHeader, sortedOffsets } from '../../../storage/index.ts'
import type { Execution } from '../execution.ts'
import { suffixStart } from '../included-columns.ts'
import { rowKeyOf } from './key-scan.ts'

const absent = -1
const unfetched = -2

export class RowWindow {
  count = 0
  /** The next row to return. */
  at = 0
  /** After `row` returns ROW: the tuple begins at `start` in `tuples`. */
  readonly tuples = new ByteWriter(1 << 16)
  start = 0
  end = 0
  timestamp = 0
  readonly #storage: number
  /** The row key suffixes, as records of a sorted run whose tags are their numbers. */
  readonly #keys = new ByteWriter(1 << 16)
  readonly #keyStarts: number[] = []
  readonly #starts: number[] = []
  readonly #ends: number[] = []
  readonly #timestamps: number[] = []
  #order: Int32Array | undefined
  #fetched = 0

  constructor(storage: number) {
    this.#storage = storage
  }

  get isFetching(): boolean {
    return this.#order !== undefined
  }

  clear(): void {
    this.count = this.at = this.#fetched = 0
    this.#order = undefined
    this.#keys.reset()
    this.tuples.reset()
  }

  /** Adds the entries of a batch, from one on. */
  add({ slabs, slab, valueStart, valueEnd, count }: EntryBatch, from: number): void {
    const keys = this.#keys
    for (let i = from; i < count; i++) {
      const { bytes } = slabs[slab[i]]
      const start = suffixStart(bytes, valueStart[i])
      this.#keyStarts[this.count] = keys.length
      this.#starts[this.count] = unfetched
      keys.u16(valueEnd[i] - start)
      keys.u32(0)
      keys.u32(this.count++)
      keys.range(bytes, start, valueEnd[i])
    }
  }

  key(i: number): Uint8Array {
    const { bytes, view } = this.#keys.slab
    const start = this.#keyStarts[i] + recordHeader
    return rowKeyOf(this.#storage, bytes, start, start + view.getUint16(start - recordHeader))
  }

  /** Copies the rows until they take `maxBytes`: ROW, WAIT or YIELD. */
  copyRows(x: Execution, maxBytes: number): Step {
    const { view } = this.#keys.slab
    const order = (this.#order ??= sortedOffsets(view, this.#keys.length, this.count))
    for (const { tx } = x; this.#fetched < this.count && this.tuples.length < maxBytes; this.#fetched++) {
      if (x.tick()) return YIELD
      const i = view.getUint32(order[this.#fetched] + 6)
      const step = tx.get(this.key(i))
      if (step === WAIT) {
        x.blocker = tx.blocker
        return WAIT
      }
      const { slab, valueStart, valueEnd, timestamp } = tx.found
      this.#starts[i] = step === END ? absent : this.tuples.length
      this.#timestamps[i] = timestamp
      if (step === ROW) this.tuples.range(slab.bytes, valueStart, valueEnd)
      this.#ends[i] = this.tuples.length
    }
    return ROW
  }

  /** Looks at row `at`: ROW, END if it does not exist, or WAIT if it has to be fetched by its key. */
  row(): Step {
    this.start = this.#starts[this.at]
    this.end = this.#ends[this.at]
    this.timestamp = this.#timestamps[this.at]
    return this.start === unfetched ? WAIT : this.start === absent ? END : ROW
  }
}
