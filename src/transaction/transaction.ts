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
import type { BatchedAccess } from './batched-access.ts'
import type { Overlay } from './buffer/overlay.ts'
import type { LockOwner } from './lock-table.ts'
import type { TransactionStore } from './store.ts'

export type Isolation = 'read committed' | 'repeatable read' | 'serializable'

/** On a lock conflict: wait, throw lock_not_available, or return END. */
export type LockPolicy = 'wait' | 'nowait' | 'skip'

/** Thrown to restart a READ COMMITTED statement with a newer snapshot. Its locks stay. */
export const rerunStatement = Symbol('rerun')

/** Returns the filter program to send with a remote scan, if there is one. */
export type ScanProgram = () => Uint8Array | undefined

export interface Savepoint {
  readonly overlay: number
  readonly rowLocks: number
  readonly tableLocks: number
  readonly hooks: number
}

export interface Transaction {
  readonly store: TransactionStore
  readonly owner: LockOwner
  readonly id: number
  isolation: Isolation
  readOnly: boolean
  /** The read timestamp; 0 until it is chosen. */
  readonly snapshot: Timestamp
  /** The oldest timestamp that the transaction may still read at, or 0. */
  readonly oldestSnapshot: Timestamp
  /** The sequence number of the current statement, from 1. */
  readonly statement: number
  readonly startMicros: number
  readonly commitTimestamp: Timestamp
  readonly overlay: Overlay
  /** The result of the last point read. The next one overwrites it. */
  readonly found: Found
  readonly blocker: { ready(): Promise<void> } | undefined
  /** Undefined on a standalone node, where no access is remote. */
  readonly batch: BatchedAccess | undefined
  /** Whether the driver of the current statement catches `rerunStatement`. */
  rerunnable: boolean
  /** False keeps the blocks that its scans read on this node out of the block cache. */
  fillCache: boolean
  /** Whether it has written or locked a row, even in a savepoint that was rolled back. */
  readonly hasWritten: boolean
  readonly committing: boolean
  readonly ended: boolean
  /** On a worker thread: the ordering thread has a copy, which counts in the statistics instead. */
  readonly isMirrored: boolean
  /** On a worker thread: the current statement would have been faster on the ordering thread. */
  readonly prefersOrderingThread?: boolean

  /** Begins the next statement; under READ COMMITTED, with a new snapshot. */
  startStatement(): void
  /**
   * Call before nested statements run. The returned function resumes the current one, which does not see their writes.
   * @param isDryRun the nested run is the statement's own, so `discardReads` still covers its reads
   */
  suspendStatement(isDryRun?: boolean): () => void
  /** Under READ COMMITTED, gives the current statement a new snapshot. */
  refreshSnapshot(): void
  /** Whether the snapshot is chosen, and no read can make the statement restart. */
  readonly hasCertainSnapshot: boolean
  /**
   * Makes the snapshot certain: ROW or WAIT. Throws `rerunStatement` if reads rely on an uncertain one already.
   * @param now false lets the first read choose the timestamp, which may save a request
   */
  fixSnapshot(now: boolean): Step
  /**
   * Gives a REPEATABLE READ transaction that has not read yet the snapshot at a past timestamp. Throws snapshot_too_old, or
   * invalid_parameter_value for a future timestamp.
   */
  readAt(timestamp: Timestamp): void
  /**
   * Lets a read-only statement use a past snapshot, not below `floor`, that nearby replicas of the spans can serve and that
   * includes all commits acknowledged by the wall time `sinceMicros`. The transaction cannot write afterwards.
   * No effect once it has written or has a snapshot, or on a standalone node.
   */
  boundStaleness(sinceMicros: number, floor: Timestamp, spans: readonly Span[]): void
  /** As `BatchedAccess.shareSnapshot`, for the threads of a standalone node. */
  shareSnapshot?(spans: readonly Span[]): Timestamp | undefined
  /** On a worker thread: whether `lockRow` grants a lock that it would wait for at once, and the commit confirms it. */
  readonly assumesLocks?: boolean
  /** On a worker thread: a value was taken from a shared counter. It goes back if the statement leaves. */
  noteDraw?(counter: { giveBack(value: number): void }, value: number): void
  /** On a cluster node's worker thread: reads from the view that was pinned for a fragment (threads/pinned-reads.ts). */
  readPinned?(fragment: string): void
  /** Whether `boundStaleness` chose the current snapshot. Absent on a standalone node. */
  readonly readsStale?: boolean

  /** Reads a key at the snapshot, with earlier statements' writes. ROW: the value is in `found`. */
  get(key: Uint8Array): Step
  /** As `get`, for a row that the statement will lock if it exists. One request may do both. */
  getLocked(key: Uint8Array, mode: number): Step
  /**
   * Reads the newest committed version, with all own writes.
   * @param since for a key that its writers do not lock: a version fetched at or after this timestamp is recent enough
   */
  getLatest(key: Uint8Array, since?: Timestamp): Step
  /** Returns the timestamp of the newest committed version, deletions included, or -1 for WAIT. */
  newest(key: Uint8Array, since?: Timestamp): Timestamp
  /** Scans at the snapshot, with earlier statements' writes. Remote nodes may omit rows that the program rejects. */
  cursor(span: Span, reverse?: boolean, program?: ScanProgram): EngineCursor
  /** Scans the newest committed versions, with all own writes. For constraint checks. */
  cursorLatest(span: Span, reverse?: boolean): EngineCursor
  /** As `cursorLatest`, under a lock that excludes writers. If the lock is lost and the span changes, commit fails. */
  cursorRelied(span: Span): EngineCursor
  /** Whether a SERIALIZABLE transaction has read from the storage. */
  hasRead(storage: number): boolean
  /**
   * Exempts from validation the reads since a statement last started, was suspended or resumed. For a statement
   * that lost a conflict, returned no row and called no volatile function: no later statement can depend on them.
   */
  discardReads(): void
  /** Makes commit fail if a key, such as a schema fence, has changed after the timestamp. */
  require(key: Uint8Array, at: Timestamp): void

  put(key: Uint8Array, value: Uint8Array, valueStart?: number, valueEnd?: number): void
  delete(key: Uint8Array): void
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
  /** As `put`, for a key that has no version, such as an index entry of an appended row. Many keys are staged. */
  putNew(key: Uint8Array, keyLength: number, value: Uint8Array, valueStart: number, valueEnd: number): void
  /** Returns the number of the last statement that wrote the key, or -1. */
  writtenBy(key: Uint8Array): number
  /** Declares a storage that this transaction created. Its keys need no locks. */
  makeStorage(storage: number): void

  /** ROW: granted. */
  lockRow(key: Uint8Array, mode: number, policy?: LockPolicy): Step
  /** In a cluster: whether generated keys should use `claimAtCommit`, because it holds a hot row or has made many lock requests. */
  readonly defersClaims?: boolean
  /**
   * Claims an unused key without a request to its leaseholder. Commit fails if another transaction has written the key since.
   * END: the key needs a lock. Present with `defersClaims`.
   */
  claimAtCommit?(key: Uint8Array): Step
  hasLocked(key: Uint8Array): boolean
  readonly lockCount: number
  /** Releases the row locks taken since `lockCount` was `count`, except the one on `kept`. SERIALIZABLE keeps them all. */
  unlockSince(count: number, kept?: Uint8Array): void
  /** ROW or WAIT. Without `wait`, throws lock_not_available. */
  lockTable(table: string, mode: number, wait?: boolean): Step
  /** In a cluster: makes commit fail if a node that missed the table lock has written to the storage since its grant. */
  relyOnLock?(table: string, mode: number, storage: number): void

  savepoint(): Savepoint
  /** Undoes the writes since the savepoint, and releases the locks first taken since. */
  rollbackTo(savepoint: Savepoint): void
  /** The hook runs when the commit is durable and visible, before locks are released. */
  onCommit(hook: () => void): void
  /** In a cluster, the hook is awaited when the commit is decided, before table locks are released. */
  onPublish(hook: (at: Timestamp) => Promise<void>): void
  /** The hook runs after commit or rollback. */
  onEnd(hook: () => void): void
  /**
   * END or WAIT. Throws serialization_failure or DuplicateKey after rolling back.
   * @param reliesOnLocks a lost lock fails the commit even if nothing was written
   */
  commit(reliesOnLocks?: boolean): Step
  rollback(): void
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
