/** A store as a worker thread sees it. It reads the engine's memory, and asks the ordering thread to lock and commit. */
import { HybridClock, type Timestamp, VersionGate } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import type { Engine, ViewReader } from '../../storage/index.ts'
import type { LockOwner } from '../lock-table.ts'
import { StoreState, type StoreTransaction } from '../store-state.ts'
import type { Isolation } from '../transaction.ts'
import { MovedTransaction } from './moved-transaction.ts'
import type { PinnedReads } from './pinned-reads.ts'
import { RelayedTransaction } from './relayed-transaction.ts'
import type { SessionLink } from './session-link.ts'
import type { StoreSignals } from './store-signals.ts'
import { WorkerTransaction } from './worker-transaction.ts'

export class WorkerStore extends StoreState {
  readonly shared = false
  readonly standby = false
  readonly reader: ViewReader
  readonly signals: StoreSignals
  /** Of clients' sessions. Fragments have none: they only read, under their gateway's locks and snapshot. */
  readonly links = new Map<LockOwner, SessionLink>()
  /** The sessions of queries that have moved here. */
  readonly movedOwners = new WeakSet<LockOwner>()
  /** The number of catalog changes that the ordering thread had installed before this thread's catalog. */
  catalogSerial = 0
  /** In a cluster, by storage: the reads since the last report that the ordering thread has not seen. */
  readonly directReads = new Map<number, number>()
  /** On a cluster node: the views of fragments that are about to start, by their id. */
  readonly pinned = new Map<string, PinnedReads>()
  readonly #receiveUpdates: () => void
  #updates = -1
  #nextTransactionId = 1

  /** @param receiveUpdates applies the views and catalog changes that have been posted */
  constructor(io: Io, reader: ViewReader, signals: StoreSignals, receiveUpdates: () => void) {
    // Statements that run here only read the engine.
    super(io, reader as Partial<Engine> as Engine, new HybridClock(() => io.clock.wallMicros()))
    this.reader = reader
    this.signals = signals
    this.versionGate = new VersionGate(signals.clusterVersion)
    this.#receiveUpdates = receiveUpdates
    this.largeBytes = this.spillBytes = Number.POSITIVE_INFINITY
  }

  /** Returns whether there were updates. */
  refresh(): boolean {
    const { updates } = this.signals
    if (updates === this.#updates) return false
    this.#updates = updates
    this.#receiveUpdates()
    return true
  }

  /** The engine's view has every commit up to it, and the catalog none after it. */
  get visible(): Timestamp {
    for (;;) {
      const { visible } = this.signals
      if (!this.refresh()) return visible
    }
  }

  latest(): Timestamp {
    return this.visible
  }

  isLatest(snapshot: Timestamp): boolean {
    return snapshot === this.visible
  }

  wallMicros(): number {
    return this.io.clock.wallMicros()
  }

  /** Only a fragment chooses its snapshot, and the gateway's transaction protects that. */
  override requireReadable(): void {}

  /** The caller must release it. */
  takePinned(fragment: string): PinnedReads | undefined {
    const reads = this.pinned.get(fragment)
    this.pinned.delete(fragment)
    return reads
  }

  begin(owner: LockOwner, isolation: Isolation, readOnly = false): StoreTransaction {
    const Local = this.movedOwners.has(owner) ? MovedTransaction : WorkerTransaction
    const Kind = this.signals.isInCluster && this.links.has(owner) ? RelayedTransaction : Local
    const transaction = new Kind(this, owner, this.#nextTransactionId++, isolation, readOnly)
    this.active.add(transaction)
    return transaction as Omit<StoreTransaction, 'store'> as StoreTransaction
  }
}
