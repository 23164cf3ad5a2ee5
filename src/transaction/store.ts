/** A node's transactional key-value store. `StandaloneStore` commits to the local log, and `ClusterStore` through Raft. */
import type { MemoryAccount, MemoryBudget } from '../base/index.ts'
import { DbError, type HybridClock, type Timestamp, type VersionGate } from '../base/index.ts'
import type { Io } from '../io/index.ts'
import type { Engine, Span, SpillSpace } from '../storage/index.ts'
import type { NodeHistory } from './feed/node-history.ts'
import type { LockOwner, LockTable } from './lock-table.ts'
import type { OwnedTransaction } from './owned-transaction.ts'
import type { StoreFeed } from './store-feed.ts'
import type { Isolation } from './transaction.ts'

export type VersionVisitor = (key: Uint8Array, value: Uint8Array, timestamp: Timestamp) => void

export interface TransactionStore {
  readonly io: Io
  /** Holds this node's data, which in a cluster is only a part of the store. */
  readonly engine: Engine
  readonly clock: HybridClock
  readonly history: NodeHistory
  readonly feed: StoreFeed
  readonly versionGate: VersionGate
  readonly rows: LockTable
  readonly tables: LockTable
  readonly advisory: LockTable
  /** This node's open transactions. */
  readonly active: Iterable<Pick<OwnedTransaction, 'id' | 'owner' | 'startMicros' | 'overlay'>> & {
    readonly size: number
  }
  /** Counts of ended transactions, for pg_stat_database and metrics. */
  readonly commits: number
  readonly rollbacks: number
  /** Whether other nodes commit to the store too. */
  readonly shared: boolean
  /** Whether the store replays a primary's commits and rejects its own. */
  readonly standby: boolean
  /** Whether this node's disk is full. */
  readonly full: boolean
  /** How long superseded versions are kept for reads in the past. */
  retentionMs: number
  /** A write set above this size, in bytes, is logged in parts. */
  largeBytes: number
  /** A write set above this size, in bytes, goes to a temporary file in `spill`. */
  spillBytes: number
  spill: SpillSpace | undefined
  /** The memory of write sets and external sorts. */
  readonly memory: MemoryAccount
  /** The root of this thread's memory accounts. */
  readonly accounts: MemoryAccount
  /** Undefined in memory and in simulations. */
  readonly budget: MemoryBudget | undefined

  begin(owner: LockOwner, isolation: Isolation, readOnly?: boolean): OwnedTransaction
  /**
   * Begins a read-only transaction at a past timestamp, with its first statement started. Throws snapshot_too_old, as do
   * its reads. Protect the timestamp (`feed.protect`) to read tables that may be dropped or truncated meanwhile.
   * @param fillCache false keeps the blocks that its scans read out of the block cache
   */
  beginAt(owner: LockOwner, timestamp: Timestamp, fillCache?: boolean): OwnedTransaction
  /** Visits the newest committed version of every key of a span, in order. Returns the snapshot that it read. */
  scan(span: Span, visit: VersionVisitor): Promise<Timestamp>
  /**
   * Best-effort cleanup: deletes keys that no transaction writes any more. Calls `done` once, possibly before it returns:
   * with true when the deletion is durable and visible, with false when it failed or its outcome is unknown. The caller
   * must tolerate keys that remain, as it must after a crash.
   */
  tryDelete(keys: readonly Uint8Array[], done?: (deleted: boolean) => void): void
  /** Returns a timestamp at or above every commit that this node has acknowledged. */
  latest(): Timestamp
  /** Returns true only if no commit after the snapshot has written the storage. False means that there may be one. */
  isLatest(snapshot: Timestamp, storage: number): boolean
  /** The oldest snapshot of this node's transactions, or Infinity. */
  oldestSnapshot(): Timestamp
  /** The wall clock that retention is measured on. */
  wallMicros(): number
  /** Advances the GC threshold, which stays below the retention window, snapshots in use and protected timestamps. */
  collect(): void
}

/** @param command as in "cannot execute INSERT" */
export function readOnlyStandby(command = 'a write'): DbError {
  return new DbError('read_only_sql_transaction', `cannot execute ${command} on a standby`, {
    hint: 'Write to the primary, or promote this node with pg_promote().',
  })
}
