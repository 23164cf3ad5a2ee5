/**
 * Fetches the rows of a batch of index entries with one cursor, if they lie in order and close together, as those of a time
 * range or of one parent often do. A row then costs a comparison instead of a search of the LSM tree.
 */
import { END, knobs, probe, ROW, type Step, successor, WAIT } from '../../../base/index.ts'
import { compareAt, type EngineCursor, type EntryBatch } from '../../../storage/index.ts'
import type { Execution } from '../execution.ts'
import { suffixStart } from '../included-columns.ts'
import { rowKeyOf } from './key-scan.ts'

/** Estimate: the rows that a cursor passes in the time of one search. */
const rowsPerSearch = 4

/** Compares a row key's suffix with that in entry `i`. */
function compareSuffix(view: DataView, start: number, end: number, entries: EntryBatch, i: number): number {
  const slab = entries.slabs[entries.slab[i]]
  const from = suffixStart(slab.bytes, entries.valueStart[i])
  return compareAt(view, start, end - start, slab.view, from, entries.valueEnd[i] - from)
}

export class DenseFetch {
  readonly cursor: EngineCursor
  /** After ROW: the row's position in the cursor's batch. */
  at = 0
  readonly #sign: number
  #count = 0
  /** The rows that the cursor may still read. Each match earns more. */
  #credit = 4 * rowsPerSearch

  /** Returns undefined unless the entries' rows ascend or descend. */
  static open({ tx }: Execution, storage: number, entries: EntryBatch): DenseFetch | undefined {
    const { slabs, slab, valueStart, valueEnd, count } = entries
    // SERIALIZABLE would record the rows between them as read.
    if (count < knobs.minDenseFetchRows || tx.isolation === 'serializable') return undefined
    const startOf = (i: number): number => suffixStart(slabs[slab[i]].bytes, valueStart[i])
    const direction = (i: number): number =>
      Math.sign(compareSuffix(slabs[slab[i]].view, startOf(i), valueEnd[i], entries, i - 1))
    const sign = direction(1)
    for (let i = 2; i < count; i++) if (direction(i) !== sign) return undefined
    const [start, last] = (sign < 0 ? [count - 1, 0] : [0, count - 1]).map((i) =>
      rowKeyOf(storage, slabs[slab[i]].bytes, startOf(i), valueEnd[i]),
    )
    probe('denseFetch')
    return new DenseFetch(tx.cursor({ start, end: successor(last) }, { reverse: sign < 0 }), sign || 1)
  }

  private constructor(cursor: EngineCursor, sign: number) {
    this.cursor = cursor
    this.#sign = sign
  }

  /** Moves to the row of entry `i`. Returns ROW, WAIT, or END if the caller has to fetch it by its key. */
  find(x: Execution, entries: EntryBatch, i: number): Step {
    for (const { cursor } = this; ; ) {
      for (; this.at < this.#count; this.at++) {
        const { slabs, slab, keyStart, keyEnd } = cursor.batch
        const order =
          this.#sign * compareSuffix(slabs[slab[this.at]].view, keyStart[this.at] + 4, keyEnd[this.at], entries, i)
        if (order === 0) this.#credit += rowsPerSearch
        if (order >= 0) return order === 0 ? ROW : END
      }
      if (this.#credit <= 0) return END
      const step = cursor.next(Math.min(this.#credit, entries.count - i), true)
      if (step === WAIT) {
        x.blocker = cursor
        return WAIT
      }
      this.at = 0
      this.#count = step === ROW ? cursor.batch.count : 0
      this.#credit = step === ROW ? this.#credit - this.#count : 0
    }
  }
}
