/** Commit-time validation on a standalone node. Each check throws serialization_failure, and waits on the transaction's `probe`. */

import { END, maxTimestamp, probe, ROW, WAIT } from '../base/index.ts'
import { forKeyShare } from './lock-table.ts'
import type { ReadSpan } from './read-set.ts'
import type { StandaloneTransaction } from './standalone-transaction.ts'
import { conflict } from './transaction.ts'
import type { TransactionState } from './transaction-state.ts'

/** Checks that the locked rows with ids in [from, to) are unchanged. Returns `to`, or the id at which it has to wait. */
export function checkLocks(transaction: StandaloneTransaction, from: number, to: number): number {
  const { rowLocks, store } = transaction
  const { visible } = store
  if (
    from === 0 &&
    rowLocks.large &&
    rowLocks.timestamp(0) < visible &&
    store.isLatest(rowLocks.timestamp(0), rowLocks.storage(0))
  )
    probe('unchangedStorages')
  for (let id = from; id < to; id++) {
    const mode = rowLocks.mode(id)
    // FOR KEY SHARE allows changes to the rest of the row.
    if (mode <= forKeyShare || rowLocks.timestamp(id) === visible) continue
    const [at, storage] = [rowLocks.timestamp(id), rowLocks.storage(id)]
    const isUnchanged = store.isLatest(at, storage) || store.isLatest(at, storage, rowLocks.key(id))
    const newest = isUnchanged ? 0 : transaction.newest(rowLocks.key(id))
    if (newest < 0) return id
    if (newest > at) throw conflict('a row that it locked was changed')
    rowLocks.set(id, mode, visible)
  }
  return to
}

/** Checks the read set of a serializable transaction. Returns false to wait. */
export function checkReads(
  { store, probe: found }: StandaloneTransaction,
  reads: readonly ReadSpan[],
  inFlight: readonly TransactionState[],
): boolean {
  for (const read of reads) {
    const step = store.visible > read.at ? store.engine.changed(read, read.at, maxTimestamp, found) : END
    if (step === WAIT) return false
    if (step === ROW || inFlight.some(({ overlay }) => overlay.pager.consult(() => overlay.touches(read), true)))
      throw conflict('another transaction changed rows that it read')
  }
  return true
}
