/**
 * The holder's side of read leases (docs/protocols.md): quorum leases, after Moraru, Andersen and Kaminsky, 2014.
 *
 * A node asks a leader for a lease when its sessions read that leader's partitions, and renews it until they stop.
 * It gives a lease up before it acknowledges a new term, a snapshot, or a change of a partition's span or replicas.
 */
import type { Timestamp } from '../../base/index.ts'
import { knobs, probe } from '../../base/index.ts'
import { channelRaft } from '../../cluster/index.ts'
import { type ByteReader, endMessage } from '../../encoding/index.ts'
import { PeriodicTask, sleep } from '../../io/index.ts'
import { compareKeys } from '../../storage/index.ts'
import { firstKey, type PartitionDescriptor } from './descriptor.ts'
import type { Host } from './host.ts'
import type { PartitionReplica } from './partition-replica.ts'
import {
  beginReadLeaseMessage,
  messageRequest,
  readLeaseMarginMicros,
  readLeaseMicros,
  renewalMs,
} from './read-lease-messages.ts'

export interface LeasedPartition {
  readonly generation: number
  readonly term: number
  /** The replica's log stream. A snapshot changes it. */
  readonly stream: number
  /** Every write up to the lease's closed timestamp is in the log up to this index. */
  index: number
}

export interface ReadLease {
  readonly leader: number
  /** Monotonic microseconds. */
  expiresMicros: number
  /** Names the grant, by the time of its request. 0 if this node has refused a part of it, and needs a new one. */
  readonly grant: number
  /** When the leader last acquired a partition. */
  readonly since: Timestamp
  readonly partitions: ReadonlyMap<PartitionReplica, LeasedPartition>
  /** The partitions make up the whole keyspace. */
  readonly isWhole: boolean
  /** Until the lease ends: at or above every version and prepare that is visible in the partitions. */
  written: Timestamp
  /** Stays true after the lease has ended. */
  closed: Timestamp
}

/** Who may hold a lease. No safety property rests on these rules. */
export interface ReadLeaseRules {
  isEnabled(): boolean
  /** Whether a node is in this node's region. */
  isNear(node: number): boolean
  /** Whether the partition's table gives leases to the node's region. */
  extendsTo(node: number, partition: PartitionDescriptor): boolean
}

type HolderHost = Pick<
  Host,
  'io' | 'nodeId' | 'now' | 'transport' | 'replicas' | 'router' | 'clockGuard' | 'readLeaseRules' | 'onUnsettled'
>

export class ReadLeases {
  readonly task: PeriodicTask
  readonly #host: HolderHost
  readonly #held = new Map<number, ReadLease>()
  /** By leader: the renewals left. */
  readonly #wanted = new Map<number, number>()
  /** The reads since the last renewal. The balancer leads a partition near its readers. */
  readonly #reads = new Map<PartitionReplica, number>()
  /** A grant is void for a replica that was revoked after the request. Monotonic microseconds. */
  readonly #revoked = new WeakMap<PartitionReplica, number>()
  /** By leader: the highest `written` that has arrived. After a reconnect, a closing may overtake a grant. */
  readonly #written = new Map<number, Timestamp>()
  /** The times of the requests whose grants may still be valid. */
  #requests: readonly number[] = []
  #isRetired = false

  constructor(host: HolderHost) {
    this.#host = host
    const periodMs = (): number => (this.#wanted.size > 0 ? renewalMs : Number.POSITIVE_INFINITY)
    this.task = new PeriodicTask(host.io, 'read lease renewal', periodMs, () => this.#renew())
  }

  /** Returns the lease from a leader, if one is valid now. */
  from(leader: number): ReadLease | undefined {
    const lease = this.#held.get(leader)
    const isValid = lease !== undefined && this.#host.now() < lease.expiresMicros && this.#host.clockGuard.trusted
    return isValid ? lease : undefined
  }

  /** The newest lease from each leader. It may have expired. */
  get held(): Iterable<ReadLease> {
    return this.#held.values()
  }

  /** Asks the replica's leader for a lease, or keeps renewing it, if the rules allow one. */
  want({ leaderNode: leader, partition }: PartitionReplica): void {
    const { readLeaseRules: rules, nodeId } = this.#host
    if (this.#wanted.get(leader) === knobs.idleReadLeaseRenewals || !rules?.isEnabled()) return
    if (this.#isRetired) return
    if (!rules.isNear(leader) && !rules.extendsTo(nodeId, partition)) return
    if (this.#wanted.size === 0) this.task.start(0)
    this.#wanted.set(leader, knobs.idleReadLeaseRenewals)
  }

  /** Asks for no more leases. Resolves once the last has expired, so that no commit waits for this node when it stops. */
  async retire(): Promise<void> {
    const hasLeases = this.#wanted.size > 0
    this.#isRetired = true
    this.#wanted.clear()
    if (hasLeases) await sleep(this.#host.io.tasks, readLeaseMicros / 1000)
  }

  noteRead(replica: PartitionReplica, count = 1): void {
    this.#reads.set(replica, (this.#reads.get(replica) ?? 0) + count)
  }

  /** Ends the lease that covers the replica, and voids the grants in flight. */
  revoke(replica: PartitionReplica): void {
    this.#host.onUnsettled()
    this.#revoked.set(replica, this.#host.now())
    this.#reads.delete(replica)
    for (const [leader, { partitions }] of this.#held) if (partitions.has(replica)) this.#held.delete(leader)
  }

  receiveGrant(leader: number, read: ByteReader): void {
    const [sent, since, written, closed] = [read.f64(), read.f64(), this.#noteWritten(leader, read.f64()), read.f64()]
    const partitions = new Map<PartitionReplica, LeasedPartition>()
    const count = read.u32()
    for (let n = count; n > 0; n--) {
      const replica = this.#host.replicas.get(read.u32())
      const [generation, term, index] = [read.u32(), read.f64(), read.f64()]
      if (!replica?.isSteady || replica.partition.generation !== generation || replica.raft.term !== term) continue
      if (sent > (this.#revoked.get(replica) ?? 0))
        partitions.set(replica, { generation, term, stream: replica.stream, index })
    }
    // A grant to an earlier incarnation has a time of another monotonic clock.
    if (!this.#requests.includes(sent)) return
    const expiresMicros = expiryOf(sent)
    const isWhole = partitions.size >= this.#host.router.size && coverKeyspace([...partitions.keys()])
    if (partitions.size < count) probe('readLeasePartlyRejected')
    const grant = partitions.size === count ? sent : 0
    if (partitions.size === 0) this.#held.delete(leader)
    else this.#held.set(leader, { leader, expiresMicros, grant, since, partitions, isWhole, written, closed })
  }

  /** Extends a grant for the same partitions. It names only those whose log may have grown since the grant. */
  receiveExtension(leader: number, read: ByteReader): void {
    const lease = this.#held.get(leader)
    const [sent, grant, written, closed] = [read.f64(), read.f64(), this.#noteWritten(leader, read.f64()), read.f64()]
    if (lease?.grant !== grant || !this.#requests.includes(sent)) return
    this.#readIndexes(read, lease)
    probe('readLeaseExtended')
    lease.expiresMicros = Math.max(lease.expiresMicros, expiryOf(sent))
    lease.written = written
    lease.closed = Math.max(lease.closed, closed)
  }

  #readIndexes(read: ByteReader, lease: ReadLease | undefined): void {
    for (let n = read.u32(); n > 0; n--) {
      const replica = this.#host.replicas.get(read.u32())
      const index = read.f64()
      const partition = replica && lease?.partitions.get(replica)
      if (partition !== undefined) partition.index = Math.max(partition.index, index)
    }
  }

  /** Reads up to the Raft message that follows. After a lost closing, the lease closes nothing until it is renewed. */
  receiveClosing(leader: number, read: ByteReader): void {
    const lease = this.#held.get(leader)
    const written = this.#noteWritten(leader, read.f64())
    const previous = read.f64()
    const closed = read.f64()
    const follows = lease?.closed === previous
    this.#readIndexes(read, follows ? lease : undefined)
    if (lease === undefined) return
    lease.written = written
    if (follows) lease.closed = closed
  }

  #noteWritten(leader: number, written: Timestamp): Timestamp {
    const highest = Math.max(written, this.#written.get(leader) ?? 0)
    this.#written.set(leader, highest)
    return highest
  }

  #renew(): void {
    const now = this.#host.now()
    this.#requests = [now, ...this.#requests.filter((sent) => now - sent < readLeaseMicros)]
    const reads = Map.groupBy(this.#reads, ([replica]) => replica.leaderNode)
    this.#reads.clear()
    for (const [leader, { expiresMicros }] of this.#held) if (expiresMicros <= now) this.#held.delete(leader)
    for (const [leader, left] of this.#wanted) {
      const counts = reads.get(leader) ?? []
      if (left === 0 || !this.#host.readLeaseRules?.isEnabled()) {
        this.#wanted.delete(leader)
        continue
      }
      this.#wanted.set(leader, left - 1)
      const out = beginReadLeaseMessage(messageRequest)
      out.f64(now)
      out.u32(counts.length)
      for (const [{ partition }, count] of counts) {
        out.u32(partition.id)
        out.u32(count)
      }
      out.f64(this.#held.get(leader)?.grant ?? 0)
      this.#host.transport.send(leader, channelRaft, endMessage(out))
    }
  }
}

function expiryOf(sent: number): number {
  return sent + readLeaseMicros - readLeaseMarginMicros
}

function coverKeyspace(replicas: readonly PartitionReplica[]): boolean {
  let next: Uint8Array | undefined = firstKey
  for (const { start, end } of replicas.map((one) => one.partition).sort((a, b) => compareKeys(a.start, b.start))) {
    if (next === undefined || compareKeys(start, next) !== 0) return false
    next = end
  }
  return next === undefined
}
