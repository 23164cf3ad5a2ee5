/** Commit-time validation on a standalone node. Each check throws serialization_failure, and waits on the transaction's `probe`. */

import { END, maxTimestamp, ROW, type Step, WAIT, YIELD } from '../base/index.ts'
import { copyOf } from '../encoding/index.ts'
import type { StagedWrites } from './buffer/staged-writes.ts'
import { forKeyShare } from './lock-table.ts'
import type { ReadSpan } from './read-set.ts'
import type { StandaloneTransaction } from './standalone-transaction.ts'
import { conflict } from './transaction.ts'
import type { TransactionState } from './transaction-state.ts'

const sliceKeys = 4096

/** Checks that the locked rows with ids in [from, to) are unchanged. Returns `to`, or the id at which it has to wait. */
export function checkLocks(transaction: StandaloneTransaction, from: number, to: number): number {
  const { rowLocks } = transaction
  const { visible } = transaction.store
  for (let id = from; id < to; id++) {
    const mode = rowLocks.mode(id)
    // FOR KEY SHARE allows changes to the rest of the row.
    if (mode <= forKeyShare || rowLocks.timestamp(id) === visible) continue
    const newest = transaction.newest(rowLocks.key(id))
    if (newest < 0) return id
    if (newest > rowLocks.timestamp(id)) throw conflict('a row that it locked was changed')
    rowLocks.set(id, mode, visible)
  }
  return to
}

/** Checks that no key appended without a lock has been committed by another transaction. It waits on `blocker`. */
export function* checkTails(transaction: StandaloneTransaction): Generator<Step, void, void> {
  const { overlay, store, probe } = transaction
  let seen = 0
  for (const [storage, tail] of transaction.tails ?? []) {
    let changed: Step
    while ((changed = store.engine.changed(tail, tail.at, maxTimestamp, probe)) === WAIT)
      yield transaction.waitFor(probe)
    if (changed === END) continue
    if (overlay.staged(storage) !== undefined) yield* checkStaged(transaction, overlay.staged(storage)!, tail)
    for (const walk = overlay.walk(storage, tail); walk !== undefined && walk.id >= 0; walk.advance()) {
      if (++seen % sliceKeys === 0) yield YIELD
      const { keys, id } = walk
      if (overlay.versionOf(storage, id) < 0) continue
      const key = copyOf(keys.bytes, keys.start(id), keys.end(id))
      while (transaction.newest(key) < 0) yield WAIT
      if (probe.timestamp > tail.at) throw duplicateInsert()
    }
  }
}

/** Staged keys are too many to look up, so it looks for the keys that others have committed among them. */
function* checkStaged(
  transaction: StandaloneTransaction,
  staged: StagedWrites,
  tail: ReadSpan,
): Generator<Step, void, void> {
  const cursor = transaction.store.engine.versions(tail, tail.at)
  try {
    for (let step = cursor.next(); step !== END; step = cursor.next()) {
      if (step === WAIT) {
        yield transaction.waitFor(cursor)
        continue
      }
      const { count, slabs, slab, keyStart, keyEnd, timestamps } = cursor.batch
      for (let i = 0; i < count; i++) {
        if (timestamps[i] <= tail.at) continue
        const key = copyOf(slabs[slab[i]].bytes, keyStart[i], keyEnd[i])
        let found: Step
        while ((found = staged.find(key, Number.POSITIVE_INFINITY)) === WAIT) yield transaction.waitFor(staged.blocker!)
        if (found === ROW) throw duplicateInsert()
      }
      yield YIELD
    }
  } finally {
    cursor.close()
  }
}

/** Whether one transaction writes among the other's staged rows. Only a scan can compare them, so one commits first. */
export function interleave(a: TransactionState, b: TransactionState): boolean {
  const writesAmong = ({ overlay, tails }: TransactionState, other: TransactionState): boolean =>
    overlay.spilled &&
    [...(tails?.keys() ?? [])].some((storage) => {
      const span = overlay.staged(storage)?.span
      return span !== undefined && other.overlay.touches(span)
    })
  return writesAmong(a, b) || writesAmong(b, a)
}

/** Checks against commits that the engine did not show yet, where either side has appended without locks. */
export function checkAppends(transaction: TransactionState, others: readonly TransactionState[]): void {
  for (const other of others)
    for (const storage of new Set([...(transaction.tails?.keys() ?? []), ...(other.tails?.keys() ?? [])]))
      if (transaction.overlay.intersects(other.overlay, storage)) throw duplicateInsert()
}

/** Checks the read set of a serializable transaction. Returns false to wait. */
export function checkReads(
  { store, probe }: StandaloneTransaction,
  reads: readonly ReadSpan[],
  inFlight: readonly TransactionState[],
): boolean {
  for (const read of reads) {
    const step = store.visible > read.at ? store.engine.changed(read, read.at, maxTimestamp, probe) : END
    if (step === WAIT) return false
    if (step === ROW || inFlight.some(({ overlay }) => overlay.touches(read)))
      throw conflict('another transaction changed rows that it read')
  }
  return true
}

function duplicateInsert(): Error {
  return conflict('another transaction inserted one of the same keys')
}
