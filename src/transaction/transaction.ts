/**
 * The transaction interface: an MVCC snapshot, buffered writes, locks, and the read set that commit validates.
 *
 *   READ COMMITTED    a new snapshot for every statement; written keys are validated
 *   REPEATABLE READ   one snapshot; a key that changed after it cannot be locked for writing (40001)
 *   SERIALIZABLE      the same, and all reads must be unchanged up to the commit timestamp (40001)
 *
 * After a method returns WAIT, await `blocker.ready()` and call it again with the same arguments.
 * Implementations: standalone-transaction.ts and partitions/cluster-transaction.ts, and for their worker threads
 * threads/worker-transaction.ts and threads/relayed-transaction.ts.
 */
import { DbError, largeValueMark, type Step, type Timestamp } from '../base/index.ts'
import type { EngineCursor, Found, Span } from '../storage/index.ts'
import type { RunState, WantedFetch, WantedScan } from './batched-access.ts'
import type { Overlay } from './buffer/overlay.ts'
import type { Prefetcher, PrefetchOptions, SlicedTask } from './prefetcher.ts'
import type { TransactionStore } from './store.ts'

export type Isolation = 'read committed' | 'repeatable read' | 'serializable'

/** On a lock conflict: wait, throw lock_not_available, or return END. */
export type LockPolicy = 'wait' | 'nowait' | 'skip'

/**
 * For the key of a new row. Both return END instead of waiting for another transaction, and may leave the check to the commit.
 * A 'generated' key, which no other transaction is expected to write, is granted only if it is unused and that saves a request.
 */
export type ClaimPolicy = 'new' | 'generated'

export type RowLockPolicy = LockPolicy | ClaimPolicy

/** Thrown to restart a READ COMMITTED statement with a newer snapshot. Its locks stay. */
export const rerunStatement = Symbol('rerun')

/** Returns the filter program to send with a remote scan, if there is one. */
export type ScanProgram = () => Uint8Array | undefined

/** See `Transaction.getLatest`. */
export const unchangedSinceSnapshot: Timestamp = -1

export interface ScanOptions {
  readonly reverse?: boolean
  /** Remote nodes may omit rows that the program rejects. */
  readonly program?: ScanProgram | undefined
  /**
   * Scans the newest committed versions and all own writes, for constraint checks. 'again' uses no prefetched entries.
   * 'locked' runs under a lock that excludes writers: if that is lost and the span changes, commit fails. It bypasses the block cache.
   */
  readonly latest?: true | 'again' | 'locked'
  /** The scan may return keys that the transaction has deleted. */
  readonly keepsDeleted?: boolean
}

/** A statement's view of its transaction. Only the code that began it can end it (owned-transaction.ts). */
export interface Transaction {
  readonly store: TransactionStore
  readonly isolation: Isolation
  readonly readOnly: boolean
  /** The read timestamp; 0 until it is chosen. */
  readonly snapshot: Timestamp
  /** The sequence number of the current statement, from 1. */
  readonly statement: number
  readonly run: RunState
  /** The buffered writes. */
  readonly overlay: Overlay
  /** The result of the last point read. The next one overwrites it. */
  readonly found: Found
  readonly blocker: { ready(): Promise<void> } | undefined

  /**
   * Begins the next statement; under READ COMMITTED, with a new snapshot.
   * @param again under READ COMMITTED: only gives the current statement a new snapshot
   */
  startStatement(again?: 'again'): void
  /** Call before nested statements run. The returned function resumes the current one, which does not see their writes. */
  suspendStatement(): () => void

  /**
   * Reads a key at the snapshot, with earlier statements' writes. ROW: the value is in `found`.
   * @param lockMode the statement will lock the row if it exists, so one request may do both
   */
  get(key: Uint8Array, lockMode?: number): Step
  /**
   * Reads the newest committed version, with all own writes.
   * @param since for a key that its writers do not lock: a version fetched at or after this timestamp is recent enough.
   *   `unchangedSinceSnapshot` accepts the snapshot's version
   */
  getLatest(key: Uint8Array, since?: Timestamp): Step
  /** Returns the timestamp of the newest committed version, deletions included, or -1 for WAIT. One within the snapshot may be overstated. */
  newest(key: Uint8Array, since?: Timestamp): Timestamp
  /** Scans at the snapshot, with earlier statements' writes. */
  cursor(span: Span, options?: ScanOptions): EngineCursor
  /** Whether a SERIALIZABLE transaction has read from the storage. */
  hasRead(storage: number): boolean

  /**
   * @param isNew the key has no version, as an index entry of an appended row, so it may be staged
   * @param isFirst see `delete`
   */
  put(
    key: Uint8Array,
    value: Uint8Array,
    valueStart?: number,
    valueEnd?: number,
    isNew?: boolean,
    isFirst?: boolean,
  ): void
  /**
   * @param isFirst the key is an index entry of a row that the transaction has not written before. No other call with this flag
   * names it, so it may be staged. Await `overlay.backlog` at times.
   */
  delete(key: Uint8Array, keyLength?: number, isFirst?: boolean): void
  /**
   * Claims the keys above a storage's last one for `append`: ROW or WAIT. Commit fails if another transaction has
   * written one of the same keys since.
   */
  claimTail(storage: number): Step
  /**
   * Inserts without a lock or a look-up, in the claimed tail or where no other transaction can have the key. Returns false
   * for a key below the tail or one that is already written: lock it and `put`. Many keys are staged (buffer/staged-writes.ts):
   * unless they ascend, look for duplicates among them afterwards. Await `overlay.backlog` between calls.
   * @param line stays with a staged key, for error messages
   */
  append(key: Uint8Array, keyLength: number, value: Uint8Array, valueLength: number, line?: number): boolean

  /** ROW: granted. */
  lockRow(key: Uint8Array, mode: number, policy?: RowLockPolicy): Step
  hasLocked(key: Uint8Array): boolean
  readonly lockCount: number
  /** Releases the row locks taken since `lockCount` was `count`, except the one on `kept`. SERIALIZABLE keeps them all. */
  unlockSince(count: number, kept?: Uint8Array): void
  /**
   * ROW or WAIT. Without `wait`, throws lock_not_available.
   * @param storage commit fails if a node that missed the lock has written to this storage since the grant
   */
  lockTable(table: string, mode: number, wait?: boolean, storage?: number): Step

  /** Announces a read. The next read that needs a request fetches it too. Returns false if it needs no request. */
  want(read: Uint8Array | WantedScan | WantedFetch): boolean
  /** Batches the reads and locks of work whose keys are not known in advance. Undefined if they need no requests. */
  prefetcher<Task extends SlicedTask>(options: PrefetchOptions<Task>): Prefetcher<Task> | undefined
  /** For sizing batches: whether the statement's reads or locks may need requests or, without `access`, any statement's. */
  isRemote(access?: 'read' | 'lock'): boolean
  /**
   * Lets this node's replicas of the spans serve the statement's snapshot (partitions/reads/read-barrier.ts): ROW or WAIT.
   * @param coversStatement false if the statement may also read other spans
   */
  passBarrier(spans: readonly Span[], coversStatement?: boolean): Step
  /**
   * Returns the timestamp at which other nodes or threads may read the barrier's spans for this statement, and counts them
   * as read. Undefined if the transaction has written, or a version may be uncertain.
   * @param readsOnlyThese writes outside the spans do not matter
   */
  shareSnapshot(spans: readonly Span[], readsOnlyThese?: boolean): Timestamp | undefined
}

/** The first key after a storage's. */
export function storageEnd(storage: number): Uint8Array {
  const next = storage + 1
  return Uint8Array.of(next >>> 24, next >>> 16, next >>> 8, next)
}

/** The first key after a table's rows. Its out-of-line values begin there. */
export function rowsEnd(storage: number): Uint8Array {
  return Uint8Array.of(storage >>> 24, storage >>> 16, storage >>> 8, storage, largeValueMark)
}

export function conflict(why: string): DbError {
  return new DbError(
    'serialization_failure',
    'could not serialize access due to read/write dependencies among transactions',
    {
      detail: `The transaction was aborted because ${why}.`,
      hint: 'The transaction might succeed if retried.',
    },
  )
}

/** Another transaction has committed a key that this one inserted without a lock. */
export class DuplicateKey extends DbError {
  readonly key: Uint8Array

  constructor(key: Uint8Array) {
    super('unique_violation', 'duplicate key value violates unique constraint')
    this.key = key
  }
}

export function rowLockNotAvailable(): DbError {
  return new DbError('lock_not_available', 'could not obtain lock on row', {
    hint: 'Another transaction holds the row; retry later.',
  })
}
