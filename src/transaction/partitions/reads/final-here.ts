/** Tells whether this node's engine can serve a whole span at a snapshot, with no message and no wait. */

import { knobs } from '../../../base/index.ts'
import { covers, coversSpan, type PartitionReplica } from '../../../replication/index.ts'
import type { Span } from '../../../storage/index.ts'
import type { ClusterTransaction } from '../cluster-transaction.ts'
import { intersect } from './scan-part.ts'

/** The answer holds for the engine's view at this moment. It may choose the snapshot's timestamp. */
export function isFinalHere(transaction: ClusterTransaction, span: Span): boolean {
  const { store, current } = transaction
  for (let { start } = span, checked = 0; ;) {
    const replica = store.host.replicaFor(start)
    if (replica === undefined || !covers(replica.partition, start)) return false
    const rest = { start, end: span.end }
    const part = intersect(rest, replica.partition)
    const isFinal =
      current.hasPassedBarrier(replica, part) ||
      (checked++ < knobs.pinnedPartitions && isLeased(transaction, replica, part))
    if (!isFinal) return false
    if (coversSpan(replica.partition, rest)) break
    start = replica.partition.end!
  }
  store.leaseholder.leases.requireKept(current.at)
  return true
}

/** Whether a lease covers the part, and no write to it is undecided or uncertain. */
function isLeased({ store, current }: ClusterTransaction, replica: PartitionReplica, part: Span): boolean {
  const { reads, pending } = store.leaseholder
  if (reads.localPart(part, false, current.at) === undefined) return current.leases?.isFinal(replica, part) === true
  current.chooseAsLeader()
  return current.localLimit() <= current.at && pending.blockingSpan(part, current.at, 0) === undefined
}
