/**
 * The leaseholder's side of transactions. It assembles the parts that serve requests (routing.ts), and tells them when a
 * lease comes or goes. Gateways are in cluster-transaction.ts, and machine.ts applies the entries.
 */

import type { PartitionReplica } from '../../replication/index.ts'
import type { StoreState } from '../store-state.ts'
import { CatalogLeases } from './catalog-leases.ts'
import { CommitValidator } from './commit/commit-validator.ts'
import { Commits } from './commit/commits.ts'
import { LargeCommits } from './commit/large-commits.ts'
import { PendingWrites } from './commit/pending-writes.ts'
import { ReadHolds } from './commit/read-holds.ts'
import { Settlement } from './commit/settlement.ts'
import { Staging } from './commit/staging.ts'
import { type LeaseHost, Leases } from './leases.ts'
import { LockHandover } from './locks/lock-handover.ts'
import { RowLocks } from './locks/row-locks.ts'
import type { MachineEvents, TransactionMachine } from './machine.ts'
import { type Distance, type FollowerHost, FollowerReads } from './reads/follower-reads.ts'
import { LeasedReads } from './reads/leased-reads.ts'
import { LeasedSpans } from './reads/leased-spans.ts'
import { TokenRecords } from './recovery/token-records.ts'

export class Leaseholder implements MachineEvents {
  readonly host: LeaseHost
  readonly machine: TransactionMachine
  readonly leases: Leases
  readonly leasedSpans: LeasedSpans
  readonly pending: PendingWrites
  readonly reads: LeasedReads
  readonly followers: FollowerReads
  readonly locks: RowLocks
  readonly handover: LockHandover
  readonly holds: ReadHolds
  readonly staging: Staging = new Staging(this)
  readonly settlement: Settlement = new Settlement(this)
  readonly validator: CommitValidator
  readonly large: LargeCommits
  readonly commits: Commits
  readonly tokens: TokenRecords
  readonly catalogLeases: CatalogLeases
  /** The number of leases that ended other than by a transfer. */
  leasesLost = 0

  constructor(host: FollowerHost, machine: TransactionMachine, store: StoreState, distance: Distance) {
    this.host = host
    this.machine = machine
    this.leases = new Leases(host)
    this.leasedSpans = new LeasedSpans(host)
    this.pending = new PendingWrites(host, machine)
    this.reads = new LeasedReads(host, this.leases, this.pending)
    this.followers = new FollowerReads(host, machine, this, distance)
    this.locks = new RowLocks(host, this.leases, this.pending, store.rows, store)
    this.handover = new LockHandover(host, this.leases, this.pending, this.locks)
    this.holds = new ReadHolds(host)
    this.validator = new CommitValidator(host, this.leases, this.pending, this.locks, this.holds)
    this.large = new LargeCommits(this)
    this.commits = new Commits(this)
    this.tokens = new TokenRecords(this, store.accounts)
    this.catalogLeases = new CatalogLeases(host, this.leases)
  }

  leaseAcquired(replica: PartitionReplica): void {
    this.catalogLeases.leaseAcquired(replica)
    this.leases.uncertainty.leaseStart = this.host.clock.next()
    this.handover.leaseAcquired(replica)
  }

  leaseLost(replica: PartitionReplica): void {
    if (!replica.frozen) this.leasesLost++
    this.handover.leaseEnded(replica)
    this.tokens.forget(replica)
    this.locks.lose(replica.partition)
    for (const flight of this.pending.flightsOf(replica)) flight.wake()
    this.machine.wakeWaiters(replica)
  }

  quiescent(replica: PartitionReplica): boolean {
    // A split or merge is waiting.
    this.settlement.flush()
    return this.awaitSpanLocks(replica) === undefined && this.pending.flightsOf(replica).length === 0
  }

  hasBulkLocks({ partition }: PartitionReplica): boolean {
    return this.locks.hasBulkIn(partition)
  }

  prepareSplit(replica: PartitionReplica, key: Uint8Array): Promise<boolean> {
    return this.tokens.copyFences(replica, key)
  }

  awaitSpanLocks({ partition }: PartitionReplica): Promise<unknown> | undefined {
    return this.locks.spans.blockingSpan(undefined, partition)
  }

  exportLocks({ partition }: PartitionReplica): Uint8Array {
    this.locks.abortWaits(partition)
    return this.locks.export(partition)
  }

  importLocks(replica: PartitionReplica, term: number, locks: Uint8Array): void {
    this.handover.expect(replica, term, locks)
  }
}
