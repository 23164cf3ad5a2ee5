/**
 * Finds a snapshot for all reads of a node, while it has a lease or a read lease on every partition and no write is undecided.
 * It stays linearizable until a lease expires, or `Host.onUnsettled` runs: no write commits before this node has logged it.
 */
import type { Timestamp } from '../../../base/index.ts'
import { covers, firstKey } from '../../../replication/index.ts'
import type { ClusterStore } from '../cluster-store.ts'

/** A sole voter's lease never ends. Its clock must still be checked. */
const longestMicros = 400_000

export interface QuietSnapshot {
  readonly at: Timestamp
  /** Monotonic microseconds. */
  readonly untilMicros: number
}

export function findQuietSnapshot({ host, leaseholder, holdsAll }: ClusterStore): QuietSnapshot | undefined {
  if (!holdsAll || leaseholder.pending.busy) return undefined
  const now = host.clock.next()
  let [at, written, untilMicros] = [now, host.readLeaseGrants.written, host.now() + longestMicros]
  for (let key: Uint8Array | undefined = firstKey; key !== undefined;) {
    const replica = host.replicaFor(key)
    if (!replica?.isSteady || !covers(replica.partition, key) || replica.applied < replica.window.lastIndex())
      return undefined
    key = replica.partition.end
    if (replica.holdsLease(now)) {
      untilMicros = Math.min(untilMicros, replica.leaseEndMicros)
      continue
    }
    if (replica.leaderNode !== 0 && replica.raft.role !== 'leader') host.readLeases.want(replica)
    const lease = host.readLeases.from(replica.leaderNode)
    const leased = lease?.partitions.get(replica)
    if (lease === undefined || leased?.stream !== replica.stream || replica.applied < leased.index) return undefined
    at = Math.min(at, lease.closed)
    written = Math.max(written, lease.written)
    untilMicros = Math.min(untilMicros, lease.expiresMicros)
  }
  return at >= written && at >= host.engine.collectedBefore ? { at, untilMicros } : undefined
}
