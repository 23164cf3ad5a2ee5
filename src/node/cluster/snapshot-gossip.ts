/** Nodes gossip their long-lived snapshots, which hold back garbage collection on the others. */
import type { Timestamp } from '../../base/index.ts'
import type { Membership } from '../../cluster/index.ts'
import type { Clock } from '../../io/index.ts'

const snapshotTopic = 'snapshot '
/** Limit: how long a dead node's snapshot is kept, since the node may only be stalled or cut off. */
const deadSnapshotMicros = 300_000_000

/** Returns a function that publishes this node's oldest snapshot, and returns the oldest of the other nodes. */
export function snapshotGossip(membership: Membership, clock: Clock): (own: Timestamp | undefined) => Timestamp {
  let deadSince = new Map<number, number>()
  return (own) => {
    const ours = `${snapshotTopic}${membership.self.nodeId}`
    if (membership.info(ours) !== own) membership.publish(ours, own ?? null)
    const now = clock.monotonicMicros()
    const dead = new Map<number, number>()
    let oldest = Number.POSITIVE_INFINITY
    for (const { key, value, node } of membership.infoEntries(snapshotTopic)) {
      const state = membership.get(node)?.state
      if (key === ours || typeof value !== 'number' || state === 'left') continue
      if (state === 'dead') dead.set(node, deadSince.get(node) ?? now)
      if (now - (dead.get(node) ?? now) < deadSnapshotMicros) oldest = Math.min(oldest, value)
    }
    deadSince = dead
    return oldest
  }
}
