/**
 * The leader's side of shared logs (docs/protocols.md). Partitions that have one leader and the same nodes, and that often
 * commit together, attach to one of them. That carrier's log then takes each of their commits as one entry.
 *
 *   carrier:   carry ─┐             ┌─► shared writes, checkpoints ─► handback ─┐           ┌─► release
 *   attached:         └─► attach ───┴─ durable on every node                    └─► detach ─┘
 *
 * Only the leader that logged `attach` and `carry` logs shared writes, and only in those terms. Any other leader detaches first.
 */
import { DbError, knobs, probe } from '../../../base/index.ts'
import { Backoff, PeriodicTask, sleep, waitAtMost } from '../../../io/index.ts'
import type { Host } from '../host.ts'
import { hasSameNodes } from '../merge-coordinator.ts'
import type { PartitionReplica } from '../partition-replica.ts'
import { until } from '../until.ts'
import { encodeSharedWrite, encodeSharingStep, type SharingStep } from './shared-log-entries.ts'
import { type ServiceHost, SharedLogService } from './shared-log-service.ts'

const watchMs = 50
/** How long writers are held back for a partition's other transactions to end. */
const quiescenceMs = 50
/** A waiting writer checks its lease again after this time. */
const recheckMs = 100
const separationMs = 3_000
const rateMicros = 1_000_000
/** The pause before a partition attaches again doubles up to this factor. */
const maxPauseFactor = 32

/** A partition that this node leads, from the decision to attach it until it has detached. */
interface Link {
  /** Undefined at a later leader. */
  readonly carrier: PartitionReplica | undefined
  /** Only `checking` lets the partition write its own log, and only `active` the carrier's. */
  phase: 'checking' | 'attaching' | 'active' | 'detaching'
  /** Resolves when the phase has become `active`, or the link has ended. */
  transition: Promise<void>
  /** The index that the carrier expects its attach entry to have. */
  attachIndex?: number
  /** Of its last commit with another partition. Monotonic. */
  usedMicros: number
}

/** A carrier that this node leads. */
interface Carrier {
  /** Of the shared writes that no checkpoint covers. */
  bytes: number
  checkpointMicros: number
  /** A checkpoint or release in flight. */
  work: Promise<void> | undefined
}

interface Usage {
  commits: number
  sinceMicros: number
  notBeforeMicros: number
  pauseFactor: number
}

type SharingHost = ServiceHost & Pick<Host, 'liveness' | 'readLeaseRules'>

export class SharedLogs {
  readonly task: PeriodicTask
  /** The replicas whose span, members or leader are being changed. */
  readonly changing = new Set<PartitionReplica>()
  readonly #host: SharingHost
  readonly #service: SharedLogService
  readonly #links = new Map<PartitionReplica, Link>()
  readonly #carriers = new Map<PartitionReplica, Carrier>()
  readonly #usage = new WeakMap<PartitionReplica, Usage>()

  constructor(host: SharingHost) {
    this.#host = host
    this.#service = new SharedLogService(host)
    const periodMs = (): number => (this.isInUse ? watchMs : Number.POSITIVE_INFINITY)
    this.task = new PeriodicTask(host.io, 'shared logs', periodMs, () => this.#watch())
  }

  get isInUse(): boolean {
    return this.#links.size + this.#carriers.size > 0
  }

  involves(replica: PartitionReplica): boolean {
    return this.#links.has(replica) || this.#carriers.has(replica)
  }

  /**
   * Chooses the log for a small commit that writes these replicas, all of which this node leads.
   * @returns the carrier, valid until the next await; undefined for their own logs; or a promise after which to ask again
   */
  route(replicas: readonly PartitionReplica[]): PartitionReplica | Promise<void> | undefined {
    let carrier: PartitionReplica | undefined
    for (const replica of replicas) {
      const link = this.#links.get(replica)
      if (link === undefined || link.phase === 'checking') continue
      if (link.phase !== 'active') return this.#wait(link.transition)
      if (replicas.length > 1) link.usedMicros = this.#host.now()
      carrier ??= link.carrier
    }
    if (carrier === undefined) return undefined
    for (const replica of replicas) {
      const link = this.#links.get(replica)
      if (replica === carrier || (link?.phase === 'active' && link.carrier === carrier)) continue
      if (link?.phase === 'checking') return this.#wait(link.transition)
      if (!this.#mayAttach(replica, carrier)) return this.useOwnLogs(replicas)
      return this.#wait(this.#attach(replica, carrier))
    }
    const state = this.#carriers.get(carrier)
    if (state === undefined || !carrier.holdsLease(this.#host.clock.last)) return this.useOwnLogs(replicas)
    if (state.bytes >= knobs.sharedLogBytes / 4) this.#maintain(carrier, state)
    if (state.bytes < knobs.sharedLogBytes) return carrier
    probe('sharedLogFull')
    return this.#wait(state.work!)
  }

  /** Returns the entry for a commit that `route` has given to the carrier. */
  entryFor(carrier: PartitionReplica, parts: readonly { replica: PartitionReplica; set: Uint8Array }[]): Uint8Array {
    const entry = encodeSharedWrite(
      carrier.partition.generation,
      parts.map(({ replica: { partition, state }, set }) => ({
        partition: partition.id,
        attachIndex: state.attachment?.index ?? 0,
        set,
      })),
    )
    probe('sharedWrite')
    this.#carriers.get(carrier)!.bytes += entry.length
    return entry
  }

  /** Detaches the replicas for an entry in their own logs. Returns a promise after which to ask again, unless none is attached. */
  useOwnLogs(replicas: readonly PartitionReplica[]): Promise<void> | undefined {
    const attached = replicas.filter((replica) => replica.isAttached)
    if (attached.length === 0) return undefined
    return this.#wait(Promise.all(attached.map((replica) => this.#detach(replica, true))))
  }

  /** Counts a commit that has taken an entry in each of the replicas, and attaches them if such commits are frequent. */
  noteJointCommit(replicas: readonly PartitionReplica[]): void {
    const now = this.#host.now()
    const usage = this.#usageOf(replicas[0])
    if (now - usage.sinceMicros > rateMicros) [usage.commits, usage.sinceMicros] = [0, now]
    if (++usage.commits < knobs.sharedLogCommits) return
    usage.commits = 0
    const carrier = [...this.#carriers.keys()].find((one) => hasSameNodes(one, replicas[0])) ?? replicas[0]
    const others = replicas.filter((replica) => replica !== carrier && !this.#links.has(replica))
    if (others.every((replica) => this.#mayAttach(replica, carrier)))
      for (const replica of others) void this.#attach(replica, carrier)
  }

  /** Call when a replica that is attached or a carrier has become the leader. */
  noteLeader(replica: PartitionReplica): void {
    if (replica.state.carried !== undefined) this.#carrierOf(replica)
    if (replica.state.attachment !== undefined) void this.#detach(replica, false)
  }

  /** Begins to detach the replica, or all partitions from it. */
  separate(replica: PartitionReplica): void {
    for (const [one, { carrier }] of this.#links)
      if (one === replica || carrier === replica) void this.#detach(one, true)
  }

  /** Resolves once the replica shares no log. The caller keeps it in `changing`. Throws object_in_use. */
  async awaitSeparation(replica: PartitionReplica): Promise<void> {
    const isSeparate = (): boolean => {
      this.separate(replica)
      this.#watch()
      return !this.involves(replica)
    }
    if (!(await until(this.#host, replica, isSeparate, separationMs)) || !replica.serving)
      throw new DbError('object_in_use', `partition ${replica.partition.id} still shares its log with another`)
  }

  async #wait(work: Promise<unknown>): Promise<void> {
    await waitAtMost(this.#host.io.tasks, recheckMs, work)
    // No partition detaches any more, so the writer would ask again for ever.
    if (this.task.stopped) throw new DbError('admin_shutdown', 'the node is stopping')
  }

  #usageOf(replica: PartitionReplica): Usage {
    let usage = this.#usage.get(replica)
    if (usage === undefined)
      this.#usage.set(replica, (usage = { commits: 0, sinceMicros: 0, notBeforeMicros: 0, pauseFactor: 1 }))
    return usage
  }

  #carrierOf(replica: PartitionReplica): Carrier {
    let state = this.#carriers.get(replica)
    if (state === undefined)
      this.#carriers.set(replica, (state = { bytes: 0, checkpointMicros: this.#host.now(), work: undefined }))
    this.task.start()
    return state
  }

  #mayAttach(replica: PartitionReplica, carrier: PartitionReplica): boolean {
    const isFree = !this.involves(replica) && !this.#links.has(carrier) && this.#links.size < knobs.attachedPartitions
    const isPaused = this.#host.now() < this.#usageOf(replica).notBeforeMicros
    return knobs.sharedLogs && isFree && !isPaused && this.#suit(replica, carrier)
  }

  /** Attaching and detaching hold writers back for some round trips, so all replicas must be near and well. */
  #suit(replica: PartitionReplica, carrier: PartitionReplica): boolean {
    const { liveness, readLeaseRules: rules, machine, nodeId } = this.#host
    const isCalm = (one: PartitionReplica): boolean =>
      one.serving && one.isSteady && !one.frozen && !this.changing.has(one) && !machine.isLoading(one)
    const isNear = (node: number): boolean => node === nodeId || (liveness.hears(node) && rules?.isNear(node) === true)
    if (this.task.stopped || !liveness.allHaveRoom || !isCalm(replica) || !isCalm(carrier)) return false
    return hasSameNodes(replica, carrier) && replica.nodes().every(isNear)
  }

  #attach(replica: PartitionReplica, carrier: PartitionReplica): Promise<void> {
    const link: Link = { carrier, phase: 'checking', transition: Promise.resolve(), usedMicros: 0 }
    this.#links.set(replica, link)
    this.#carrierOf(carrier)
    link.transition = this.#attempt(this.#logAttachment(replica, carrier, link)).then((isAttached) => {
      if (isAttached) probe('partitionAttached')
      else this.#pause(replica)
      link.usedMicros = this.#host.now()
      link.phase = isAttached ? 'active' : 'detaching'
      return isAttached ? undefined : this.#logDetachment(replica, link.attachIndex)
    })
    return link.transition
  }

  async #logAttachment(replica: PartitionReplica, carrier: PartitionReplica, link: Link): Promise<void> {
    const service = this.#service
    const [{ term }, { term: ownTerm }] = [carrier.raft, replica.raft]
    const requireUnchanged = (): void => {
      if (carrier.raft.term !== term || replica.raft.term !== ownTerm || !this.#suit(replica, carrier))
        throw new DbError('object_in_use', 'the partitions have changed')
    }
    await Promise.all([service.confirm(replica, replica.applied), service.confirm(carrier, carrier.applied)])
    link.phase = 'attaching'
    const isQuiet = (): boolean => this.#host.machine.mayAttach(replica) && replica.applied === replica.raft.lastIndex
    const inUse = (): DbError => new DbError('object_in_use', 'the partition has transactions in flight')
    await until(this.#host, replica, isQuiet, quiescenceMs)
    if (!isQuiet()) throw inUse()
    requireUnchanged()
    // The carrier goes first, so that it cannot move away from a partition that depends on it.
    const attachIndex = (link.attachIndex = replica.applied + 1)
    const carryIndex = await this.#log(carrier, { step: 'carry', partition: replica.partition.id, attachIndex })
    if (!isQuiet() || replica.applied >= attachIndex) throw inUse()
    requireUnchanged()
    await this.#log(replica, { step: 'attach', carrier: carrier.partition.id, term })
    await Promise.all([service.confirm(replica, attachIndex), service.confirm(carrier, carryIndex)])
    requireUnchanged()
  }

  /** @param isForced other work needs the partition's own log, and may soon need it again */
  #detach(replica: PartitionReplica, isForced: boolean): Promise<void> {
    const known = this.#links.get(replica)
    if (known !== undefined && known.phase !== 'active') return known.transition
    if (isForced) this.#pause(replica)
    const transition = Promise.resolve().then(() => this.#logDetachment(replica))
    this.#links.set(replica, { carrier: known?.carrier, phase: 'detaching', transition, usedMicros: 0 })
    return transition
  }

  /** Ends the link, once the partition has detached or this node no longer leads it. */
  async #logDetachment(replica: PartitionReplica, attachIndex = 0): Promise<void> {
    const isPending = (): boolean => replica.isAttached || replica.raft.lastIndex < attachIndex
    const tryOnce = async (): Promise<void> => {
      const { attachment } = replica.state
      // The carrier releases a partition once another entry has taken the place of its attach entry.
      if (!replica.isAttached) await this.#log(replica, { step: 'detach', checkpoint: 0, timestamp: 0, commits: [] })
      if (attachment === undefined) return
      const handback = await this.#service.fetchHandback(replica)
      if (replica.state.attachment === attachment) await this.#log(replica, { step: 'detach', ...handback })
    }
    for (const backoff = new Backoff(2, watchMs); replica.leads && isPending() && !this.task.stopped;)
      if (!(await this.#attempt(tryOnce())) || isPending()) await sleep(this.#host.io.tasks, backoff.next())
    this.#links.delete(replica)
  }

  #pause(replica: PartitionReplica): void {
    const usage = this.#usageOf(replica)
    const now = this.#host.now()
    const isRepeated = now < usage.notBeforeMicros + maxPauseFactor * knobs.sharedLogPauseMicros
    usage.pauseFactor = isRepeated && usage.notBeforeMicros > 0 ? Math.min(2 * usage.pauseFactor, maxPauseFactor) : 1
    usage.notBeforeMicros = now + usage.pauseFactor * knobs.sharedLogPauseMicros
  }

  #watch(): void {
    const now = this.#host.now()
    for (const [replica, { phase, usedMicros }] of this.#links)
      if (
        phase === 'active' &&
        (!replica.serving || !replica.isCarried || now - usedMicros > knobs.sharedLogIdleMicros)
      )
        void this.#detach(replica, false)
    for (const [carrier, state] of this.#carriers) {
      const isUsed =
        carrier.state.carried !== undefined || [...this.#links.values()].some((one) => one.carrier === carrier)
      const isDue = state.bytes > 0 && now - state.checkpointMicros >= knobs.sharedLogCheckpointMicros
      if (!carrier.serving || !(isUsed || state.work)) this.#carriers.delete(carrier)
      else if (isDue || this.#detached(carrier).length > 0) this.#maintain(carrier, state)
    }
  }

  /** Returns the partitions whose detach entry is committed, as their local replicas show. */
  #detached(carrier: PartitionReplica): { partition: number; attachIndex: number }[] {
    return (carrier.state.carried?.partitions ?? []).filter(({ partition, attachIndex }) => {
      const replica = this.#host.replicas.get(partition)
      if (!replica?.state.initialized) return true
      return replica.applied >= attachIndex && replica.state.attachment?.index !== attachIndex
    })
  }

  /** Logs the releases that are due, or else a checkpoint. A node that does not confirm it ends the sharing. */
  #maintain(carrier: PartitionReplica, state: Carrier): void {
    if (state.work !== undefined) return
    const releases = this.#detached(carrier).map((one) => this.#log(carrier, { step: 'release', ...one }))
    const checkpoint = async (): Promise<void> => {
      const { bytes } = state
      const index = carrier.raft.lastIndex
      state.checkpointMicros = this.#host.now()
      await this.#service.confirm(carrier, index)
      await this.#log(carrier, { step: 'checkpoint', index })
      state.bytes -= bytes
    }
    state.work = this.#attempt(releases.length > 0 ? Promise.all(releases) : checkpoint()).then((hasSucceeded) => {
      state.work = undefined
      if (hasSucceeded) return
      probe('sharedLogAbandoned')
      this.separate(carrier)
    })
  }

  /** Returns the entry's index once it is applied here. Throws a DbError once this node no longer leads in the same term. */
  async #log(replica: PartitionReplica, entry: SharingStep): Promise<number> {
    const { term } = replica.raft
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const payload = encodeSharingStep(replica.partition.generation, entry)
    const isTaken = replica.proposeSharing(payload, entry.step === 'attach', ({ kind }) => resolve(kind === 'applied'))
    const { lastIndex } = replica.raft
    let isApplied = isTaken ? undefined : false
    while (isApplied === undefined && replica.leads && replica.raft.term === term && !this.task.stopped)
      isApplied = await waitAtMost(this.#host.io.tasks, watchMs, promise)
    if (!isApplied) throw new DbError('object_not_in_prerequisite_state', `the ${entry.step} entry was not committed`)
    return lastIndex
  }

  /** Returns whether the work has succeeded. An error that is no operating condition stops the node. */
  async #attempt(work: Promise<unknown>): Promise<boolean> {
    try {
      await work
      return true
    } catch (error) {
      if (!(error instanceof DbError) && !this.task.stopped) this.#host.io.fatal('a shared log failed', error)
      return false
    }
  }
}
