/**
 * The transactional store of a node in a cluster: gateway of its sessions, leaseholder of its partitions.
 *
 * Beside what transactions ask for, it finishes what others left: prepared transactions whose gateway went away, commit
 * records whose participants were not told, locks of gateways that are gone.
 *
 * Not here: SQL, replicas (replication/partitions).
 */

import { DbError, knobs, type MemoryBudget, probe, type Timestamp } from '../../base/index.ts'
import { serviceEnded } from '../../cluster/index.ts'
import { encode, i64 } from '../../encoding/codec.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import { type Io, PeriodicTask } from '../../io/index.ts'
import { encodeRoute, type Host, leaseMicros, type Route } from '../../replication/index.ts'
import { type Engine, type Span, visitAll } from '../../storage/index.ts'
import type { NodeHistory } from '../feed/node-history.ts'
import { LockOwner } from '../lock-table.ts'
import type { TransactionStore, VersionVisitor } from '../store.ts'
import { StoreFeed } from '../store-feed.ts'
import { StoreState } from '../store-state.ts'
import { transact } from '../transact.ts'
import type { Isolation } from '../transaction.ts'
import { ClusterTransaction } from './cluster-transaction.ts'
import { Leaseholder } from './leaseholder.ts'
import { DeadlockDetector, type WaitSource } from './locks/deadlocks.ts'
import { GatewayLeases } from './locks/gateway-leases.ts'
import { ClusterTableLocks } from './locks/table-locks.ts'
import type { TransactionMachine } from './machine.ts'
import { Regroup } from './misrouted.ts'
import type { Prepared } from './partition-state.ts'
import { ClockRounds } from './reads/clock-rounds.ts'
import { ClusterFeedSource } from './reads/cluster-feed-source.ts'
import { firstScannedKey, scanEdge } from './reads/scan-part.ts'
import { Resolution } from './recovery/resolution.ts'
import { TokenSearch } from './recovery/token-search.ts'
import { type LeaseId, latestTimestamp, type ReadAnswer, type SpanCheck, undecided } from './requests.ts'
import {
  type Caller,
  handoverOperation,
  type Operation,
  outcomeOperation,
  Routing,
  readOperation,
  recallOperation,
  validateOperation,
} from './routing.ts'

/** How often leftovers are looked for. */
const sweepMs = 500
const gossipMicros = 15_000_000
/** A proposal that no quorum has answered for so long is of unknown outcome. */
const unansweredMicros = 3_000_000

/** The failures that `tryDelete` retries. Others, such as disk_full, would recur at once. */
const transient = ['serialization_failure', 'connection_failure']

export interface ClusterStoreOptions {
  readonly io: Io
  readonly engine: Engine
  readonly host: Host
  readonly machine: TransactionMachine
  readonly clusterId: string
  /** Unique in the cluster, over restarts too. */
  readonly newTransactionId: () => number
  /** Nodes that are known to be gone: dead, left, or in another incarnation. */
  readonly isGone: (node: number) => boolean
  /** The round trip to a node in milliseconds; undefined when it was not measured. */
  readonly roundTripMs: (node: number) => number | undefined
  /** Tells the other nodes of our oldest snapshot, if it is old; answers the oldest of theirs, Infinity when there is none. */
  readonly snapshots: (own: Timestamp | undefined) => Timestamp
}

export class ClusterStore extends StoreState implements TransactionStore {
  readonly history: NodeHistory
  readonly feed: StoreFeed = new StoreFeed(this, new ClusterFeedSource(this))
  readonly shared = true
  standby = false
  readonly host: Host
  readonly machine: TransactionMachine
  readonly leaseholder: Leaseholder
  readonly routing: Routing
  readonly resolution: Resolution
  readonly clockRounds: ClockRounds = new ClockRounds(this)
  readonly tokens: TokenSearch = new TokenSearch(this)
  readonly clusterId: string
  readonly tableLocks: ClusterTableLocks
  readonly gatewayLeases: GatewayLeases
  readonly nodeId: number
  /** When the store was opened, and the newest timestamp that its SSTables then held or had collected. */
  readonly opened = { atMicros: this.io.clock.wallMicros(), recovered: this.clock.last }
  readonly newTransactionId: () => number
  readonly roundTripMs: ClusterStoreOptions['roundTripMs']
  /** The ids of the commit attempts that this node is coordinating. */
  readonly coordinating = new Set<number>()
  /** Told before table locks go that their gateway has not released: its DDL may have been committed unheard of. */
  onAbandoned: (() => void) | undefined
  readonly #snapshots: ClusterStoreOptions['snapshots']
  readonly #isGone: (node: number) => boolean
  /** What is being seen to: of which transaction, in which partition. */
  readonly #sweeping = new Set<string>()
  readonly #detector: DeadlockDetector
  readonly #startedMicros: number
  readonly #sweep: PeriodicTask

  constructor(options: ClusterStoreOptions) {
    super(options.io, options.engine, options.host.clock)
    this.history = options.machine.history
    this.host = options.host
    this.#startedMicros = options.host.now()
    this.machine = options.machine
    this.clusterId = options.clusterId
    this.nodeId = options.host.nodeId
    this.newTransactionId = options.newTransactionId
    this.roundTripMs = options.roundTripMs
    this.#isGone = options.isGone
    this.#snapshots = options.snapshots
    this.leaseholder = new Leaseholder(options.host, options.machine, this, options.roundTripMs)
    options.machine.events = this.leaseholder
    this.routing = this.leaseholder.staging.routing = new Routing(options.host, this.leaseholder)
    this.resolution = this.leaseholder.staging.resolution = new Resolution(this.routing)
    this.leaseholder.handover.send = (key, request) => {
      if (!this.host.lifecycle.stopped) this.resolution.background(this.routing.ask(handoverOperation, key, request))
    }
    this.leaseholder.handover.recall = (route) => this.#recallLocks(route)
    this.leaseholder.handover.onImport = (route) => {
      this.resolution.background(this.#recallLocks(route).then(() => this.#releaseEnded()))
    }
    this.leaseholder.handover.onRecall = (route) => {
      this.host.lifecycle.learn(route)
      return this.#retakeLocks((lease) => lease.partition === route.partition.id && lease.term < route.term)
    }
    this.leaseholder.commits.fences.read = async (key) => (await this.readLatest(key)).timestamp
    this.gatewayLeases = new GatewayLeases(options.host)
    this.tableLocks = new ClusterTableLocks(options.host, this.tables, this.routing.background, this.gatewayLeases)
    options.host.transport.onRequest(serviceEnded, (_from, body) => this.#ended(body))
    options.host.heartbeats.onRound.add(() => this.#sweep.stopped || this.#checkProgress())
    this.#detector = new DeadlockDetector(options.host, this.waitSource())
    this.#sweep = new PeriodicTask(this.io, 'transaction recovery', sweepMs, () => this.#sweepOnce()).start()
  }

  waitSource(): WaitSource {
    const nameOf = (owner: LockOwner) => {
      for (const [name, one] of this.leaseholder.locks.byName) if (one === owner) return name
      for (const [name, one] of this.tableLocks.owners) if (one === owner) return name
      return undefined
    }
    const ownersOf = (name: string) =>
      [this.leaseholder.locks.byName.get(name), this.tableLocks.owners.get(name)].filter((o) => o !== undefined)
    return { tables: [this.rows, this.tables], nameOf, ownersOf }
  }

  stop(): void {
    this.leaseholder.settlement.flush()
    void this.#sweep.stop()
    void this.#detector.task.stop()
  }

  begin(owner: LockOwner, isolation: Isolation, readOnly = false): ClusterTransaction {
    const transaction = new ClusterTransaction(this, owner, this.newTransactionId(), isolation, readOnly)
    this.active.add(transaction)
    return transaction
  }

  get leadsAll(): boolean {
    const { router } = this.host
    return router.oneLeader && router.firstLeader === this.nodeId
  }

  /** Whether this node has a replica of every partition, as far as it knows. */
  get holdsAll(): boolean {
    const { router, replicas } = this.host
    return router.isComplete && router.size <= replicas.size
  }

  latest(): Timestamp {
    return this.clock.next()
  }

  isLatest(): boolean {
    return false
  }

  wallMicros(): number {
    return this.host.clockGuard.wallMicros()
  }

  /** Whether one node leads all partitions, as far as is known. */
  get oneLeader(): boolean {
    return this.host.router.oneLeader
  }

  // ---- where keys are

  /** An id of the partition that the key is believed to lie in; 0 when nothing is known. */
  partitionOf(key: Uint8Array): number {
    return this.host.router.find(key)?.partition.id ?? 0
  }

  /** The node that leads the key's partition, found by asking. Raises connection_failure. */
  async findLeader(key: Uint8Array): Promise<number> {
    return (await this.readLatest(key)).node
  }

  readLatest(key: Uint8Array): Promise<ReadAnswer> {
    return this.routing.ask(readOperation, key, { key, at: latestTimestamp, uncertainTo: 0, chosenBy: 0 })
  }

  /** The partitions that spans lie in, as far as is known. */
  routesOver(spans: readonly Span[]): Set<Route> {
    const routes = new Set<Route>()
    for (const span of spans) {
      for (const { start } of this.splitSpan(span)) {
        const route = this.host.router.find(start)
        if (route !== undefined) routes.add(route)
      }
    }
    return routes
  }

  /** Asks the nearest node that can answer for a timestamp in the past, in the end the leaseholder. */
  async askNear<Q, A>(
    near: Operation<Q, A>,
    operation: Operation<Q, A>,
    key: Uint8Array,
    request: Q,
    caller: Caller,
  ): Promise<A> {
    for (const node of this.leaseholder.followers.near(key)) {
      const answer = await this.routing.askOnce(near, node, request, caller)
      if (answer !== undefined) return answer
    }
    return this.routing.ask(operation, key, request, caller)
  }

  edge(span: Span, reverse: boolean): Uint8Array {
    const { router } = this.host
    return scanEdge(router, span, reverse) ?? firstScannedKey(router, span, reverse)
  }

  /** The span cut where partitions are. */
  splitSpan(span: Span): Span[] {
    const out: Span[] = []
    let { start } = span
    for (;;) {
      const end = this.host.router.find(start)?.partition.end
      if (end === undefined || (span.end !== undefined && Buffer.compare(end, span.end) >= 0)) {
        out.push({ start, end: span.end })
        return out
      }
      out.push({ start, end })
      start = end
    }
  }

  /** Span checks by partition. */
  groupSpans(spans: readonly SpanCheck[]): SpanCheck[][] {
    const groups = new Map<number, SpanCheck[]>()
    for (const span of spans) {
      for (const part of this.splitSpan(span)) {
        const id = this.partitionOf(part.start)
        const group = groups.get(id) ?? []
        group.push({ ...part, at: span.at })
        groups.set(id, group)
      }
    }
    return [...groups.values()]
  }

  // ---- reads and writes without a session

  async scan(span: Span, visit: VersionVisitor): Promise<Timestamp> {
    const transaction = this.begin(new LockOwner(0), 'repeatable read')
    try {
      transaction.startStatement()
      await visitAll(transaction.cursor(span), visit)
      return transaction.snapshot
    } finally {
      transaction.rollback()
    }
  }

  get full(): boolean {
    return this.host.log.full
  }

  /** Whether something in the span may have been committed after its timestamp; commits under way are waited for. */
  async changedSince(span: SpanCheck): Promise<boolean> {
    const request = { owner: { node: this.nodeId, session: 0 }, transaction: 0, upTo: latestTimestamp, wait: true }
    let changed = false
    for (const spans of this.groupSpans([span])) {
      try {
        await this.routing.ask(validateOperation, spans[0].start, {
          ...request,
          checks: { keys: [], spans, tails: [] },
        })
      } catch (error) {
        if (error instanceof Regroup) return this.changedSince(span)
        if (!(error instanceof DbError) || error.code !== 'serialization_failure') throw error
        changed = true
      }
    }
    return changed
  }

  tryDelete(keys: readonly Uint8Array[], done?: (deleted: boolean) => void): void {
    transact(this, (tx) => {
      for (const key of keys) tx.delete(key)
    }).then(
      () => done?.(true),
      (error) => {
        if (this.io.dead) return
        if (!(error instanceof DbError)) this.io.fatal('could not delete keys', error)
        else if (transient.includes(error.code) && !this.#sweep.stopped) this.tryDelete(keys, done)
        else done?.(false)
      },
    )
  }

  #abandon(name: string): void {
    if (this.tableLocks.owners.has(name)) this.onAbandoned?.()
    this.tableLocks.forget(name)
  }

  /** A node is gone: what its sessions held here is free. */
  forgetNode(node: number): void {
    this.leaseholder.locks.forgetNode(node)
    this.#releaseAbandoned()
    for (const name of [...this.tableLocks.owners.keys()]) if (name.startsWith(`${node}:`)) this.#abandon(name)
  }

  /** The news of a restart may arrive after the node's new transactions have taken locks, so the node is asked for the ended ones. */
  noteRestart(node: number): void {
    this.resolution.background(this.#releaseEnded(node))
  }

  #releaseAbandoned(): void {
    const { locks, commits } = this.leaseholder
    this.resolution.background(
      locks.releaseAbandoned((transaction, key) => commits.outcome({ transaction, key, fence: true })),
    )
  }

  /** In a large cluster, only the partition's own nodes are asked. The other gateways follow its route. */
  #recallLocks(route: Route): Promise<unknown> {
    const { router, liveness } = this.host
    const others = (router.isComplete ? this.host.peers() : route.nodes).filter(
      (node) => node !== this.nodeId && liveness.hears(node),
    )
    const recalls = others.map((node) => this.routing.askOnce(recallOperation, node, encodeRoute(route)))
    return Promise.allSettled([this.leaseholder.handover.onRecall(route), ...recalls])
  }

  async #retakeLocks(isChosen: (lease: LeaseId) => boolean): Promise<void> {
    await Promise.all(Array.from(this.active, (one) => (one as ClusterTransaction).retakeLocks(isChosen)))
  }

  /** Whether the routes show a later lease. */
  #hasEnded({ partition, generation, term }: LeaseId): boolean {
    const route = this.host.router.byId(partition)
    if (route === undefined) return this.host.router.isComplete
    return route.partition.generation > generation || route.term > term
  }

  // ---- leftovers

  /** Ends the waits for a silent gateway, or for this node's stalled disk. */
  #checkProgress(): void {
    const { host, gatewayLeases: leases, leaseholder } = this
    if (host.health.isStalled) leaseholder.pending.abandonDeposed()
    for (const node of leases.blockers(this.rows, leaseholder.locks.byName)) this.forgetNode(node)
    for (const node of leaseholder.locks.spans.blockers(host.clock.last, (one) => leases.hasExpired(one)))
      this.forgetNode(node)
    for (const node of leases.blockers(this.tables, this.tableLocks.owners)) this.forgetNode(node)
    for (const replica of host.idle.awake) {
      if (!replica.serving) continue
      for (const [gateway, all] of Map.groupBy(this.machine.state(replica).prepared.values(), (one) => one.gateway))
        for (const prepared of leases.hasExpired(gateway) ? all : [])
          this.#once(`${prepared.transaction} in ${replica.partition.id}`, () => this.#recover(prepared, true))
    }
  }

  #sweepOnce(): void {
    this.resolution.background(this.#retakeLocks((lease) => this.#hasEnded(lease)))
    this.#releaseAbandoned()
    for (const transaction of this.active) (transaction as ClusterTransaction).repeatReleases()
    this.leaseholder.pending.expire(unansweredMicros)
    this.leaseholder.holds.expire()
    this.leaseholder.handover.expire()
    this.#once('ended', () => this.#releaseEnded())
    const now = this.host.now()
    for (const replica of this.host.idle.due('transaction recovery')) {
      if (!replica.serving) continue
      const state = this.machine.state(replica)
      if (state.prepared.size + state.chunks.size + state.records.size > 0) this.host.idle.wake(replica)
      const { id } = replica.partition
      for (const prepared of state.prepared.values()) {
        const age = now - prepared.sinceMicros
        const gone = this.#isGone(prepared.gateway)
        if (age < knobs.askOutcomeAfterMicros && !gone) continue
        this.#once(`${prepared.transaction} in ${id}`, () =>
          this.#recover(prepared, gone || age > knobs.abortPrepareAfterMicros),
        )
      }
      for (const { transaction, gateway, first, sinceMicros } of state.chunks.values()) {
        const age = now - sinceMicros
        const isOverdue = this.#isGone(gateway) || age > knobs.abortChunksAfterMicros
        if (age < knobs.askOutcomeAfterMicros && !isOverdue) continue
        if (this.leaseholder.pending.isCommittingLarge(transaction)) continue
        // Chunks keep their partition from splitting, so a gateway that has restarted is asked early.
        this.#once(`${transaction} in ${id}`, async () => {
          const isAbandoned = isOverdue
            ? await this.#isAbandoned(gateway, transaction, sinceMicros)
            : await this.#hasEndedAt(gateway, transaction)
          if (isAbandoned) await this.leaseholder.commits.resolve({ transaction, timestamp: 0, key: first })
        })
      }
      for (const record of state.records.values()) {
        if (this.clock.last - record.timestamp < knobs.abortPrepareAfterMicros) continue
        this.#once(`${record.transaction} of ${id}`, () => this.resolution.finish(record))
      }
    }
  }

  override adopt(budget: MemoryBudget | undefined): void {
    super.adopt(budget)
    this.history.recent.fitInto(this.memory.limit / 8)
    this.machine.maxKeptBytes = Math.min(knobs.keptChunkBytes, this.memory.limit / 8)
    this.host.logCache.memory.limit = Math.min(knobs.nodeLogCacheBytes, this.memory.limit / 8)
  }

  /** Releases what messages that were lost, or leases that moved, have left locked. */
  async #releaseEnded(only?: number): Promise<void> {
    const names = [...this.leaseholder.locks.byName.keys(), ...this.tableLocks.owners.keys()]
    const ids = names.map((name) => name.split(':').map(Number)).filter(([gateway]) => gateway === (only ?? gateway))
    for (const [node, owners] of Map.groupBy(ids, ([gateway]) => gateway)) {
      const out = new ByteWriter(8 * owners.length)
      for (const [, transaction] of owners) out.i64(transaction)
      try {
        const read = new ByteReader(await this.host.transport.request(node, serviceEnded, out.copy(), sweepMs * 2))
        while (!read.done) {
          const session = read.i64()
          this.leaseholder.locks.release({ owner: { node, session }, keys: undefined })
          this.#abandon(`${node}:${session}`)
        }
      } catch (error) {
        if (!(error instanceof DbError)) throw error
        // Its locks may have come here with a lease after it had gone.
        if (this.#isGone(node)) this.forgetNode(node)
      }
    }
  }

  #ended(body: Uint8Array): Uint8Array {
    const active = new Set(this.coordinating)
    for (const transaction of this.active) active.add(transaction.id)
    const read = new ByteReader(body)
    const out = new ByteWriter(64)
    while (!read.done) {
      const id = read.i64()
      if (!active.has(id)) out.i64(id)
    }
    return out.copy()
  }

  #once(what: string, work: () => Promise<void>): void {
    if (this.#sweeping.has(what)) return
    this.#sweeping.add(what)
    work()
      .catch((error) => {
        if (!(error instanceof DbError) && !this.io.dead) this.io.fatal('transaction recovery failed', error)
      })
      .finally(() => this.#sweeping.delete(what))
  }

  /** A large commit takes long, so age alone does not show that its coordinator has stopped. */
  async #isAbandoned(gateway: number, transaction: number, sinceMicros: number): Promise<boolean> {
    // The longer the commit has taken, the longer its gateway may pause.
    const pauseMicros = Math.min(knobs.abortPrepareAfterMicros, (this.host.now() - sinceMicros) / 4)
    if (this.#isGone(gateway) || !this.host.liveness.hears(gateway, Math.max(leaseMicros, pauseMicros))) return true
    return await this.#hasEndedAt(gateway, transaction)
  }

  async #hasEndedAt(gateway: number, transaction: number): Promise<boolean> {
    return (await this.host.transport.request(gateway, serviceEnded, encode(i64, transaction), sweepMs * 4)).length > 0
  }

  /** Asks for the outcome where the transaction is anchored, and applies it here. */
  async #recover(prepared: Prepared, overdue: boolean): Promise<void> {
    const { transaction, gateway, anchor, firstKey, sinceMicros } = prepared
    const fence = overdue && (await this.#isAbandoned(gateway, transaction, sinceMicros))
    const outcome = await this.routing.ask(outcomeOperation, anchor, { transaction, key: anchor, fence })
    if (outcome === undecided) return
    probe('prepareRecovered')
    await this.leaseholder.commits.resolve({ transaction, timestamp: outcome, key: firstKey })
  }

  /** Behind the retention window and behind every snapshot in use, those that other nodes have told of too. */
  collect(): void {
    const now = this.wallMicros()
    const own = Math.min(this.oldestSnapshot(), this.feed.oldestPosition())
    // Long before it would be collected.
    const told = now - own > (this.retentionMs * 1000) / 4 ? own : undefined
    const oldest = Math.min(now - this.retentionMs * 1000, own, this.#snapshots(told))
    // A node that has just started may not have heard of the other nodes' snapshots yet.
    if (this.host.now() - this.#startedMicros > Math.min(gossipMicros, this.retentionMs * 1000))
      void this.feed.collectBefore(oldest)
    this.host.lifecycle.reclaim()
  }
}
