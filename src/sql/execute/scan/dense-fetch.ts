/**
 * Fetches the rows of a list of keys with one cursor, if they lie in order and close together, as those of a time
 * range or of one parent often do. A row then costs a comparison instead of a search of the LSM tree.
 */
import { END, knobs, probe, ROW, type Step, successor, WAIT, YIELD } from '../../../base/index.ts'
import { copyOf } from '../../../encoding/index.ts'
import { compareAt, type EngineCursor, recordHeader, type Slab } from '../../../storage/index.ts'
import type { MergedBatch } from '../../../transaction/index.ts'
import type { Execution } from '../execution.ts'

/** Estimate: the rows that a cursor passes in the time of one search. */
const rowsPerSearch = 4

export class DenseFetch {
  readonly cursor: EngineCursor
  readonly #keys: DataView
  readonly #sign: number
  /** The next row of the cursor's batch, and its row count. */
  #at = 0
  #count = 0
  /** The rows that the cursor may still read. Each match earns more. */
  #credit = 4 * rowsPerSearch

  /**
   * Returns undefined unless the keys ascend or descend.
   * @param starts of the keys, which lie in the slab as the records of a sorted run
   */
  static open(
    { tx }: Execution,
    { bytes, view }: Slab,
    starts: readonly number[],
    count: number,
  ): DenseFetch | undefined {
    // SERIALIZABLE would record the rows between them as read.
    if (count < knobs.minDenseFetchRows || tx.isolation === 'serializable') return undefined
    const lengthOf = (i: number): number => view.getUint16(starts[i] - recordHeader)
    let sign = 0
    for (let i = 1; i < count; i++) {
      const direction = Math.sign(compareAt(view, starts[i], lengthOf(i), view, starts[i - 1], lengthOf(i - 1)))
      if (direction * sign < 0) return undefined
      sign ||= direction
    }
    const [start, last] = (sign < 0 ? [count - 1, 0] : [0, count - 1]).map((i) =>
      copyOf(bytes, starts[i], starts[i] + lengthOf(i)),
    )
    probe('denseFetch')
    return new DenseFetch(tx.cursor({ start, end: successor(last) }, { reverse: sign < 0 }), view, sign || 1)
  }

  private constructor(cursor: EngineCursor, keys: DataView, sign: number) {
    this.cursor = cursor
    this.#keys = keys
    this.#sign = sign
  }

  /**
   * Adds the row of the next key to `out`. Returns ROW, WAIT, END if the caller has to fetch it by its key, or YIELD if the
   * cursor must move and `out` has rows, which may lie in the cursor's batch.
   * @param left the keys from this one on
   */
  find(x: Execution, out: MergedBatch, start: number, length: number, left: number, acceptsColumns: boolean): Step {
    for (const { cursor } = this; ;) {
      for (; this.#at < this.#count; this.#at++) {
        const { slabs, slab, keyStart, keyEnd, valueStart, valueEnd, timestamps } = cursor.batch
        const i = this.#at
        const from = slabs[slab[i]]
        const order = this.#sign * compareAt(from.view, keyStart[i], keyEnd[i] - keyStart[i], this.#keys, start, length)
        if (order > 0) return END
        if (order < 0) continue
        this.#credit += rowsPerSearch
        out.add(from, keyStart[i], keyEnd[i], valueStart[i], valueEnd[i], timestamps[i])
        return ROW
      }
      if (this.#credit <= 0) return END
      if (out.count > 0) return YIELD
      const step = cursor.next(Math.min(this.#credit, left), acceptsColumns)
      if (step === WAIT) {
        x.blocker = cursor
        return WAIT
      }
      this.#at = 0
      this.#count = step === ROW ? cursor.batch.count : 0
      this.#credit = step === ROW ? this.#credit - this.#count : 0
    }
  }
}
