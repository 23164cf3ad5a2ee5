/**
 * Keeps idle replicas out of a node's periodic work. They sleep in groups that have the same leader and members. A lease rests on
 * promises between nodes, so one check covers a whole group. Any proposal or Raft message wakes a replica before it takes effect.
 */
import type { Timestamp } from '../../base/index.ts'
import { knobs, probe } from '../../base/index.ts'
import type { Host } from './host.ts'
import type { PartitionReplica } from './partition-replica.ts'

interface Group {
  readonly key: string
  readonly leader: number
  /** The nodes that this one exchanges heartbeats with for these replicas. */
  readonly peers: readonly number[]
  /** Empty unless this node leads. */
  readonly voters: readonly number[]
  readonly members: Set<PartitionReplica>
}

type IdleHost = Pick<Host, 'nodeId' | 'replicas' | 'liveness' | 'clockGuard' | 'ticker'>

export class IdleReplicas {
  /** Counts the replicas that were removed. */
  removals = 0
  readonly #host: IdleHost
  /** Each with the round of its last activity. */
  readonly #awake = new Map<PartitionReplica, number>()
  readonly #asleep = new Map<PartitionReplica, Group>()
  readonly #groups = new Map<string, Group>()
  readonly #samples = new Map<string, Iterator<PartitionReplica, undefined>>()
  /** By task: the replicas that have fallen asleep or were read since it last ran. */
  readonly #touched = new Map<string, Set<PartitionReplica>>()
  #round = 0

  constructor(host: IdleHost) {
    this.#host = host
  }

  get awake(): Iterable<PartitionReplica> {
    return this.#awake.keys()
  }

  /** The nodes that the sleeping replicas need heartbeats from. */
  *peers(): Iterable<number> {
    for (const { peers } of this.#groups.values()) yield* peers
  }

  /** The number of partitions that this node serves as their leaseholder. */
  get leases(): number {
    let count = 0
    for (const { serving } of this.#awake.keys()) count += Number(serving)
    for (const { leader, members } of this.#groups.values()) if (leader === this.#host.nodeId) count += members.size
    return count
  }

  /** Yields one replica of each sleeping group that this node leads. Its lease stands for the group's. */
  *sleepingLeaders(): Iterable<PartitionReplica> {
    for (const { leader, members } of this.#groups.values())
      if (leader === this.#host.nodeId) yield members.values().next().value!
  }

  /** Returns the replicas that a periodic task should look at: those in use since it last ran, and the next few of the others. */
  due(task: string): PartitionReplica[] {
    const due = this.#touched.get(task)
    this.#touched.set(task, new Set())
    if (due === undefined || this.#asleep.size <= knobs.sampledIdleReplicas) return [...this.#host.replicas.values()]
    for (const replica of this.#awake.keys()) due.add(replica)
    const sample = this.#samples.get(task) ?? this.#asleep.keys()
    this.#samples.set(task, sample)
    for (let i = 0; i < knobs.sampledIdleReplicas; i++) {
      const { value } = sample.next()
      if (value === undefined) this.#samples.delete(task)
      else due.add(value)
    }
    return [...due]
  }

  /** Makes a replica due for every task, without waking it. */
  touch(replica: PartitionReplica): void {
    if (!replica.removed) for (const touched of this.#touched.values()) touched.add(replica)
  }

  wake(replica: PartitionReplica): void {
    if (replica.removed) return
    this.#leaveGroup(replica)
    this.#awake.set(replica, this.#round)
  }

  forget(replica: PartitionReplica): void {
    this.#leaveGroup(replica)
    this.#awake.delete(replica)
    for (const touched of this.#touched.values()) touched.delete(replica)
    this.removals++
  }

  /** Wakes the replicas that follow the node, or that lead a replica on it. */
  wakePeersOf(node: number): void {
    for (const group of this.#groups.values()) if (group.peers.includes(node)) this.#activate(group)
  }

  /** Call once for each heartbeat. Afterwards the lease of each sleeping leader covers the timestamp. */
  advance(at: Timestamp): void {
    this.#round++
    for (const [replica, round] of this.#awake)
      if (this.#round - round > knobs.replicaIdleRounds && this.#maySleep(replica, at)) this.#sleep(replica)
    for (const group of this.#groups.values())
      if (group.leader === this.#host.nodeId && !this.#covers(group, at)) this.#activate(group)
  }

  #maySleep(replica: PartitionReplica, at: Timestamp): boolean {
    const { raft } = replica
    const isSettled = replica.isSteady && !replica.frozen && !replica.sharesLog && replica.applied === raft.lastIndex
    if (!isSettled || !raft.quiet || raft.leader === 0 || raft.configuration.outgoing.length > 0) return false
    if (raft.role !== 'leader') return replica.leaderNode !== this.#host.nodeId
    return replica.holdsLease(at) && raft.progress().every(({ countsForLease }) => countsForLease)
  }

  #sleep(replica: PartitionReplica): void {
    const leader = replica.leaderNode
    probe('replicaSleeps')
    const leads = leader === this.#host.nodeId
    const [peers, voters] = leads ? [replica.nodes(), replica.voterNodes()] : [[leader], []]
    const key = `${leader} ${peers} ${voters}`
    const group = this.#groups.get(key) ?? { key, leader, peers, voters, members: new Set() }
    this.#groups.set(key, group)
    group.members.add(replica)
    this.#asleep.set(replica, group)
    this.touch(replica)
    this.#awake.delete(replica)
  }

  #covers({ voters }: Group, at: Timestamp): boolean {
    const { liveness, clockGuard } = this.#host
    const supporters = voters.filter((node) => liveness.supportedBy(node) && liveness.ceilingAt(node) >= at)
    return clockGuard.trusted && 2 * supporters.length > voters.length
  }

  #activate({ members }: Group): void {
    for (const replica of members) this.#host.ticker.activate(replica)
  }

  #leaveGroup(replica: PartitionReplica): void {
    const group = this.#asleep.get(replica)
    if (group === undefined) return
    this.#asleep.delete(replica)
    group.members.delete(replica)
    if (group.members.size === 0) this.#groups.delete(group.key)
  }
}
