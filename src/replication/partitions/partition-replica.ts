/**
 * One replica of a partition on this node: the shell around the Raft core.
 *
 *   propose, step, tick ─► raft ─► ready ─┬─ messages ───────────────────────────► other nodes
 *                                         ├─ entries, hard state ─► commit log ─► durable ─► raft, held-back messages
 *                                         └─ committed, durable here ─► machine ─► proposer
 *
 * The lease: this replica serves reads while it leads, has applied an entry of its own term, and a quorum of voters
 * that acknowledged its leadership keeps promising support (liveness.ts).
 *
 * Not here: consensus (raft), which replicas exist (replica-lifecycle.ts), rows (machine.ts).
 */
import { assert, DbError, knobs, microtask, type Timestamp } from '../../base/index.ts'
import type { CommitLog, LogRecord } from '../../storage/index.ts'
import {
  type Configuration,
  type Entry,
  type EntryKind,
  entryConfiguration,
  entryData,
  entryNoop,
  type HardState,
  type Message,
  messageAppend,
  quorum,
  Raft,
  replicasOf,
} from '../raft/index.ts'
import { CommitGate } from './commit-gate.ts'
import {
  birthIndex,
  type MergeState,
  nodeOfReplica,
  nodesOf,
  noMerge,
  type PartitionDescriptor,
  type ReplicaState,
} from './descriptor.ts'
import type { Host, LocalNode } from './host.ts'
import { LoadSampler } from './load-sampler.ts'
import type { LogWindow } from './log-window.ts'
import { kindBase, kindConfiguration, kindMerge, kindNoop, kindSharedWrite, kindSharing, kindSplit } from './machine.ts'
import { readLeaseMicros } from './read-lease-messages.ts'

export type Outcome =
  | { readonly kind: 'applied'; readonly result: unknown }
  /** It will never be applied: try elsewhere. */
  | { readonly kind: 'dropped' }
  /** The replica went before it could be known. */
  | { readonly kind: 'unknown' }

interface Pending {
  readonly term: number
  readonly done: (outcome: Outcome) => void
}

interface Sync {
  readonly messages: Message[]
  /** The last entry it makes durable. */
  readonly last: Entry | undefined
  readonly sinceMicros: number
}

export type ReplicaHost = LocalNode &
  Pick<Host, 'clockGuard' | 'health' | 'liveness' | 'keptEntries' | 'proposals' | 'leaseSerial' | 'sendRaft' | 'idle'> &
  Pick<Host, 'sharedLogs' | 'sharedLogApplier' | 'logCache'> &
  Pick<Host, 'ticker' | 'entries' | 'routes' | 'snapshots' | 'readLeases' | 'readLeaseGrants' | 'onUnsettled'>

export class PartitionReplica {
  readonly id: number
  stream: number
  readonly raft: Raft
  readonly window: LogWindow
  /** As of the last applied entry. */
  state: ReplicaState
  applied: number
  /** Serves as soon as promises hold: an entry of its own term is applied. */
  serving = false
  /** No proposals are taken while the span is being changed. */
  frozen = false
  /** Bytes appended to its log since it was opened. */
  writtenBytes = 0
  /** Replaced when the lease or the span changes. */
  load = this.newLoadSampler()
  /** Why its stored rows cannot be trusted. It then serves no follower reads, and takes no lease that is offered. */
  damage: string | undefined
  /** It is fetching a snapshot to replace damaged rows, and takes no entries, so that the snapshot covers its log. */
  rebuilding = false
  /** On a leader: the term of the last entry before its own. No leader of a term in between has served. */
  previousTerm: number | undefined
  readonly gate = new CommitGate()
  /** The index of the last entry that began a term, or changed the span or the replicas. */
  #changeIndex: number
  /** The term as of the last `ready`. */
  #term: number
  /** The last other node that was seen to lead, and its term. */
  #formerLeader = 0
  #formerTerm = 0
  /** A seal is proposed and not yet applied. No entry may follow it. */
  #sealing = false
  /** The index of the attach entry that it has proposed in this term. */
  #attachIndex = 0
  readonly #host: ReplicaHost
  readonly #log: CommitLog
  readonly #pending = new Map<number, Pending>()
  readonly #waiters: { readonly index: number; readonly done: () => void }[] = []
  #durable: number
  /** Syncs under way, oldest first, with what leaves when they are done. */
  readonly #syncs: Sync[] = []
  #applying = false
  /** An entry that is applied over several turns of the loop. */
  #slow: Promise<void> | undefined
  #scheduled = false
  #loading = false
  #leaseUntil = 0
  #ceiling: Timestamp = 0
  #removed = false
  #installing = false
  #installed: (() => void)[] = []

  constructor(host: ReplicaHost, stream: number, state: ReplicaState, window: LogWindow, applied: number) {
    const { liveness, log } = host
    this.#host = host
    this.#log = log
    this.id = state.replica
    this.stream = stream
    this.state = state
    this.window = window
    this.applied = applied
    this.#durable = this.#changeIndex = window.lastIndex()
    const hardState = log.hardState(stream)
    this.#term = hardState.term
    this.raft = new Raft({
      id: state.replica,
      log: window,
      liveness: {
        supporting: (replica) => liveness.supporting(nodeOfReplica(replica)),
        supportedBy: (replica) => liveness.supportedBy(nodeOfReplica(replica)),
        mayVote: () => liveness.mayVote() && host.clockGuard.trusted,
      },
      hardState: { ...hardState, commit: Math.max(applied, Math.min(hardState.commit, window.lastIndex())) },
      applied,
      configuration: state.configuration,
      electionTimeout: () => host.ticker.electionTicks(),
      handoverTicks: knobs.handoverTicks,
      ceiling: () => liveness.highestCeiling(),
      required: () => this.gate.replicas,
      maxInflightBytes: knobs.raftInflightBytes,
      maxMessageBytes: knobs.raftMessageBytes,
    })
  }

  get partition(): PartitionDescriptor {
    return this.state.partition
  }

  get merge(): MergeState {
    return this.state.merge ?? noMerge
  }

  /** While it is either side of a merge, its span and replicas must not change otherwise. */
  get merging(): boolean {
    return this.#sealing || this.merge.sealed || this.merge.right !== 0
  }

  /** Whether it leads and has applied an entry of its own term. It is also `serving`, unless it must detach first. */
  get leads(): boolean {
    return !this.#removed && this.raft.role === 'leader' && this.window.term(this.applied) === this.raft.term
  }

  /** While its commits go into a carrier's log, or are about to, its own log takes none. */
  get isAttached(): boolean {
    return this.state.attachment !== undefined || this.applied < this.#attachIndex
  }

  /** While it is attached or a carrier, its span and replicas must not change, and it sends no snapshot. */
  get sharesLog(): boolean {
    return this.isAttached || this.state.carried !== undefined
  }

  /** The local replica of its carrier. It has the rows of this one's commits as far as it has applied its log. */
  get carrier(): PartitionReplica | undefined {
    const { attachment } = this.state
    return attachment && this.#host.replicas.get(attachment.carrier)
  }

  /** Whether this node still leads its carrier as it did at the attachment, and so knows all commits in flight. */
  get isCarried(): boolean {
    const { carrier } = this
    return carrier?.serving === true && carrier.raft.term === this.state.attachment!.term
  }

  /** A snapshot is taking the place of what is here: nothing is applied meanwhile. */
  get installing(): boolean {
    return this.#installing
  }

  set installing(under: boolean) {
    this.#installing = under
    if (!under) for (const done of this.#installed.splice(0)) done()
  }

  /** Resolves when no snapshot is being installed: until then what is stored of this replica has two places. */
  async settled(): Promise<void> {
    while (this.#installing) await new Promise<void>((done) => this.#installed.push(done))
  }

  get removed(): boolean {
    return this.#removed
  }

  get isReadable(): boolean {
    return this.state.initialized && !this.#installing && !this.#removed && this.damage === undefined
  }

  /** Whether no change of its term, span or replicas is in progress. Only then can a read lease begin. */
  get isSteady(): boolean {
    return this.isReadable && this.applied >= this.#changeIndex && !this.merging
  }

  /** Whether the window's entries up to the index are committed. Between `step` and `process`, it may lack them or hold others. */
  hasCommitted(index: number): boolean {
    return index <= this.raft.commit && this.window.term(index) === this.raft.termAt(index)
  }

  localReplicaOf(partition: number): PartitionReplica | undefined {
    return this.#host.replicas.get(partition)
  }

  newLoadSampler(): LoadSampler {
    return new LoadSampler(() => this.#host.idle.touch(this))
  }

  /** Nodes with a replica, learners too. */
  nodes(): number[] {
    return nodesOf(replicasOf(this.raft.configuration))
  }

  /** Nodes whose replica votes. */
  voterNodes(): number[] {
    const { voters, outgoing } = this.raft.configuration
    return nodesOf([...voters, ...outgoing])
  }

  /** The last entry that this node has stored. */
  get durableIndex(): number {
    return this.#durable
  }

  /** The node that leads as far as is known here; 0 when unknown. */
  get leaderNode(): number {
    return nodeOfReplica(this.raft.leader)
  }

  /** Whether this replica may answer at a timestamp in this very step. */
  holdsLease(at: Timestamp): boolean {
    const { raft } = this
    if (raft.role !== 'leader' || !this.serving || raft.transferring !== 0 || this.merge.sealed) return false
    if (!this.#host.clockGuard.trusted) return false
    if (this.state.attachment !== undefined && !this.isCarried) return false
    // Followers may apply a committed split first, and elect a leader for its right side.
    if (this.frozen && this.applied < raft.commit) return false
    if (this.#host.now() < this.#leaseUntil && at <= this.#ceiling) return true
    if (!raft.leaseHolds()) return false
    this.#measureLease()
    return this.#host.now() < this.#leaseUntil && at <= this.#ceiling
  }

  /** Monotonic microseconds. Valid after `holdsLease` has returned true. */
  get leaseEndMicros(): number {
    return this.#leaseUntil
  }

  /** Returns the highest timestamp that the lease covers, or 0 if it does not cover `at`. */
  leaseCeiling(at: Timestamp): Timestamp {
    // Asking for more first replaces a ceiling that was measured long ago.
    return this.holdsLease(at + readLeaseMicros / 2) || this.holdsLease(at) ? this.#ceiling : 0
  }

  #measureLease(): void {
    const { liveness, nodeId } = this.#host
    const acknowledged = new Set<number>([this.id])
    for (const p of this.raft.progress()) if (p.countsForLease) acknowledged.add(p.replica)
    const { voters, outgoing } = this.raft.configuration
    let until = Number.POSITIVE_INFINITY
    let ceiling = Number.POSITIVE_INFINITY
    for (const side of [voters, outgoing]) {
      if (side.length === 0) continue
      const untils: number[] = []
      const ceilings: number[] = []
      for (const replica of side) {
        const node = nodeOfReplica(replica)
        const counts = acknowledged.has(replica)
        untils.push(node === nodeId ? Number.POSITIVE_INFINITY : counts ? liveness.supportedUntil(node) : 0)
        ceilings.push(node === nodeId ? Number.POSITIVE_INFINITY : counts ? liveness.ceilingAt(node) : 0)
      }
      const quorum = Math.floor(side.length / 2)
      until = Math.min(until, untils.sort((a, b) => b - a)[quorum])
      ceiling = Math.min(ceiling, ceilings.sort((a, b) => b - a)[quorum])
    }
    this.#leaseUntil = until
    this.#ceiling = ceiling
  }

  /** What was measured of the lease holds no more: a peer restarted, voters changed. */
  forgetLease(): void {
    this.#host.leaseSerial++
    this.#host.onUnsettled()
    this.#leaseUntil = 0
    this.#ceiling = 0
    this.#host.readLeaseGrants.stopClosing(this)
  }

  /**
   * Replicates an entry; `done` runs once it is applied here, or when it certainly never will be. False: not the leader,
   * frozen, or too much is under way.
   */
  propose(payload: Uint8Array, transactionId: number, done: (outcome: Outcome) => void, force = false): boolean {
    if (this.isAttached || (this.frozen && !force) || this.#sealing || this.merge.sealed) return false
    return this.#propose(payload, transactionId, done)
  }

  /** As `propose`, for the steps of a shared log. */
  proposeSharing(payload: Uint8Array, attaches: boolean, done: (outcome: Outcome) => void): boolean {
    const isTaken = this.#propose(payload, 0, done, this.leads)
    if (isTaken && attaches) this.#attachIndex = this.raft.lastIndex
    return isTaken
  }

  /** As `propose`, for the steps of a merge, which a sealed partition accepts too. */
  proposeMerge(payload: Uint8Array, seals: boolean, done: (outcome: Outcome) => void): boolean {
    const taken = this.#propose(payload, 0, (outcome) => {
      if (seals && this.raft.term === term) this.#sealing = false
      done(outcome)
    })
    const { term } = this.raft
    if (taken && seals) this.#sealing = true
    return taken
  }

  #propose(payload: Uint8Array, transactionId: number, done: (outcome: Outcome) => void, may = this.serving): boolean {
    if (this.#removed || !may) return false
    const index = this.raft.propose([{ kind: entryData, transactionId, payload }])
    if (index === undefined) return false
    this.#host.proposals++
    this.#host.readLeaseGrants.noteProposal(this)
    if (payload[0] <= kindMerge) this.#noteChange(index)
    // What was proposed there in an earlier term is in this log no more; elsewhere it may be, and be committed yet.
    this.#pending.get(index)?.done({ kind: 'unknown' })
    this.#pending.set(index, { term: this.raft.term, done })
    this.schedule()
    return true
  }

  /** Applies what is known to be committed, after opening. */
  replay(): Promise<void> {
    this.#apply()
    return this.appliedTo(Math.min(this.raft.commit, this.#durable))
  }

  /** Resolves once the entry is applied here, or never will be as the replica has ended. */
  appliedTo(index: number): Promise<void> {
    if (this.applied >= index || this.#removed) return Promise.resolve()
    return new Promise((done) => this.#waiters.push({ index, done }))
  }

  proposeConfiguration(next: { voters: readonly number[]; learners: readonly number[] }): boolean {
    if (this.frozen || this.merging || this.sharesLog || this.raft.proposeConfiguration(next) === undefined)
      return false
    this.#noteChange(this.raft.lastIndex)
    this.forgetLease()
    this.schedule()
    return true
  }

  /** Hands the leadership to another node's replica; the lease ends here at once. */
  transfer(node: number): boolean {
    const to = this.raft.configuration.voters.find((r) => nodeOfReplica(r) === node)
    if (to === undefined || !this.raft.transferLeadership(to)) return false
    // Even when the transfer comes to nothing: the next leader may have been asked to stand.
    this.forgetLease()
    this.schedule()
    return true
  }

  step(message: Message): void {
    // What arrives while a snapshot is installed would go into the log that it replaces; senders repeat.
    if (this.#removed || this.installing) return
    if (message.type === messageAppend && message.entries.length > 0 && (this.rebuilding || this.#standsAside())) return
    this.raft.step(message)
    if (message.type === messageAppend && message.term === this.raft.term) {
      this.#formerLeader = nodeOfReplica(message.from)
      this.#formerTerm = message.term
    }
    // Its vote may have carried this node's clock already.
    if (this.serving && this.raft.role !== 'leader') this.forgetLease()
    this.schedule()
  }

  #noteChange(index: number): void {
    this.#host.leaseSerial++
    this.#changeIndex = index
    this.#host.readLeases.revoke(this)
    this.#host.readLeaseGrants.stopClosing(this)
  }

  /** A new leader does not know who holds its predecessor's read leases, so it commits once each replica follows it or they have expired. */
  #outlastReadLeases(): void {
    const { raft, gate } = this
    const until = { untilMicros: this.#host.now() + readLeaseMicros }
    const before = raft.lastIndex - 1
    this.previousTerm = this.window.term(before)
    gate.clear()
    if (before === birthIndex) return
    // A replica that the log has removed cannot be asked. No replica has this id.
    if (raft.reconfiguring) gate.add(0, until)
    const former = this.#formerTerm >= (this.previousTerm ?? raft.term) ? this.#formerLeader : 0
    for (const id of replicasOf(raft.configuration))
      if (id !== this.id && nodeOfReplica(id) !== former) gate.add(id, until)
  }

  /**
   * On a full disk nothing more is taken in or acknowledged while others can do without us; leaders repeat. Otherwise we take
   * what there is, or no leader could find out what is committed, and nobody could read: leaders begin nothing new then.
   */
  #standsAside(): boolean {
    return this.#log.full && (this.#log.spent || this.hasRoom)
  }

  get isDiskFull(): boolean {
    return this.#log.full
  }

  /** Whether a majority answers and has room on its disks, as far as is known here. */
  get hasRoom(): boolean {
    const { liveness } = this.#host
    return quorum.agrees(this.raft.configuration, (replica) => {
      const node = nodeOfReplica(replica)
      return liveness.hasRoom(node) && liveness.hears(node)
    })
  }

  /** Whether a majority answers, with or without room. */
  get hasMajority(): boolean {
    return quorum.agrees(this.raft.configuration, (replica) => this.#host.liveness.hears(nodeOfReplica(replica)))
  }

  tick(): void {
    if (this.installing) return
    // Even a sole voter needs a trusted clock to start its term above earlier reads.
    if (this.raft.role !== 'leader' && !this.#host.clockGuard.trusted) return
    // A candidacy that waits for its disk would depose the leader when the disk returns.
    if (this.raft.role !== 'leader' && this.#host.health.isStalled) return
    if (this.gate.expire(this.#host.now())) this.raft.recount()
    this.raft.tick()
    this.process()
  }

  /** Handles what the core has to say before the loop's current turn ends: proposals of one turn leave together. */
  schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    this.#host.ticker.activate(this)
    microtask(() => {
      this.#scheduled = false
      if (!this.#host.io.dead) this.process()
    })
  }

  process(): void {
    if (this.installing) return
    while (!this.#removed && this.raft.hasReady()) this.#handleReady()
    if (!this.#removed) this.#loadWanted()
  }

  #handleReady(): void {
    const ready = this.raft.ready()
    if (this.raft.term !== this.#term) this.#host.readLeases.revoke(this)
    this.#term = this.raft.term
    try {
      this.#persist(ready.mustSync ? ready.hardState : undefined, ready.entries, ready.afterDurable)
    } catch (error) {
      if (!(error instanceof DbError) || error.code !== 'disk_full') throw error
      // Even what is held back for this is used up: Raft's own state cannot be kept any more.
      this.#host.io.fatal('the commit log is full', error)
      return
    }
    for (const message of ready.messages) this.#host.sendRaft(this, message)
    if (ready.lostLeadership) this.#loseLeadership()
    if (ready.becameLeader) this.#host.clock.observe(this.raft.electionCeiling)
    if (ready.becameLeader && this.raft.role === 'leader') this.#outlastReadLeases()
    if (ready.snapshot !== undefined) this.#host.snapshots.receive(this, ready.snapshot)
    this.#apply()
  }

  #persist(hardState: HardState | undefined, entries: readonly Entry[], messages: readonly Message[]): void {
    if (hardState === undefined && entries.length === 0) {
      const last = this.#syncs[this.#syncs.length - 1]
      if (last !== undefined) last.messages.push(...messages)
      else for (const message of messages) this.#host.sendRaft(this, message)
      return
    }
    this.#host.onUnsettled()
    const sync: Sync = { messages: [...messages], last: entries[entries.length - 1], sinceMicros: this.#host.now() }
    this.#syncs.push(sync)
    const durable = () => this.#becameDurable(sync)
    if (hardState !== undefined)
      this.#log.saveHardState(this.stream, hardState, entries.length === 0 ? durable : undefined)
    if (entries.length > 0 && entries[0].index <= this.#durable) this.#durable = entries[0].index - 1
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i]
      this.window.append(entry)
      if (entry.kind !== entryData || entry.payload[0] <= kindMerge) this.#noteChange(entry.index)
      const { index, term, transactionId } = entry
      const record = { stream: this.stream, index, term, transactionId, payload: toLog(entry) }
      this.#log.append(record, i === entries.length - 1 ? durable : undefined)
      this.writtenBytes += entry.payload.length
    }
  }

  #becameDurable(sync: Sync): void {
    if (this.#host.io.dead || this.#removed) return
    assert(this.#syncs[0] === sync, 'syncs end in their order')
    this.#syncs.shift()
    this.#host.ticker.noteSync(this.#host.now() - sync.sinceMicros)
    for (const message of sync.messages) this.#host.sendRaft(this, message)
    const { last } = sync
    if (last !== undefined && this.window.term(last.index) === last.term) {
      this.#durable = Math.max(this.#durable, last.index)
      if (!this.installing) this.raft.durable(last.index, last.term)
    }
    this.process()
    this.#apply()
  }

  /** Applies what is committed and durable here, in slices. */
  #apply(): void {
    if (this.#applying || this.installing) return
    const { engine, io } = this.#host
    let count = 0
    for (;;) {
      const to = Math.min(this.raft.commit, this.#durable)
      if (this.applied >= to || this.#removed) break
      const entry = this.window.entry(this.applied + 1)
      assert(entry !== undefined, 'what is to be applied is in memory')
      let rest: Promise<void> | undefined
      if (engine.stalled) rest = engine.unstalled()
      else if (count++ >= knobs.appliedEntriesPerTurn) rest = io.tasks.yield()
      else if (entry.kind === entryData && entry.payload[0] === kindMerge)
        rest = this.#host.entries.awaitRightSide(this, entry.payload)
      else if (entry.kind === entryData && (entry.payload[0] === kindSharedWrite || entry.payload[0] === kindSharing))
        rest = this.#host.sharedLogApplier.awaitOtherLog(this, entry.payload)
      if (rest !== undefined) {
        this.#applying = true
        // Another replica's entry may be waiting for those that this one has applied.
        this.#settleWaiters()
        rest.then(() => {
          this.#applying = false
          if (!io.dead) this.#apply()
        })
        return
      }
      if (this.#applyEntry(entry)) {
        if (count > 1) this.#noteApplied()
        return
      }
    }
    if (count > 0) this.#noteApplied()
  }

  #noteApplied(): void {
    this.raft.appliedTo(this.applied)
    this.window.trim(this.applied, this.#host.logCache)
    this.#settleWaiters()
    this.#noteServing()
    if (this.raft.hasReady()) this.schedule()
  }

  /** True when the entry takes several turns: whatever follows waits for it. */
  #applyEntry(entry: Entry): boolean {
    const { index, payload, transactionId } = entry
    const { machine, entries, sharedLogApplier } = this.#host
    let result: unknown
    if (entry.kind === entryNoop) entries.applyNothing(this, index)
    else if (entry.kind === entryConfiguration) entries.applyConfiguration(this, payload, index)
    else if (payload[0] === kindSplit) result = entries.applySplit(this, payload, index)
    else if (payload[0] === kindMerge) entries.applyMerge(this, payload, index)
    else if (payload[0] === kindSharedWrite) sharedLogApplier.applyWrite(this, payload, transactionId, index)
    else if (payload[0] === kindSharing) sharedLogApplier.applyStep(this, payload, index)
    else {
      const slices = machine.applySlices(this, payload, transactionId, index)
      if (slices !== undefined) {
        this.#applySlowly(entry, slices)
        return true
      }
      result = machine.apply(this, payload, transactionId, index)
    }
    this.#entryApplied(entry, result)
    return false
  }

  #applySlowly(entry: Entry, slices: Promise<() => unknown>): void {
    const { io } = this.#host
    this.#applying = true
    this.#slow = slices.then(
      (finish) => {
        this.#applying = false
        this.#slow = undefined
        if (io.dead || this.#removed) return
        this.#entryApplied(entry, finish())
        this.#noteApplied()
        this.#apply()
      },
      (error) => {
        if (!io.dead) io.fatal('an entry could not be applied', error)
      },
    )
  }

  /** Waits while an entry is applied over several turns: what the engine holds of it meanwhile is no picture of anything. */
  async wholeEntries(): Promise<void> {
    while (this.#slow !== undefined) await this.#slow
  }

  /** Whether an entry is being applied over several turns. */
  get applyingSlowly(): boolean {
    return this.#slow !== undefined
  }

  /** Whether committed entries wait for a large one, or for compaction. */
  get isBacklogged(): boolean {
    return this.#slow !== undefined || (this.#applying && this.#host.engine.stalled)
  }

  #entryApplied(entry: Entry, result: unknown): void {
    const { index } = entry
    this.applied = index
    // Every holder has received the change and given its lease up, or has lost it.
    if (index === this.#changeIndex) this.gate.clear()
    if (entry.kind === entryNoop) this.#dropProposalsBefore(entry.term)
    const pending = this.#pending.get(index)
    if (pending === undefined) return
    this.#pending.delete(index)
    pending.done(pending.term === entry.term ? { kind: 'applied', result } : { kind: 'dropped' })
  }

  /** An entry of the term is committed, so no unapplied one of an earlier term can be. Its keys may belong to an attached partition. */
  #dropProposalsBefore(term: number): void {
    for (const [index, pending] of this.#pending)
      if (pending.term < term && this.#pending.delete(index)) pending.done({ kind: 'dropped' })
  }

  #settleWaiters(): void {
    for (let i = this.#waiters.length - 1; i >= 0; i--) {
      if (this.#waiters[i].index > this.applied) continue
      this.#waiters.splice(i, 1)[0].done()
    }
  }

  #noteServing(): void {
    if (this.serving || !this.leads) return
    if (this.sharesLog) this.#host.sharedLogs.noteLeader(this)
    // Its carrier's log may hold commits that this node lacks.
    if (this.isAttached) return
    this.serving = true
    this.load = this.newLoadSampler()
    this.forgetLease()
    this.#host.machine.events.leaseAcquired(this)
    this.#host.readLeaseGrants.noteServing()
    this.#host.routes.update(this)
  }

  #loseLeadership(): void {
    this.forgetLease()
    const wasServing = this.serving
    this.serving = false
    // `frozen` tells a transfer from a lapse.
    if (wasServing) this.#host.machine.events.leaseLost(this)
    this.frozen = this.#sealing = false
    this.#attachIndex = 0
    if (wasServing) this.#host.routes.update(this)
  }

  #loadWanted(): void {
    const { wanted } = this.window
    if (wanted === undefined || this.#loading) return
    this.#loading = true
    const { from, to } = wanted
    const entries: Entry[] = []
    const stop = Math.min(to - 1, from + 2047, this.window.lastIndex())
    const add = ({ index, term, transactionId, payload }: LogRecord): void =>
      void entries.push(fromLog(index, term, transactionId, new Uint8Array(payload)))
    this.#log.read(this.stream, from, stop, add, knobs.raftInflightBytes).then(
      () => {
        this.#loading = false
        if (this.#host.io.dead || this.#removed) return
        this.window.load(entries)
        this.raft.loaded()
        this.process()
      },
      (error: unknown) => {
        this.#loading = false
        if (error instanceof DbError && error.code === 'object_not_in_prerequisite_state')
          this.window.wanted = undefined
        else if (!this.#host.io.dead) this.#host.io.fatal('the commit log could not be read', error)
      },
    )
  }

  /** The replica goes on in another log stream, with what a snapshot brought. */
  moved(stream: number, state: ReplicaState): void {
    this.stream = stream
    this.state = state
  }

  /** A snapshot has replaced everything up to `index`. */
  restored(index: number, term: number, configuration: Configuration): void {
    this.#noteChange(index)
    this.window.reset(index, term)
    this.applied = index
    this.#durable = index
    this.installing = false
    this.damage = undefined
    this.raft.restored(index, term, configuration)
    // The snapshot does not tell which of them it contains.
    this.#abandonProposals()
    this.#settleWaiters()
    this.process()
  }

  /**
   * Lets the log drop what tables hold and followers do not need.
   * @param overdue entries up to this one keep the log above its budget: who lacks them gets a snapshot. 0: none.
   */
  reclaim(flushed: number, overdue: number): void {
    const { carried } = this.state
    // Any replica may have to hand the commits after the checkpoint back.
    const needed = carried && Math.max(carried.checkpoint, Math.min(...carried.partitions.map((one) => one.carryIndex)))
    const stored = Math.min(flushed, this.applied, needed ?? this.applied)
    let index = stored - 1
    if (this.raft.role === 'leader') {
      for (const p of this.raft.progress())
        if (p.recentlyActive && p.state !== 'snapshot') index = Math.min(index, p.match)
    }
    index = Math.min(index, this.applied - this.#host.keptEntries)
    if (overdue > 0 && !this.installing && !this.#loading) {
      index = Math.max(index, Math.min(stored, overdue + 1))
      if (index === overdue && index === this.window.lastIndex() && !this.#log.spent) this.#moveBase(index)
    }
    if (index < this.window.firstIndex()) return
    this.window.truncateTo(index)
    // The entry at the base stays in the log: it alone tells the base's term after a restart.
    this.#log.release(this.stream, index - 1)
  }

  /** The last entry of a quiet partition would hold its segment for ever: a record without its contents cancels it. */
  #moveBase(index: number): void {
    const term = this.window.term(index)!
    this.#log.append(
      { stream: this.stream, index, term, transactionId: 0, payload: Uint8Array.of(kindBase) },
      undefined,
    )
  }

  /** Ends this replica; whoever waits for it is told that nothing more comes of it. */
  close(): void {
    if (this.#removed) return
    this.#loseLeadership()
    this.#host.readLeases.revoke(this)
    this.#removed = true
    this.#abandonProposals()
    for (const { done } of this.#waiters.splice(0)) done()
  }

  #abandonProposals(): void {
    for (const { done } of this.#pending.values()) done({ kind: 'unknown' })
    this.#pending.clear()
  }
}

function toLog(entry: Entry): Uint8Array {
  if (entry.kind === entryData) return entry.payload
  const out = new Uint8Array(entry.payload.length + 1)
  out[0] = entry.kind === entryNoop ? kindNoop : kindConfiguration
  out.set(entry.payload, 1)
  return out
}

export function fromLog(index: number, term: number, transactionId: number, payload: Uint8Array): Entry {
  assert(payload[0] !== kindBase, 'what stands for an entry is not taken for it')
  const kind: EntryKind =
    payload[0] === kindNoop ? entryNoop : payload[0] === kindConfiguration ? entryConfiguration : entryData
  return { index, term, kind, transactionId, payload: kind === entryData ? payload : payload.subarray(1) }
}
