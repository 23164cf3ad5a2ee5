/** A transaction's life cycle, for the session or background task that began it: its snapshot, savepoints and end. */

import type { DbError, Step, Timestamp } from '../base/index.ts'
import type { Span } from '../storage/index.ts'
import type { LockOwner } from './lock-table.ts'
import type { Isolation, Transaction } from './transaction.ts'
import type { CheckedTable } from './transaction-image.ts'

export interface Savepoint {
  readonly overlay: number
  readonly rowLocks: number
  /** The number of row lock upgrades so far. */
  readonly upgrades?: number
  readonly tableLocks: number
}

/**
 * Facts about the current statement, from which the transaction chooses how to read:
 *
 *   read only     it neither writes nor locks
 *   plain reads   it has no locking clause
 *   lone write    it is short and the transaction's only work, so it may run optimistically (`RunState.mode`)
 *   lone delete   it was the transaction's only work, and has read nothing under its row locks but their rows
 *   timed reads   its snapshot is compared with a clock, which that of a read lease may trail
 */
export type Intent = 'read only' | 'plain reads' | 'lone write' | 'lone delete' | 'timed reads'

export interface OwnedTransaction extends Transaction {
  readonly owner: LockOwner
  readonly id: number
  readonly startMicros: number
  isolation: Isolation
  readOnly: boolean
  /** Whether it has written or locked a row, even in a savepoint that was rolled back. */
  readonly hasWritten: boolean
  readonly committing: boolean
  readonly ended: boolean
  readonly commitTimestamp: Timestamp
  /** On a worker thread: the ordering thread has a copy, which counts in the statistics instead. */
  readonly isMirrored: boolean
  /** On a worker thread: the current statement would have been faster on the ordering thread. */
  readonly prefersOrderingThread?: boolean
  /** In a cluster: the node at which it last waited for a row lock, or 0. */
  readonly contendedNode?: number

  declare(intent: Intent): void
  /** 'uncertain' until the snapshot is chosen and no read can restart the statement. 'stale' after `boundStaleness`. */
  readonly snapshotKind: 'uncertain' | 'certain' | 'stale'
  /**
   * Makes the snapshot certain: ROW or WAIT. Throws `rerunStatement` if reads rely on an uncertain one already.
   * @param now false lets the first read choose the timestamp, which may save a request
   */
  fixSnapshot(now: boolean): Step
  /**
   * Gives a REPEATABLE READ transaction that has not read yet the snapshot at a past timestamp. Throws snapshot_too_old, or
   * invalid_parameter_value for a future timestamp.
   * @param fragment the query fragment that it runs, at the timestamp of another transaction's `shareSnapshot`
   */
  readAt(timestamp: Timestamp, fragment?: string): void
  /**
   * Begins a nested statement that sees every commit so far, whatever the isolation level, and adds nothing to the read set. Its
   * scans bypass the block cache. The returned function resumes the current one.
   * @param locked spans whose writers are locked out. If such a lock is lost and the span changes, commit fails.
   */
  readLatest(locked: readonly Span[]): () => void
  /**
   * Lets a read-only statement use a past snapshot, not below `floor`, that nearby replicas of the spans can serve and that
   * includes all commits acknowledged by the wall time `sinceMicros`. The transaction cannot write afterwards.
   * No effect once it has written or has a snapshot, or on a standalone node.
   */
  boundStaleness(sinceMicros: number, floor: Timestamp, spans: readonly Span[]): void

  /**
   * Exempts from validation the reads since a statement last started, was suspended or resumed. For a statement
   * that lost a conflict, returned no row and called no volatile function: no later statement can depend on them.
   */
  discardReads(): void
  /** Makes commit fail if a key, such as a schema fence, has changed after the timestamp. With `instead`, replaces that one. */
  require(key: Uint8Array, at: Timestamp, instead?: Timestamp): void
  /** The keys of its table locks. */
  readonly lockedTables: readonly string[]
  /**
   * For a statement that has waited and is planned again, perhaps for other tables. Releases the `lockedTables` from a position
   * on, unless the statement still needs them all.
   */
  unlockOutdated(from: number, needed: readonly { readonly key: string }[]): void
  /** The modes in which it has locked a table, as a bit set. */
  modesOn(table: number): number
  /** A cluster's commit calls it until it returns END. It may lock tables. */
  beforeCommit?: (() => Step) | undefined
  /** By OID. A worker thread hands them over with the transaction. */
  checkedTables?: ReadonlyMap<number, CheckedTable> | undefined
  /** Declares a storage that this transaction created. Its keys need no locks. */
  makeStorage(storage: number): void

  savepoint(): Savepoint
  /** Does a bounded part of `rollbackTo`. Returns false if the rest is short. Until that is done, the transaction must not be used. */
  undoSlice(savepoint: Savepoint): boolean
  /** Undoes the writes since the savepoint, and returns the locks to their modes at that time. */
  rollbackTo(savepoint: Savepoint): void
  /** The hook runs when the writes have committed, before locks are released. Only a cluster awaits its result. */
  onCommit(hook: (at: Timestamp) => unknown): void
  onEnd(hook: (committed: boolean) => void): void
  /**
   * END or WAIT. Throws serialization_failure or DuplicateKey after rolling back. An optimistic run's conflict throws
   * `abandoned` instead, and the transaction stays open.
   * @param reliesOnLocks a lost lock fails the commit even if nothing was written
   */
  commit(reliesOnLocks?: boolean): Step
  /** In a cluster: makes a commit that waits for long throw the reason, unless it turns out to have committed. */
  cancelCommit?(reason: DbError): void
  /** In a cluster: runs the check once the writes are prepared. The commit fails if the check does. */
  checkWhenPrepared?(check: () => Promise<void> | undefined): void
  rollback(): void
}
