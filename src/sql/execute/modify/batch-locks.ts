/** The locks and lookups of the batch writer (batch-writer.ts). None of them waits, except the preparation of a batch. */
import { END, ROW, storageOfKey, thread } from '../../../base/index.ts'
import { forNoKeyUpdate } from '../../../transaction/index.ts'
import type { Execution } from '../execution.ts'
import { mayHaveLargeValues } from '../large-values.ts'
import { settled } from '../settled.ts'
import type { Writing } from './row-writer.ts'

/** A key that a batch locks, unless it declines the key's row. */
export interface KeyNeed {
  /** An array of its own. */
  readonly key: Uint8Array
  readonly mode: number
  /** `change`: a found row, for `lockCurrent`. `claim`: a new primary or unique key, for `claims`. `upsert`: either of them. */
  readonly use: 'change' | 'claim' | 'upsert'
}

/** The batch writer tries each lock at once, which takes a round trip in a cluster or on a worker thread. */
export function takesBatches(x: Execution): boolean {
  return !x.tx.isRemote() && !thread.isWorker
}

/**
 * Called before the first row of a batch is written, and begins when it is called (../settled.ts). Local locks need no preparation.
 * @param _needs computes the keys in the order of their rows
 */
export function prepareBatch(_x: Execution, _needs: () => Iterable<KeyNeed>): Writing {
  return settled(undefined)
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
