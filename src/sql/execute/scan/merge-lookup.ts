/** Looks up sorted keys with one cursor, as a merge join does. It seeks only when a batch of entries is used up. */
import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { copyOf } from '../../../encoding/index.ts'
import {
  batchCapacity,
  type ColumnsRead,
  compareAt,
  compareKeys,
  type EngineCursor,
  type EntryBatch,
  type ExternalSorter,
  prefixEnd,
  type RunCursor,
  RunMerge,
  type Slab,
} from '../../../storage/index.ts'
import type { Execution } from '../execution.ts'

/** Estimate: the entries that cost as much to read as the seek before them. */
const minBatch = 4
/** Estimate: the entries that may be skipped for each match, if no tuples are rebuilt and the caller prepares each batch. */
const columnReach = 128

/** Finds the newest versions of the entries that begin with each key. Of equal keys, the first gets them. */
export class MergeLookup {
  /** After ROW: entry `at` of the batch begins with the record's key. */
  batch!: EntryBatch
  at = -1
  record!: RunCursor
  /** Set if some key has no entry, or the lookup has given up. */
  hasMisses = false
  /** Set if the keys lie too far apart for a scan at another node. */
  hasGivenUp = false
  /** While set, `next` returns YIELD instead of replacing `batch`. */
  keepsBatch = false
  readonly #columns: ColumnsRead | undefined
  readonly #keys: RunMerge
  readonly #cursor: EngineCursor
  readonly #firstRequest: number
  readonly #high: Uint8Array
  #count = 0
  /** The entries of the batch that have matched, and the keys that have been passed. */
  #hits = 0
  #passed = 0
  #limit = 16 * minBatch
  #isReading = false
  #isMatch = false
  /** The last key that had an entry. */
  #lastSlab: Slab | undefined
  #lastStart = 0
  #lastLength = 0

  /**
   * @param keys finished, not empty, and within one storage
   * @param columns the caller reads only these, and accepts column blocks
   */
  constructor(x: Execution, keys: ExternalSorter, columns?: ColumnsRead) {
    this.#columns = columns
    const [start, high] = keys.bounds()
    this.#keys = new RunMerge(keys.runs)
    this.#high = high
    this.#cursor = x.tx.cursor({ start, end: prefixEnd(high) }, { latest: 'again' })
    this.#firstRequest = x.tx.run.requests
  }

  next(x: Execution): Step {
    if (this.#isMatch) this.at++
    this.#isMatch = false
    for (;;) {
      const step = this.#keys.current()
      if (step === WAIT) x.blocker = this.#keys
      if (step !== ROW) return step
      const record = (this.record = this.#keys.record)
      if (this.at < 0 || this.at >= this.#count) {
        const read = this.keepsBatch ? YIELD : this.#read(x)
        if (read === END) return this.#finish()
        if (read !== ROW) return read
      }
      const length = record.keyEnd - record.keyStart
      const order = this.#skipTo(record)
      if (order < 0) continue
      if (order === 0) {
        this.#lastSlab = record.slab
        this.#lastStart = record.keyStart
        this.#lastLength = length
        this.#hits++
        this.#isMatch = true
        return ROW
      }
      this.hasMisses ||= !this.#hadEntry(record)
      this.#keys.advance()
      if (++this.#passed % knobs.rowsPerClockCheck === 0 && x.spent) return YIELD
    }
  }

  /** Moves to the first entry that is not below the key, by a galloping search, and returns their order. -1 if there is none. */
  #skipTo(key: RunCursor): number {
    let low = this.at
    let high = this.#count
    let order = -1
    for (let stride = 1; low < high; stride *= 2) {
      const at = order < 0 ? Math.min(low + stride, high) - 1 : (low + high) >>> 1
      const found = this.#compare(at, key)
      if (found < 0) low = at + 1
      else {
        high = at
        order = found
      }
    }
    this.at = low
    return order
  }

  #compare(at: number, key: RunCursor): number {
    const { slabs, slab, keyStart, keyEnd } = this.batch
    const length = key.keyEnd - key.keyStart
    const prefix = Math.min(length, keyEnd[at] - keyStart[at])
    return compareAt(slabs[slab[at]].view, keyStart[at], prefix, key.slab.view, key.keyStart, length)
  }

  #hadEntry({ slab, keyStart, keyEnd }: RunCursor): boolean {
    const last = this.#lastSlab
    if (last === undefined) return false
    if (last === slab && keyStart === this.#lastStart) return true
    return compareAt(last.view, this.#lastStart, this.#lastLength, slab.view, keyStart, keyEnd - keyStart) === 0
  }

  /** The span ends with the highest key, so all keys have had entries if that one is the current one and has. */
  #finish(): Step {
    const { slab, keyStart, keyEnd } = this.record
    const isHighest = compareKeys(slab.bytes.subarray(keyStart, keyEnd), this.#high) === 0
    this.hasMisses ||= this.hasGivenUp || !isHighest || !this.#hadEntry(this.record)
    return END
  }

  #read(x: Execution): Step {
    if (!this.#isReading) {
      if (x.spent) return YIELD
      const { slab, keyStart, keyEnd } = this.record
      const requests = x.tx.run.requests - this.#firstRequest
      this.hasGivenUp = requests > knobs.maxSparseLookupRequests + this.#passed / 256
      if (this.hasGivenUp) return END
      const reach = this.#columns === undefined ? 8 : columnReach
      const isDense = reach * this.#hits >= this.#count || x.tx.isRemote('lock')
      this.#limit = isDense ? Math.min(batchCapacity, 4 * this.#limit) : Math.max(minBatch, this.#limit >> 2)
      // The current key may have further entries.
      if (this.at >= 0 && !this.#hadEntry(this.record)) this.#cursor.seek(copyOf(slab.bytes, keyStart, keyEnd))
      this.#isReading = true
    }
    const step = this.#cursor.next(this.#limit, this.#columns !== undefined, this.#columns)
    if (step === WAIT) {
      x.blocker = this.#cursor
      return WAIT
    }
    this.#isReading = false
    this.batch = this.#cursor.batch
    this.at = this.#hits = 0
    this.#count = step === ROW ? this.batch.count : 0
    return step
  }

  close(): void {
    this.#cursor.close()
  }
}
