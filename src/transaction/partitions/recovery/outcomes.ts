/**
 * A replica's memory of recent transaction outcomes, and two low-water marks that bound what it has forgotten.
 *
 * A commit attempt has a start timestamp, which every leaseholder's clock passes before it decides the attempt. So an attempt
 * that started above a mark cannot be among the forgotten. Snapshots, splits and merges carry the marks, and a restart
 * derives them from the log.
 */
import { type HybridClock, knobs, type Timestamp } from '../../../base/index.ts'
import { ByteReader, ByteWriter } from '../../../encoding/index.ts'
import { uncertaintyMicros } from '../../../replication/index.ts'

export class Outcomes {
  /** At or above the timestamp of every forgotten commit. */
  commitMark: Timestamp = 0
  /** At or above the start of every forgotten aborted attempt. */
  abortMark: Timestamp = 0
  readonly #clock: HybridClock
  /** Commit timestamps, or 0 for an abort, with the index of the deciding entry. Oldest first. */
  readonly #recent = new Map<number, { readonly timestamp: Timestamp; readonly index: number }>()
  /** Older aborts, with a bound on their start. They stay until that bound is too old to reject a new attempt. */
  readonly #aborts = new Map<number, Timestamp>()
  /** Outcomes noted since old ones were last forgotten. */
  #notes = 0

  constructor(clock: HybridClock) {
    this.#clock = clock
  }

  /** Returns the commit timestamp, 0 for an abort, or undefined if the transaction is undecided or forgotten. */
  get(transaction: number): Timestamp | undefined {
    return this.#recent.get(transaction)?.timestamp ?? (this.#aborts.has(transaction) ? 0 : undefined)
  }

  note(transaction: number, timestamp: Timestamp, index: number): void {
    this.#recent.delete(transaction)
    this.#recent.set(transaction, { timestamp, index })
    // A map's iterator first skips all deleted entries, so outcomes are forgotten in batches.
    if (++this.#notes <= knobs.keptOutcomes >> 6) return
    this.#notes = 0
    for (const [old, outcome] of this.#recent) {
      // The index of an attached partition stands still.
      if (Math.max(index - outcome.index, this.#recent.size - 1) <= knobs.keptOutcomes) break
      this.#recent.delete(old)
      this.commitMark = Math.max(this.commitMark, outcome.timestamp)
      if (outcome.timestamp === 0) this.#retireAbort(old)
    }
  }

  #retireAbort(transaction: number): void {
    const now = this.#clock.next()
    this.#aborts.set(transaction, now + uncertaintyMicros)
    for (const [old, bound] of this.#aborts) {
      if (bound + uncertaintyMicros + knobs.keptAbortsMicros > now) break
      this.#aborts.delete(old)
      this.abortMark = Math.max(this.abortMark, bound)
    }
  }

  raiseMarks(commits: Timestamp, aborts: Timestamp = commits): void {
    this.commitMark = Math.max(this.commitMark, commits)
    this.abortMark = Math.max(this.abortMark, aborts)
  }

  /** Adds the outcomes and marks of the other side of a split or merge, as if our entry `index` had decided them. */
  inherit(from: Outcomes, index: number): void {
    this.raiseMarks(from.commitMark, from.abortMark)
    for (const [transaction, bound] of from.#aborts) this.#aborts.set(transaction, bound)
    for (const [transaction, { timestamp }] of from.#recent)
      if (!this.#recent.get(transaction)?.timestamp) this.note(transaction, timestamp, index)
  }

  /** Encodes the newest outcomes, without the marks. */
  encode(limit = Number.POSITIVE_INFINITY): Uint8Array {
    const aborts = Array.from(this.#aborts.keys(), (transaction) => [transaction, { timestamp: 0, index: 0 }] as const)
    const newest = [...aborts, ...this.#recent].slice(-limit)
    const out = new ByteWriter(newest.length * 24 + 4)
    out.u32(newest.length)
    for (const [transaction, { timestamp, index }] of newest) {
      out.i64(transaction)
      out.i64(timestamp)
      out.i64(index)
    }
    return out.copy()
  }

  /**
   * Adds encoded outcomes. Returns a reader of the bytes after them.
   * @param index replaces the indexes of another partition's log
   */
  decode(bytes: Uint8Array, index?: number): ByteReader {
    const read = new ByteReader(bytes)
    for (let n = read.u32(); n > 0; n--) {
      const [transaction, timestamp, decidedAt] = [read.i64(), read.i64(), read.i64()]
      if (!this.#recent.has(transaction)) this.note(transaction, timestamp, index ?? decidedAt)
    }
    return read
  }
}
