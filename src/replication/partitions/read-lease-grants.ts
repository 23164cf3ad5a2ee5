/**
 * The leader's side of read leases (docs/protocols.md). A lease covers the partitions that this node leads and the holder
 * replicates. While it lasts, none of them commits an entry that the holder lacks (commit-gate.ts).
 *
 * Every append to a holder closes a timestamp for all partitions of its lease. It names only those whose log has grown.
 */
import type { Timestamp } from '../../base/index.ts'
import { channelRaft } from '../../cluster/index.ts'
import { type ByteReader, type ByteWriter, beginMessage, endMessage } from '../../encoding/index.ts'
import { nodeOfReplica } from './descriptor.ts'
import type { Host } from './host.ts'
import type { PartitionReplica } from './partition-replica.ts'
import {
  beginReadLeaseMessage,
  messageClosing,
  messageGrant,
  readLeaseMicros,
  renewalMs,
  unchained,
} from './read-lease-messages.ts'

interface Holder {
  /** Monotonic microseconds. */
  readonly grantedMicros: number
  /** The last index of each partition at recent grants, newest first. A holder that still lacks an old one is too slow. */
  readonly offers: readonly ReadonlyMap<PartitionReplica, number>[]
  readonly covered: ReadonlySet<PartitionReplica>
  /** The covered partitions with proposals since the last closing. */
  readonly grown: Set<PartitionReplica>
  /** The last timestamp that was closed. */
  closed: Timestamp
  /** Later leaders of all covered partitions start above it, so no higher timestamp may be closed. */
  ceiling: Timestamp
}

/** The renewals within which a holder in another region must acknowledge an entry. A near one has one. */
const farRenewals = 3

type GrantHost = Pick<Host, 'now' | 'clock' | 'transport' | 'replicas' | 'readLeaseRules'>

export class ReadLeaseGrants {
  /** At or above every version and prepare in the partitions that this node leads. */
  written: Timestamp = 0
  /** When this node's newest leader lease began. */
  #since: Timestamp = 0
  readonly #host: GrantHost
  readonly #holders = new Map<number, Holder>()

  constructor(host: GrantHost) {
    this.#host = host
  }

  noteServing(): void {
    this.#since = this.written = this.#host.clock.next()
  }

  noteProposal(replica: PartitionReplica): void {
    this.written = this.#host.clock.last
    for (const { covered, grown } of this.#holders.values()) if (covered.has(replica)) grown.add(replica)
  }

  /** Closes no further timestamp under the leases that cover the replica. Its commits still wait for their holders. */
  stopClosing(replica: PartitionReplica): void {
    for (const holder of this.#holders.values()) if (holder.covered.has(replica)) holder.ceiling = 0
  }

  grant(node: number, request: ByteReader): void {
    const host = this.#host
    const sent = request.f64()
    for (let n = request.u32(); n > 0; n--) {
      const replica = host.replicas.get(request.u32())
      const reads = request.u32()
      if (replica?.serving) replica.load.noteReplicaReads(node, reads)
    }
    const now = host.now()
    const before = this.#holders.get(node)
    // Requests that were queued together say nothing about the holder's speed.
    if (before !== undefined && now - before.grantedMicros < renewalMs * 500) return
    const closed = host.clock.next()
    const offered = new Map<PartitionReplica, number>()
    const covered = new Set<PartitionReplica>()
    const isNear = host.readLeaseRules?.isNear(node) === true
    const offers = [offered, ...(before?.offers ?? []).slice(0, isNear ? 1 : farRenewals)]
    const due = offers[isNear ? 1 : farRenewals]
    let ceiling = Number.POSITIVE_INFINITY
    for (const replica of host.replicas.values()) {
      const progress = replica.raft.progress().find((one) => nodeOfReplica(one.replica) === node)
      if (progress === undefined || !(isNear || host.readLeaseRules?.extendsTo(node, replica.partition))) continue
      offered.set(replica, replica.raft.lastIndex)
      const keepsUp = progress.state === 'replicate' && progress.match >= (due?.get(replica) ?? 0)
      const highest = keepsUp && replica.isSteady ? replica.leaseCeiling(closed) : 0
      if (highest === 0) continue
      ceiling = Math.min(ceiling, highest)
      replica.gate.add(progress.replica, now + readLeaseMicros)
      covered.add(replica)
    }
    this.#holders.set(node, { grantedMicros: now, offers, covered, grown: new Set(), closed, ceiling })
    const out = beginReadLeaseMessage(messageGrant)
    for (const field of [sent, this.#since, this.written, closed]) out.f64(field)
    out.u32(covered.size)
    for (const { partition, raft } of covered) {
      out.u32(partition.id)
      out.u32(partition.generation)
      out.f64(raft.term)
      out.f64(raft.lastIndex)
    }
    host.transport.send(node, channelRaft, endMessage(out))
  }

  /** Begins the message for an append with entries: with a closing, if the node may hold a lease. */
  beginAppend(node: number): ByteWriter {
    const holder = this.#holders.get(node)
    if (holder === undefined) return beginMessage()
    if (this.#host.now() > holder.grantedMicros + readLeaseMicros) {
      this.#holders.delete(node)
      return beginMessage()
    }
    const closed = this.#host.clock.next()
    const out = beginReadLeaseMessage(messageClosing)
    out.f64(this.written)
    out.f64(closed <= holder.ceiling ? holder.closed : unchained)
    out.f64(closed)
    out.u32(holder.grown.size)
    for (const { partition, raft } of holder.grown) {
      out.u32(partition.id)
      out.f64(raft.lastIndex)
    }
    holder.grown.clear()
    holder.closed = closed
    return out
  }
}
