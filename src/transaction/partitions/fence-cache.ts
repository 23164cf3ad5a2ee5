/**
 * Lets a write to a split table commit in one Raft round, although the table's schema fence lies in its first partition.
 *
 * The leaseholder of each later partition reads the fence once per term and caches its version. DDL revokes these copies
 * after it has prepared the fence, and commits above every timestamp they were used at. A read that refills the cache
 * waits for that prepare.
 */
import { storageOfKey, type Timestamp } from '../../base/index.ts'
import type { PartitionDescriptor, PartitionReplica } from '../../replication/index.ts'

/** A fence's key is the bare storage id. */
export const fenceBytes = 4

interface Cached {
  readonly term: number
  version: Timestamp | undefined
  loading: Promise<void>
}

/** Whether the key is the fence of the table that the partition starts inside. */
export function isCachedFence({ start }: PartitionDescriptor, key: Uint8Array): boolean {
  return key.length === fenceBytes && start.length > fenceBytes && storageOfKey(start) === storageOfKey(key)
}

export class FenceCache {
  /** Reads the timestamp of a key's newest version from its leaseholder. */
  read!: (key: Uint8Array) => Promise<Timestamp>
  /** By storage id: the last commit that relied on a cached fence, on any of this node's partitions. */
  readonly lastUsed = new Map<number, Timestamp>()
  readonly #cached = new WeakMap<PartitionReplica, Cached>()

  /** Returns the fence's version, or a promise to await before asking again. */
  get(replica: PartitionReplica, key: Uint8Array): Readonly<Cached> {
    const known = this.#cached.get(replica)
    if (known?.term === replica.raft.term) return known
    const loading = this.read(new Uint8Array(key)).then(
      (version) => {
        cached.version = version
      },
      (error: unknown) => {
        this.revoke(replica)
        throw error
      },
    )
    const cached: Cached = { term: replica.raft.term, version: undefined, loading }
    this.#cached.set(replica, cached)
    return cached
  }

  revoke(replica: PartitionReplica): void {
    this.#cached.delete(replica)
  }
}
