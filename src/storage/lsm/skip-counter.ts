/** Counts the versions that one scan steps over, and decides when it seeks past a dead span instead. */
import { knobs, probe, type Timestamp } from '../../base/index.ts'
import type { ReadCounts } from '../engine.ts'
import type { DeadSpans } from './dead-spans.ts'
import type { BoundView } from './order.ts'
import { keyLengthMask, type Run } from './run.ts'

export type DeadSpanIndex = Pick<DeadSpans, 'minVersions' | 'generation' | 'boundAfter' | 'discover' | 'yield'>

export type ScanWaste = Readonly<Pick<SkipCounter, 'storage' | 'shadowed' | 'memtableTuples' | 'blockTuples'>>

/** Estimate: a scan with fewer shadowed keys and tuples spends its time on its seeks. */
const minWaste = 64

export class SkipCounter {
  /** Versions that the scan visited and did not return. */
  skipped = 0
  /** Keys of a forward scan that a newer source had too, since the last report. */
  shadowed = 0
  /** Tuples in long stretches that a scan would have taken by column, since the last report: of memtables and of row blocks. */
  memtableTuples = 0
  blockTuples = 0
  /** Gets these three counts, with the storage id at which the scan began. */
  onWaste: ((waste: ScanWaste) => void) | undefined
  storage = 0
  #pauseAt = Number.MAX_SAFE_INTEGER
  readonly #dead: DeadSpanIndex | undefined
  readonly #totals: ReadCounts | undefined
  /** The part of `skipped` that is in the totals. */
  #reported = 0
  readonly #generation: number
  readonly #at: Timestamp
  /** The scan's row count at the last pause. */
  #rows = 0
  /** A discovery is due when `skipped` reaches it without another row. */
  #discoverAt = 0
  #discoveryInterval = 0
  /** The target of the last seek, if no row has followed it. */
  #target: BoundView | undefined
  /** The keys that discoveries have read since the scan last yielded. */
  #discovered = 0

  /** @param dead absent for a scan that must visit every key */
  constructor(at: Timestamp, totals?: ReadCounts, dead?: DeadSpanIndex) {
    this.#totals = totals
    this.#at = at
    this.#dead = dead
    this.#generation = dead?.generation ?? 0
    if (dead === undefined) return
    this.#restart(dead)
    this.#pauseAt = dead.minVersions >> 5 || 1
  }

  /** Brings the engine's totals up to date. */
  report(): void {
    if (this.#totals !== undefined) this.#totals.versionsSkipped += this.skipped - this.#reported
    this.#reported = this.skipped
    if (this.shadowed + this.memtableTuples + this.blockTuples < minWaste) return
    this.onWaste?.(this)
    this.shadowed = this.memtableTuples = this.blockTuples = 0
  }

  /** Whether the sources should return to their cursor, which then calls `pause`. */
  get isDue(): boolean {
    return this.skipped >= this.#pauseAt
  }

  /** Whether the cursor should return, with WAIT if it has no row, and `yield` in its `ready`. */
  get mustYield(): boolean {
    return this.#discovered >= knobs.maxDeadSpanKeys
  }

  async yield(): Promise<void> {
    probe('tombstoneScanYielded')
    this.#discovered = 0
    await this.#dead!.yield()
  }

  /**
   * Returns the key to seek to if entry `i`, the scan's next, lies in a dead span.
   * @param rows the number of rows that the scan has returned
   */
  pause(run: Run, i: number, rows: number, reverse: boolean): BoundView | undefined {
    const dead = this.#dead!
    const isValid = dead.generation === this.#generation
    this.#pauseAt = isValid ? this.skipped + (dead.minVersions >> 3 || 1) : Number.MAX_SAFE_INTEGER
    if (!isValid) return undefined
    if (rows !== this.#rows) this.#restart(dead)
    this.#rows = rows
    const start = run.start[i]
    const length = run.info[i] & keyLengthMask
    let target = dead.boundAfter(run.view, start, length, this.#at, reverse)
    if (target !== undefined) {
      // The keys that separated two spans have been deleted since.
      if (this.#target !== undefined) this.#discovered += dead.discover(this.#target.bytes)
    } else if (this.skipped >= this.#discoverAt) {
      this.#discovered += dead.discover(run.bytes.subarray(start, start + length))
      target = dead.boundAfter(run.view, start, length, this.#at, reverse)
      // An old snapshot cannot use the spans, so it tries ever less often.
      this.#discoveryInterval = target === undefined ? 2 * this.#discoveryInterval : dead.minVersions
      this.#discoverAt = this.skipped + this.#discoveryInterval
    }
    this.#target = target ?? this.#target
    return target
  }

  #restart(dead: DeadSpanIndex): void {
    this.#target = undefined
    this.#discoveryInterval = dead.minVersions
    this.#discoverAt = this.skipped + dead.minVersions
  }
}
