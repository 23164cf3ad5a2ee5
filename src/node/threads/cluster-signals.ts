/** Keeps the workers of a cluster node informed of its catalog lease, its replicas and its quiet snapshot. */
import type { CatalogSync } from '../../sql/session/database/catalog-sync.ts'
import { type ClusterStore, storageEnd } from '../../transaction/index.ts'
import { findQuietSnapshot } from '../../transaction/partitions/reads/quiet-snapshot.ts'
import type { StoreSignals } from '../../transaction/threads/store-signals.ts'
import type { WorkerStatistics } from './statistics.ts'

/** The pause after a search for a quiet snapshot, which visits every partition. */
const [pauseMicros, pauseMicrosPerPartition] = [200, 20]

export class ClusterSignals {
  readonly #store: ClusterStore
  readonly #signals: StoreSignals
  #nextSearchMicros = 0

  constructor(store: ClusterStore, sync: CatalogSync, signals: StoreSignals) {
    this.#store = store
    this.#signals = signals
    store.host.onUnsettled = () => signals.showQuietSnapshot(undefined)
    sync.onLease = () => {
      signals.showCatalogLease(sync.leasedUntil)
      signals.showPlacement(store)
    }
    sync.onLease()
  }

  /** Call when a worker has found no quiet snapshot. */
  searchQuietSnapshot(): void {
    const { host } = this.#store
    const now = host.now()
    if (now < this.#nextSearchMicros) return
    this.#nextSearchMicros = now + pauseMicros + pauseMicrosPerPartition * host.replicas.size
    this.#signals.showQuietSnapshot(findQuietSnapshot(this.#store))
  }

  /** Tells the balancer of the work that a worker has done by itself. A table's reads count for its first partition. */
  countLoad({ transactions, directReads }: WorkerStatistics): void {
    const { host } = this.#store
    for (const [, commits] of transactions) host.transactions += commits
    for (const [storage, count] of directReads) {
      const replica = host.replicaFor(storageEnd(storage - 1))
      if (replica?.serving) replica.load.noteReplicaReads(host.nodeId, count)
      else if (replica !== undefined) host.readLeases.noteRead(replica, count)
    }
  }
}
