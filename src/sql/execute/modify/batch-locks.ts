/**
 * The locks and lookups of the batch writer (batch-writer.ts). None of them waits: a row whose lock needs a request is declined, and
 * the row writer waits for the response. That request brings the locks of the batch's later rows too.
 */
import { END, knobs, ROW, type Step, since, storageOfKey } from '../../../base/index.ts'
import { type DryRun, forNoKeyUpdate, type KeyNeed, type Prefetcher } from '../../../transaction/index.ts'
import type { Execution } from '../execution.ts'
import { mayHaveLargeValues } from '../large-values.ts'
import type { RowWriter, Writing } from './row-writer.ts'

export type { KeyNeed }

/** Costly rows come in short batches, so dry runs need fewer requests for them. */
export function takesBatches({ tx }: Execution, writer: RowWriter): boolean {
  const isAllowed = tx.store.versionGate.allows(since.lockBatches)
  return isAllowed && (writer.options.batchRows >= knobs.minWriteBatchRows || !tx.isRemote('lock'))
}

/**
 * In a cluster, keeps a statement's requests from growing with the rows of its batches. It announces each batch's locks. Once a row needs more
 * than those, dry runs of the row writer prefetch for the later rows.
 */
export class BatchLocks {
  readonly #prefetcher: Prefetcher<Execution>
  readonly #expectsMore: () => boolean
  #needsMore = false
  /** `RunState.otherRequests` after the batch's first row, which may claim the table's tail. */
  #requests = 0

  /**
   * @param dryRun for a row of the batch
   * @param expectsMore whether the rows are known to request other keys than the announced ones
   */
  constructor({ tx }: Execution, dryRun: (x: Execution, row: number) => DryRun, expectsMore = () => false) {
    this.#prefetcher = tx.prefetcher({ locking: true, isEager: true, dryRun })!
    this.#expectsMore = expectsMore
  }

  /** Call before a batch's first row. @param needs see `Prefetcher.announce` */
  start(count: number, needs: (() => Iterable<KeyNeed>) | undefined): void {
    this.#prefetcher.start(count)
    if (needs !== undefined) this.#prefetcher.announce(needs)
  }

  /** Call before each row. Returns ROW, or WAIT or YIELD to be called again. Overwrites registers. */
  before(x: Execution, row: number): Step {
    const { otherRequests } = x.tx.run
    if (row <= 1) this.#requests = otherRequests
    this.#needsMore ||= otherRequests !== this.#requests || this.#expectsMore()
    return this.#needsMore && x.tx.isRemote('lock') ? this.#prefetcher.before(x, row) : ROW
  }

  /** Call before the row writer gets a row that was declined for another reason than a pending request. */
  *beforeDeclined(x: Execution, row: number): Writing {
    this.#needsMore = true
    for (let step: Step; (step = this.before(x, row)) !== ROW;) yield step
  }

  /** Call after the batch's last row, and before its vectors are released. */
  finish(): void {
    this.#prefetcher.finish()
  }
}

/** Locks a unique key without waiting, and returns whether no row has it. */
export function claims({ tx }: Execution, key: Uint8Array): boolean {
  return tx.lockRow(key, forNoKeyUpdate, tx.hasLocked(key) ? 'skip' : 'new') === ROW && tx.getLatest(key) === END
}

/**
 * Locks a row that a statement has found, if that takes no wait and its version is still the newest.
 * Returns undefined if not, and otherwise whether this is the transaction's first write of the row.
 */
export function lockCurrent({ tx }: Execution, key: Uint8Array, mode: number): boolean | undefined {
  const { overlay, lockCount, snapshot } = tx
  const storage = storageOfKey(key)
  if (mayHaveLargeValues(tx, key) || tx.lockRow(key, mode, 'skip') !== ROW) return undefined
  const at = tx.store.isLatest(snapshot, storage) ? snapshot : tx.newest(key)
  const statement = overlay.writtenBy(key)
  if (at >= 0 && at <= snapshot && statement < tx.statement)
    return statement < 0 && overlay.staged(storage) === undefined
  tx.unlockSince(lockCount)
  return undefined
}
