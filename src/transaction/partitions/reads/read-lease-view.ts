/**
 * One snapshot's use of read leases (docs/protocols.md): which local followers may serve it, and what they must wait for.
 *
 * A lease has to be valid only when the snapshot first uses it. That gives an observed timestamp: no write above it was
 * visible when the read began. From then on the snapshot relies on closed timestamps, which do not expire.
 */
import { knobs, probe, type Timestamp } from '../../../base/index.ts'
import { waitAtMost } from '../../../io/index.ts'
import { covers, coversSpan, firstKey, type PartitionReplica, type ReadLease } from '../../../replication/index.ts'
import type { Span } from '../../../storage/index.ts'
import { keyText } from '../../buffer/key-text.ts'
import type { ClusterStore } from '../cluster-store.ts'
import type { Barrier } from './barrier-gateway.ts'
import type { Snapshot } from './snapshot.ts'
import { areWritesKnown, lastWriter } from './unapplied-writes.ts'

interface Observation {
  readonly lease: ReadLease
  readonly observed: Timestamp
}

export class ReadLeaseView {
  /** The end of the uncertainty interval at the replica that `replicaFor` returned last. */
  limit: Timestamp = 0
  readonly #store: ClusterStore
  readonly #snapshot: Snapshot
  readonly #observations: Observation[] = []
  #hasGivenUp = false

  constructor(store: ClusterStore, snapshot: Snapshot) {
    this.#store = store
    this.#snapshot = snapshot
  }

  /** Whether one lease covers all partitions and the snapshot. */
  get coversAll(): boolean {
    const { host, oneLeader } = this.#store
    const { at, chosenBy } = this.#snapshot
    if (!oneLeader || this.#hasGivenUp) return false
    const lease = this.#observations[0]?.lease ?? host.readLeases.from(host.router.firstLeader)
    return lease?.isWhole === true && lease.closed >= (chosenBy === 0 ? lease.written : at)
  }

  /** Returns the follower that may serve the key in this step. Chooses the snapshot's timestamp, if it has none. */
  replicaFor(key: Uint8Array): PartitionReplica | undefined {
    const { host, machine } = this.#store
    const snapshot = this.#snapshot
    const replica = this.#hasGivenUp ? undefined : host.replicaFor(key)
    if (replica === undefined || replica.raft.role === 'leader' || !covers(replica.partition, key)) return undefined
    const observation = this.#observation(replica) ?? this.#observe(replica)
    if (observation === undefined) return undefined
    const { lease } = observation
    const { carrier } = replica
    if (!hasLeasedLog(lease, replica) || (replica.isAttached && !(carrier && hasLeasedLog(lease, carrier))))
      return undefined
    this.limit = machine.resolved.limit(snapshot.at, snapshot.uncertainTo, observation.observed)
    if (lease.isWhole && observation.observed <= snapshot.at) this.limit = snapshot.at
    if (carrier !== undefined && !areWritesKnown(carrier, this.limit)) return undefined
    return areWritesKnown(replica, this.limit) ? replica : undefined
  }

  /** Returns a wait if an undecided write to the key may be visible to the snapshot. */
  blocking(replica: PartitionReplica, text: string): Promise<void> | undefined {
    const writer =
      this.#unapplied(replica, (one) => one === text) ?? this.#store.machine.prepared.blocking(text, this.limit, 0)
    return writer && this.#wait(writer.ready())
  }

  /** Returns the last unapplied entry that writes a matching key, in the replica's log or else in its carrier's. */
  #unapplied(replica: PartitionReplica, matches: (text: string) => boolean): { ready(): Promise<void> } | undefined {
    const index = lastWriter(replica, this.limit, matches)
    if (index > 0) return { ready: () => replica.appliedTo(index) }
    const { carrier } = replica
    const carried = carrier === undefined ? 0 : lastWriter(carrier, this.limit, matches)
    return carried > 0 ? { ready: () => carrier!.appliedTo(carried) } : undefined
  }

  blockingSpan(replica: PartitionReplica, span: Span): Promise<void> | undefined {
    const writer = this.#writerIn(replica, span)
    return writer && this.#wait(writer.ready())
  }

  /** Returns a read barrier that needs no message, if one lease covers all partitions and no write to the spans is undecided. */
  barrier(spans: readonly Span[]): Barrier | undefined {
    if (!this.coversAll) return undefined
    const replicas: [PartitionReplica, Span[]][] = []
    for (const span of spans.flatMap((one) => this.#store.splitSpan(one))) {
      const replica = this.#store.host.replicaFor(span.start)
      if (replica === undefined || !this.isFinal(replica, span)) return undefined
      replicas.push([replica, [span]])
    }
    const { at, chosenBy } = this.#snapshot
    return { at, chosenBy, spans, certain: true, local: true, replicas }
  }

  /** Whether a follower may serve the whole span, and no write to it is undecided or uncertain. Counts it as a read. */
  isFinal(replica: PartitionReplica, span: Span): boolean {
    if (this.replicaFor(span.start) !== replica || !coversSpan(replica.partition, span)) return false
    if (this.limit > this.#snapshot.at || this.#writerIn(replica, span) !== undefined) return false
    this.#store.host.readLeases.noteRead(replica)
    return true
  }

  #writerIn(replica: PartitionReplica, span: Span): { ready(): Promise<void> } | undefined {
    if (!this.hasUndecided(replica)) return undefined
    const start = keyText(span.start, 0, span.start.length)
    const end = span.end && keyText(span.end, 0, span.end.length)
    const unapplied = this.#unapplied(replica, (text) => text >= start && (end === undefined || text < end))
    return unapplied ?? this.#store.machine.prepared.blockingSpan(start, end, this.limit, 0)
  }

  hasUndecided(replica: PartitionReplica): boolean {
    const { carrier } = replica
    if (carrier !== undefined && carrier.applied < carrier.window.lastIndex()) return true
    return replica.applied < replica.window.lastIndex() || this.#store.machine.prepared.size > 0
  }

  /** Returns a timestamp without uncertainty if this node has a lease or a read lease on every partition, and otherwise 0. */
  bound(): Timestamp {
    const { host, holdsAll } = this.#store
    let isCovered = holdsAll
    for (let key: Uint8Array | undefined = firstKey; holdsAll && key !== undefined;) {
      const replica = host.replicaFor(key)
      if (replica === undefined || !covers(replica.partition, key)) return 0
      if (replica.leaderNode !== 0 && replica.raft.role !== 'leader') host.readLeases.want(replica)
      const lease = host.readLeases.from(replica.leaderNode)
      if (lease?.isWhole) return this.#unlessCollected(Math.max(lease.written, lease.closed))
      if (host.replicas.size > knobs.leaseBoundPartitions) return 0
      isCovered &&= lease?.partitions.has(replica) || replica.holdsLease(host.clock.last)
      key = replica.partition.end
    }
    if (!isCovered) return 0
    probe('readLeasesBoundSnapshot')
    const at = this.#commonTimestamp()
    return Number.isFinite(at) ? this.#unlessCollected(at) : host.clock.next()
  }

  #unlessCollected(at: Timestamp): Timestamp {
    return at < this.#store.engine.collectedBefore ? 0 : at
  }

  /** For a first read from a partition that this node leads: prefers a timestamp that its read leases have closed. */
  chooseAsLeader(): void {
    const { host, oneLeader } = this.#store
    if (oneLeader) return
    let covered = 0
    for (const { leader, partitions } of host.readLeases.held)
      if (host.readLeases.from(leader)) covered += partitions.size
    if (covered === 0 || !this.#store.holdsAll) return
    const at = this.#commonTimestamp()
    if (at >= host.engine.collectedBefore) this.#snapshot.chooseByLease(at, undefined)
  }

  #observation(replica: PartitionReplica): Observation | undefined {
    for (const one of this.#observations)
      if (one.lease.closed >= this.#snapshot.at && one.lease.partitions.has(replica)) return one
    return undefined
  }

  #observe(replica: PartitionReplica): Observation | undefined {
    const { host } = this.#store
    const snapshot = this.#snapshot
    const leader = replica.leaderNode
    if (leader === 0) return undefined
    host.readLeases.want(replica)
    const lease = host.readLeases.from(leader)
    if (!lease?.partitions.has(replica) || lease.closed < Math.max(lease.written, snapshot.at)) return undefined
    if (snapshot.chosenBy === 0) {
      const at = Math.min(lease.closed, Math.max(lease.written, this.#commonTimestamp()))
      if (at < host.engine.collectedBefore) return undefined
      snapshot.chooseByLease(at, lease.isWhole ? leader : undefined)
    }
    const isFromLeader = snapshot.chosenBy === leader && lease.since <= snapshot.chosenAt
    const observation = { lease, observed: isFromLeader ? snapshot.chosenAt : lease.written }
    this.#observations.push(observation)
    return observation
  }

  /** The timestamp that all leases have closed, or that of the newest write if it is higher. */
  #commonTimestamp(): Timestamp {
    const { readLeases, readLeaseGrants } = this.#store.host
    let written = readLeaseGrants.written
    let closed = Number.POSITIVE_INFINITY
    for (const lease of readLeases.held) {
      written = Math.max(written, lease.written)
      // An expired lease would give a timestamp that garbage collection is about to pass.
      if (readLeases.from(lease.leader)) closed = Math.min(closed, lease.closed)
    }
    return Math.max(written, closed)
  }

  async #wait(decided: Promise<void>): Promise<void> {
    probe('readLeaseWaits')
    const isDecided = decided.then(() => true)
    this.#hasGivenUp ||= !(await waitAtMost(this.#store.io.tasks, knobs.readLeasePatienceMs, isDecided))
  }
}

/** Whether the replica's log has every write up to the lease's closed timestamp. */
function hasLeasedLog(lease: ReadLease, replica: PartitionReplica): boolean {
  const leased = lease.partitions.get(replica)
  if (leased?.generation !== replica.partition.generation || replica.stream !== leased.stream || !replica.isReadable)
    return false
  return replica.applied >= leased.index || replica.window.term(leased.index) === leased.term
}
