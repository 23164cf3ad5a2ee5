/** Turns the work that scans waste into flushes and compactions (read-compactions.ts, column-conversions.ts). */
import type { Compactor } from '../compactor.ts'
import type { Memtable } from '../memtable/memtable.ts'
import type { ScanWaste } from '../skip-counter.ts'
import type { TableSet } from '../table-set.ts'
import type { Levels } from './pick.ts'
import { creditOfDeletions } from './read-compactions.ts'

export interface FeedbackHost {
  readonly set: TableSet
  readonly compactor: Compactor
  /** Whether background work may be started. */
  isOpen(): boolean
  /** Returns the memtable that is written, unless another one waits for its flush. */
  onlyMemtable(): Memtable | undefined
  flush(): void
  compact(): void
}

export class ScanFeedback {
  readonly #host: FeedbackHost

  constructor(host: FeedbackHost) {
    this.#host = host
  }

  readonly noteWaste = ({ storage, shadowed, memtableTuples, blockTuples }: ScanWaste): void => {
    const host = this.#host
    if (shadowed > 0) this.#noteShadowed(storage, shadowed)
    if (memtableTuples + blockTuples === 0 || !host.isOpen() || host.set.shapeOf(storage) === undefined) return
    const [{ conversions }, memtable] = [host.compactor, host.onlyMemtable()]
    if (memtable !== undefined && conversions.earnsFlush(memtableTuples, memtable.entries)) host.flush()
    if (conversions.earn(storage, blockTuples)) host.compact()
  }

  /** See `Engine.mergeDeletions`. */
  mergeDeletions(storages: readonly number[]): void {
    const levels = this.#levels()
    for (const storage of storages) this.#noteShadowed(storage, creditOfDeletions(levels, storage))
  }

  #noteShadowed(storage: number, keys: number): void {
    const host = this.#host
    const [{ forReads }, memtable] = [host.compactor, host.onlyMemtable()]
    if (!forReads.earn(storage, keys) || !host.isOpen()) return
    if (memtable?.mayHold(storage) && forReads.picksFlush(this.#levels(), storage, memtable.entries)) host.flush()
    else host.compact()
  }

  #levels(): Levels {
    return this.#host.set.version.levels.map((tables) => tables.map(({ meta }) => meta))
  }
}
