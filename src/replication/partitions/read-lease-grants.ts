/**
 * The leader's side of read leases (docs/protocols.md). A lease covers the partitions that this node leads and the holder
 * replicates. While it lasts, none of them commits an entry that the holder lacks (commit-gate.ts).
 *
 * Every append to a holder closes a timestamp for all partitions of its lease. It names only those whose log has grown.
 * A renewal for the same partitions extends the grant, and visits none of those that sleep.
 */
import type { Timestamp } from '../../base/index.ts'
import { knobs, probe } from '../../base/index.ts'
import { channelRaft } from '../../cluster/index.ts'
import { type ByteReader, type ByteWriter, beginMessage, endMessage } from '../../encoding/index.ts'
import type { LeaseEnd } from './commit-gate.ts'
import { nodeOfReplica } from './descriptor.ts'
import type { Host } from './host.ts'
import type { PartitionReplica } from './partition-replica.ts'
import {
  beginReadLeaseMessage,
  messageClosing,
  messageExtension,
  messageGrant,
  readLeaseMicros,
  renewalMs,
  unchained,
} from './read-lease-messages.ts'

interface Holder {
  /** Names the grant: the holder's time of its request. */
  readonly grant: number
  /** The gates of all covered partitions refer to it. */
  readonly end: LeaseEnd
  /** How many more renewals may extend the grant. A new one applies changed rules to the sleeping partitions. */
  extensions: number
  /** The last index of each partition at recent grants, newest first. A holder that still lacks an old one is too slow. */
  offers: readonly ReadonlyMap<PartitionReplica, number>[]
  readonly covered: ReadonlySet<PartitionReplica>
  /** The covered partitions whose log may have grown since the grant. Each extension names them, as one may be lost. */
  readonly active: Set<PartitionReplica>
  /** The covered partitions with proposals since the last closing. */
  readonly grown: Set<PartitionReplica>
  /** The last timestamp that was closed. */
  closed: Timestamp
  /** Later leaders of all covered partitions start above it, so no higher timestamp may be closed. */
  ceiling: Timestamp
}

/** The renewals within which a holder in another region must acknowledge an entry. A near one has one. */
const farRenewals = 3

/** What a renewal finds in the partitions that it visits. */
interface Survey {
  readonly offers: Holder['offers']
  /** Each with the holder's replica id. */
  readonly covered: ReadonlyMap<PartitionReplica, number>
  readonly ceiling: Timestamp
}

type GrantHost = Pick<Host, 'now' | 'clock' | 'transport' | 'replicas' | 'idle' | 'health' | 'readLeaseRules'>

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
    if (host.health.delaysCommits(node)) return
    const held = request.done ? 0 : request.f64()
    const before = this.#holders.get(node)
    const leftMicros = (before?.end.untilMicros ?? 0) - host.now()
    // Requests that were queued together say nothing about the holder's speed.
    if (readLeaseMicros - leftMicros < renewalMs * 500) return
    const isExtensible = leftMicros > 0 && before!.grant === held && before!.ceiling > 0 && before!.extensions-- > 0
    if (!(isExtensible && this.#extend(node, sent, before!))) this.#grantAnew(node, sent)
  }

  #survey(node: number, replicas: Iterable<PartitionReplica>, closed: Timestamp): Survey {
    const { readLeaseRules: rules } = this.#host
    const offered = new Map<PartitionReplica, number>()
    const covered = new Map<PartitionReplica, number>()
    const isNear = rules?.isNear(node) === true
    const offers = [offered, ...(this.#holders.get(node)?.offers ?? []).slice(0, isNear ? 1 : farRenewals)]
    const due = offers[isNear ? 1 : farRenewals]
    let ceiling = Number.POSITIVE_INFINITY
    for (const replica of replicas) {
      const progress = replica.raft.progress().find((one) => nodeOfReplica(one.replica) === node)
      if (progress === undefined || !(isNear || rules?.extendsTo(node, replica.partition))) continue
      offered.set(replica, replica.raft.lastIndex)
      const keepsUp = progress.state === 'replicate' && progress.match >= (due?.get(replica) ?? 0)
      const highest = keepsUp && replica.isSteady ? replica.leaseCeiling(closed) : 0
      if (highest === 0) continue
      ceiling = Math.min(ceiling, highest)
      covered.set(replica, progress.replica)
    }
    return { offers, covered, ceiling }
  }

  /** Returns false if the lease would cover other partitions than before. */
  #extend(node: number, sent: number, holder: Holder): boolean {
    const { clock, idle, transport } = this.#host
    const closed = clock.next()
    const awake = [...idle.awake]
    const { offers, covered, ceiling } = this.#survey(node, awake, closed)
    const highest = Math.min(ceiling, ...Array.from(idle.sleepingLeaders(), (one) => one.leaseCeiling(closed)))
    if (highest === 0 || awake.some((one) => covered.has(one) !== holder.covered.has(one))) return false
    for (const replica of covered.keys()) holder.active.add(replica)
    holder.end.untilMicros = this.#host.now() + readLeaseMicros
    holder.offers = offers
    holder.closed = closed
    holder.ceiling = highest
    holder.grown.clear()
    const out = beginReadLeaseMessage(messageExtension)
    for (const field of [sent, holder.grant, this.written, closed]) out.f64(field)
    writeIndexes(out, holder.active)
    transport.send(node, channelRaft, endMessage(out))
    return true
  }

  #grantAnew(node: number, sent: number): void {
    const host = this.#host
    const closed = host.clock.next()
    const survey = this.#survey(node, host.replicas.values(), closed)
    const end = { untilMicros: host.now() + readLeaseMicros }
    for (const [replica, id] of survey.covered) replica.gate.add(id, end)
    const covered = new Set(survey.covered.keys())
    const extensions = Math.max(knobs.minReadLeaseExtensions, covered.size)
    this.#holders.set(node, {
      ...survey,
      grant: sent,
      end,
      extensions,
      covered,
      active: new Set(),
      grown: new Set(),
      closed,
    })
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
    if (this.#host.now() > holder.end.untilMicros) {
      probe('readLeaseExpired')
      this.#holders.delete(node)
      return beginMessage()
    }
    const closed = this.#host.clock.next()
    const out = beginReadLeaseMessage(messageClosing)
    out.f64(this.written)
    out.f64(closed <= holder.ceiling ? holder.closed : unchained)
    out.f64(closed)
    writeIndexes(out, holder.grown)
    holder.grown.clear()
    holder.closed = closed
    return out
  }
}

function writeIndexes(out: ByteWriter, replicas: ReadonlySet<PartitionReplica>): void {
  out.u32(replicas.size)
  for (const { partition, raft } of replicas) {
    out.u32(partition.id)
    out.f64(raft.lastIndex)
  }
}
