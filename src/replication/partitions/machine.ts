/**
 * What the replicas of partitions drive: committed entries go up, leases come and go. The transaction layer implements
 * it, so that replication never learns what a row is.
 *
 * An entry's payload begins with its kind; the kinds below 16 are the partition's own, all others the machine's.
 */
import type { PartitionReplica } from './partition-replica.ts'

export const kindNoop = 0
export const kindConfiguration = 1
export const kindSplit = 2
export const kindMerge = 3
/** In a node's own log only, in the place of an entry that its tables hold: the log of the partition begins behind it. */
export const kindBase = 4
/** A commit of partitions that share this log, and a step of that sharing (shared-log-entries.ts). */
export const kindSharedWrite = 5
export const kindSharing = 6
/** First kind that belongs to the machine. */
export const firstMachineKind = 16

/** One partition's rows of a commit in a shared log. */
export interface SharedRows {
  readonly replica: PartitionReplica
  readonly set: Uint8Array
  /** 0 unless this replica keeps the transaction's outcome. */
  readonly transaction: number
}

/** Tells the leaseholder when a lease begins, ends or moves. */
export interface LeaseEvents {
  /** Runs on the frozen leader before it proposes a split. Returns false if the split must not go on. */
  prepareSplit(replica: PartitionReplica, key: Uint8Array): Promise<boolean>
  /** The replica serves from now on. The clock is above every timestamp that earlier leaseholders may have served. */
  leaseAcquired(replica: PartitionReplica): void
  leaseLost(replica: PartitionReplica): void
  /** Returns a wait if gateways have row locks that `exportLocks` does not know yet. */
  awaitSpanLocks?(replica: PartitionReplica): Promise<unknown> | undefined
  /** A cooperative transfer carries the partition's row locks to the next leaseholder. */
  exportLocks(replica: PartitionReplica): Uint8Array
  importLocks(replica: PartitionReplica, term: number, locks: Uint8Array): void
}

export interface PartitionMachine {
  readonly events: LeaseEvents
  /** A replica was opened, or a snapshot has replaced what it holds: read what is kept beside rows. */
  opened(replica: PartitionReplica): Promise<void>
  /**
   * Applies a committed entry: exactly one `engine.apply` for (stream, index). Deterministic. What it returns goes to
   * the proposer, if it is on this node.
   */
  apply(replica: PartitionReplica, payload: Uint8Array, transactionId: number, index: number): unknown
  /**
   * As `apply`, over several turns of the loop of about 2 ms each: for entries that change so much; undefined for all
   * others. Nothing else of the replica is applied meanwhile. Stops when the replica is removed.
   * The replica calls the returned function in the step that advances its applied index, so that no waiter sees one change
   * without the other.
   */
  applySlices(
    replica: PartitionReplica,
    payload: Uint8Array,
    transactionId: number,
    index: number,
  ): Promise<() => unknown> | undefined
  /** Applies an entry of a shared log in one step: committed rows, and a write set with the replica's new state. */
  applyShared(
    replica: PartitionReplica,
    rows: readonly SharedRows[],
    state: Uint8Array | undefined,
    index: number,
  ): void
  /** Whether no transaction needs another entry in the partition's own log. */
  mayAttach(replica: PartitionReplica): boolean
  /** Whether the partition may be cut now: nothing prepared or in flight lies in it. False: ask again a little later. */
  quiescent(replica: PartitionReplica): boolean
  /** Whether a large commit is in progress, or very many rows are locked. A split would block other writers, or risk the locks. */
  isLoading(replica: PartitionReplica): boolean
  /**
   * The left side has shrunk to its new span: divide what is kept in memory. `right` undefined: the right side is here
   * already, or is opened from what a former life has kept.
   */
  split(left: PartitionReplica, right: PartitionReplica | undefined): void
  /** The recent transaction outcomes of a sealed partition, for the entry that merges it. */
  exportOutcomes(replica: PartitionReplica): Uint8Array
  /** The left side takes over the right side's state in memory. `removed` follows for the right side. */
  merge(left: PartitionReplica, right: PartitionReplica, outcomes: Uint8Array): void
  /** What followers must have beside rows and their addressed keys: goes with snapshots. */
  exportState(replica: PartitionReplica): Uint8Array
  importState(replica: PartitionReplica, state: Uint8Array): void
  /** The replica is gone from this node. */
  removed(replica: PartitionReplica): void
}
