/**
 * Lets a write to a split table commit in one Raft round, although the table's schema fence lies in its first partition.
 *
 * The leaseholder of each later partition reads the fence once per term and caches its version. DDL revokes these copies
 * after it has prepared the fence, and commits above every timestamp they were used at. A read that refills the cache
 * waits for that prepare.
 */
import { type HybridClock, storageOfKey, type Timestamp } from '../../../base/index.ts'
import type { PartitionDescriptor, PartitionReplica } from '../../../replication/index.ts'
import { conflict } from '../../transaction.ts'
import type { Checks } from '../requests.ts'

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
  /** By storage id: at or above every commit that relied on a cached fence, on any of this node's partitions. */
  readonly lastUsed = new Map<number, Timestamp>()
  readonly #cached = new WeakMap<PartitionReplica, Cached>()
  readonly #clock: HybridClock

  constructor(clock: HybridClock) {
    this.#clock = clock
  }

  /** Returns the checks without the fence that the partition caches; the same object if there is none. */
  without({ partition }: PartitionReplica, checks: Checks): Checks {
    const keys = checks.keys.filter(({ key }) => !isCachedFence(partition, key))
    return keys.length === checks.keys.length ? checks : { ...checks, keys }
  }

  /** Returns a promise to await before checking again, or undefined if the fence holds. Throws serialization_failure. */
  check(replica: PartitionReplica, { keys }: Checks): Promise<void> | undefined {
    const check = keys.find(({ key }) => isCachedFence(replica.partition, key))
    if (check === undefined) return undefined
    const { version, loading } = this.#get(replica, check.key)
    if (version === undefined) return loading
    if (version > check.at) throw conflict('the definition of a table that it writes was changed')
    this.#clock.observe(version)
    return undefined
  }

  noteUse({ partition }: PartitionReplica, upTo: Timestamp): void {
    const storage = storageOfKey(partition.start)
    this.lastUsed.set(storage, Math.max(upTo, this.lastUsed.get(storage) ?? 0))
  }

  #get(replica: PartitionReplica, key: Uint8Array): Readonly<Cached> {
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
