/**
 * One run of a peer's replication, on the node that holds the lease of its state. An error in storage ends the run, and
 * the next one resumes from the stored state. An error of the broker ends only the connection.
 */
import { DbError, knobs, type Timestamp } from '../../base/index.ts'
import { Backoff, type BrokerConnector } from '../../io/index.ts'
import {
  dominates,
  emptyVector,
  entryOf,
  type Heartbeat,
  isBefore,
  join,
  Link,
  type LinkHandlers,
  liveMs,
  type Member,
  meet,
  originsOf,
  type PeerState,
  peerIdText,
  Registry,
  Scope,
  Stability,
  type Vector,
} from '../../replication/stream/index.ts'
import type { StreamOptions, StreamStats } from '../../sql/ports/stream.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { readRecord, StreamLog, streamSpaces, transact, writeRecord } from '../../transaction/index.ts'
import { Connection, type ConnectionHost } from './connection.ts'
import { LogApplier } from './log-applier.ts'
import { closeHoles, fitVersions, purgeTombstones } from './maintenance.ts'
import { servePeer } from './peer-requests.ts'
import { Quarantine } from './quarantine.ts'
import { Replica } from './replica.ts'

const defaultLogBytes = 1024 ** 3
const defaultChecksumSeconds = 600
/** A checksum follows this soon after a peer has joined, left or recovered. */
const checksumSoonMs = 10_000
const [minBackoffMs, maxBackoffMs] = [100, 3_000]

interface MembersRecord {
  readonly members: readonly Member[]
  readonly left: boolean
}

export class Replicator implements ConnectionHost {
  readonly scope: Scope
  readonly replica: Replica
  readonly applier: LogApplier
  readonly registry: Registry
  readonly options: StreamOptions
  readonly stats: StreamStats
  readonly name: string
  connection: Connection | undefined
  /** The reason why there is no connection. */
  brokerProblem: string | undefined
  left: boolean
  /** By peer: when this one last had all of its changes, on the monotonic clock. */
  readonly caughtUpMicros = new Map<number, number>()
  readonly #quarantine: Quarantine
  readonly #instance: number
  #acknowledged = emptyVector
  /** This peer made no commit in this interval before the run, unless it was restored from a backup. */
  #downtime: readonly [Timestamp, Timestamp] = [0, 0]
  /** The last heartbeat of another peer with this one's id or name. */
  #twin: { readonly instance: number; readonly heardMicros: number } | undefined
  /** When a peer last reported that it is a duplicate. */
  #duplicateMicros = Number.NEGATIVE_INFINITY
  #savedChanges = 0

  static async start(
    database: Database,
    scope: Scope,
    options: StreamOptions,
    stats: StreamStats,
  ): Promise<Replicator> {
    const log = await StreamLog.open(database.store, scope)
    const record = await transact(database.store, (tx) => readRecord<MembersRecord>(tx, streamSpaces.members))
    const replicator = new Replicator(new Replica(database, scope, log, stats), record, options, stats)
    await replicator.#start()
    return replicator
  }

  private constructor(replica: Replica, record: MembersRecord | undefined, options: StreamOptions, stats: StreamStats) {
    const { io, store } = replica.database
    this.scope = replica.scope
    this.replica = replica
    this.options = options
    this.stats = stats
    this.name = options.peerName ?? peerIdText(replica.log.id)
    this.left = record?.left ?? false
    this.registry = new Registry(replica.log.id, io.clock, record?.members ?? [])
    this.#quarantine = new Quarantine(store, stats)
    this.applier = new LogApplier(replica, this.#quarantine)
    this.#instance = io.clock.wallMicros() + io.random.below(1000)
  }

  async #start(): Promise<void> {
    const { scope, replica, options } = this
    const startedAt = await replica.database.store.feed.now()
    scope.spawn(() => replica.log.sequence(() => replica.floor))
    await replica.load()
    this.#downtime = [await replica.log.flush(), startedAt]
    scope.loop(() => this.#tick())
    scope.spawn(() => this.#maintain())
    scope.spawn(() => this.#logStates())
    if (options.broker === undefined) return
    scope.spawn(() => this.#connect(options.broker!))
    scope.spawn(() => this.#checksums())
  }

  get state(): PeerState {
    return this.left ? 'left' : (this.connection?.state ?? 'offline')
  }

  get problem(): string | undefined {
    if (this.#hasTwin)
      return 'another live peer has this identity or name: stop one of them, and start new peers from an empty directory'
    if (this.options.broker === undefined) return 'no broker is configured'
    return this.connection === undefined ? this.brokerProblem : undefined
  }

  get #hasTwin(): boolean {
    return this.#twin !== undefined && this.#now - this.#twin.heardMicros < liveMs * 1000
  }

  get yields(): boolean {
    return this.#hasTwin && this.#twin!.instance < this.#instance
  }

  get wasRestored(): boolean {
    const [from, to] = this.#downtime
    return this.#appliedByPeers().some((at) => at > this.replica.log.head.timestamp || (at > from && at <= to))
  }

  get #now(): number {
    return this.scope.io.clock.monotonicMicros()
  }

  /** Returns the live peers' positions in this peer's log. */
  #appliedByPeers(): Timestamp[] {
    return this.registry.live.map(({ heartbeat }) => entryOf(heartbeat!.positions, this.replica.log.id))
  }

  heartbeat(): Heartbeat {
    const { log, progress, tables } = this.replica
    const generations = this.registry.peers.flatMap(({ id, heartbeat }) => [id, heartbeat?.generation ?? 0])
    return {
      name: this.name,
      state: this.state,
      sentAt: this.replica.database.store.clock.next(),
      instance: this.#instance,
      head: log.head.timestamp,
      published: log.published.timestamp,
      positions: progress.vector,
      acknowledged: this.#acknowledged,
      generation: progress.generation,
      pulled: [...tables.keys()].reduce<Vector>((all, name) => meet(all, progress.table(name).pulled), generations),
      recoveredAt: this.connection?.recovery.recoveredAt ?? 0,
      problem: this.problem ?? this.#pausedTable(),
      amends: true,
      members: this.registry.members,
    }
  }

  #pausedTable(): string | undefined {
    const { progress, tables } = this.replica
    const name = [...tables.keys()].find((one) => progress.table(one).problem !== undefined)
    return name && `table ${name} is paused`
  }

  async saveMembers(): Promise<void> {
    this.#savedChanges = this.registry.changes
    const record: MembersRecord = { members: this.registry.members, left: this.left }
    await transact(this.replica.database.store, (tx) => writeRecord(tx, streamSpaces.members, record))
  }

  /** Waits until the broker has every commit. Returns false if that takes longer than `timeoutMs`, or it is unreachable. */
  async drain(timeoutMs: number): Promise<boolean> {
    const { log } = this.replica
    await log.flush()
    const drained = (): boolean => !isBefore(log.published, log.head)
    const unreachable = (): boolean => this.left || this.yields || this.problem !== undefined
    await this.scope.until(() => drained() || unreachable(), timeoutMs)
    return drained()
  }

  async #connect(broker: BrokerConnector): Promise<void> {
    const { io } = this.scope
    const backoff = new Backoff(minBackoffMs, maxBackoffMs)
    for (;;) {
      await this.scope.until(() => !this.left)
      const scope = new Scope(io, this.scope)
      scope.spawn(async () => {
        this.connection = new Connection(this, await Link.open(scope, broker, this.replica.log.id, this.#handlers))
        await this.connection.start()
        this.brokerProblem = undefined
        backoff.reset()
      })
      const { message, hint } = (await scope.ended) as DbError
      this.connection = undefined
      await scope.join()
      this.scope.check()
      if (this.replica.failure !== undefined) throw this.replica.failure
      const problem = hint === undefined ? message : `${message}. ${hint}`
      if (problem !== this.brokerProblem && !this.left)
        io.log.warn('stream-broker-unavailable', { broker: broker.address, reason: problem })
      this.brokerProblem = problem
      this.scope.notify()
      await this.scope.sleep(backoff.next())
    }
  }

  readonly #handlers: LinkHandlers = {
    heartbeat: (sender, heartbeat) => this.#hear(sender, heartbeat),
    origin: (sender, name) => this.registry.notice(sender, name),
    request: async (kind, body) => (this.yields ? undefined : servePeer(this, kind, body)),
    unreadable: (topic, message, reason) => this.#quarantine.add(topic, message, reason),
  }

  #hear(sender: number, heartbeat: Heartbeat): void {
    const { registry, connection } = this
    const { instance, name, state } = heartbeat
    if (sender === this.replica.log.id && instance === this.#instance) {
      if (connection !== undefined) connection.echoed = true
      return
    }
    const isTwin = sender === this.replica.log.id || (name === this.name && state !== 'left')
    if (isTwin ? !this.#hasTwin : !registry.isLive(sender) || registry.get(sender)?.heartbeat?.instance !== instance)
      connection?.announce()
    if (isTwin && !this.#hasTwin) this.scope.io.log.error('stream-duplicate-peer', { name: this.name })
    if (isTwin) this.#twin = { instance, heardMicros: this.#now }
    if (state === 'duplicate') this.#duplicateMicros = this.#now
    else if (sender !== this.replica.log.id) registry.hear(sender, heartbeat)
  }

  async #tick(): Promise<void> {
    const { replica, registry, options } = this
    const { log } = replica
    await this.scope.sleep(knobs.streamHeartbeatMs)
    if (replica.failure !== undefined) throw replica.failure
    for (const { id, heartbeat } of registry.peers)
      if (replica.progress.position(id).timestamp >= (heartbeat?.head ?? 0)) this.caughtUpMicros.set(id, this.#now)
    this.#replaceNamesakes()
    if (registry.changes !== this.#savedChanges) await this.saveMembers()
    // Peers detect the fork when the log goes on, and then offer what this peer has lost.
    if (!this.yields && this.#appliedByPeers().some((at) => at > log.head.timestamp)) await log.appendEmpty()
    await this.#updateGeneration()
    await this.#acknowledge()
    const applied = registry.peers.map(({ heartbeat }) => entryOf(heartbeat?.positions ?? emptyVector, log.id))
    await log.trim(Math.min(...applied), options.publishLogBytes ?? defaultLogBytes)
  }

  /** A peer that lost its directory comes back under its name, with a new id. */
  #replaceNamesakes(): void {
    if (this.connection === undefined || this.#now - this.connection.link.openedMicros < liveMs * 1000) return
    for (const { id, name } of this.registry.peers) if (name === this.name && !this.#hasTwin) this.registry.remove(id)
  }

  async #updateGeneration(): Promise<void> {
    const { replica, registry } = this
    const { generation } = replica.progress
    const pulled = registry.peers.every(
      ({ heartbeat }) => entryOf(heartbeat?.pulled ?? emptyVector, replica.log.id) >= generation,
    )
    // The other peers do not read the log of a duplicate, so they must pull its writes once it is alone.
    const next = this.yields ? generation || replica.database.store.clock.next() : pulled ? 0 : generation
    if (next !== generation)
      await replica.change(
        async ({ progress }) => void (progress.generation === generation && (progress.generation = next)),
      )
  }

  /** Acknowledges nothing new while a table has a hole, or some peer may hold versions that the others lack. */
  async #acknowledge(): Promise<void> {
    const { progress, tables, log, own } = this.replica
    const hasHole = [...tables.keys()].some((name) => progress.table(name).holes.length > 0)
    if (hasHole || progress.generation > 0 || this.#now - this.#duplicateMicros < liveMs * 1000) return
    if (!dominates(this.#acknowledged, join(progress.vector, own)))
      this.#acknowledged = join(progress.vector, [log.id, await log.flush()])
  }

  async #maintain(): Promise<void> {
    const { replica, scope } = this
    const stability = new Stability()
    for (;;) {
      if (replica.outdated) await replica.change(async () => {})
      const { tables } = replica
      await fitVersions(replica)
      if (this.options.broker === undefined && this.registry.members.length === 0) await closeHoles(replica)
      // A peer that has not synced with the others does not know who must see its tombstones.
      const knowsPeers = this.options.broker === undefined || this.state === 'online'
      const stable = knowsPeers
        ? stability.advance(this.#acknowledged, this.registry.peers, replica.progress)
        : undefined
      if (stable !== undefined) await this.#coverDeparted(await purgeTombstones(replica, stable))
      await scope.until(() => replica.outdated || replica.tables !== tables, knobs.streamPurgeMs)
    }
  }

  /**
   * A checkpoint can carry versions from beyond their origin's position. If that origin has left, no log will reach them,
   * so they would never become stable. A jump makes all peers exchange what they have up to there.
   */
  async #coverDeparted(versions: Vector): Promise<void> {
    for (const origin of originsOf(versions)) {
      const newest = entryOf(versions, origin)
      if (this.registry.get(origin)?.removed && newest > this.replica.progress.position(origin).timestamp)
        await this.applier.jump(origin, newest)
    }
  }

  /** Large tables are checked less often, so that checksums take at most a twentieth of the time. */
  async #checksums(): Promise<void> {
    const { scope, registry } = this
    const events = (): string => `${registry.changes} ${registry.peers.map(({ heartbeat }) => heartbeat?.recoveredAt)}`
    for (let seen = events(); ;) {
      if (await scope.until(() => events() !== seen, 1000 * (this.options.checksumSeconds ?? defaultChecksumSeconds)))
        await scope.sleep(checksumSoonMs)
      await scope.until(() => this.state === 'online')
      const [started, checked] = [this.#now, events()]
      try {
        await this.connection?.recovery.check()
        seen = checked
      } catch (error) {
        if (!(error instanceof DbError)) throw error
        scope.check()
        scope.io.log.info('stream-checksum-failed', { reason: error.message })
      }
      await scope.sleep(Math.min(3_600_000, (20 * (this.#now - started)) / 1000))
    }
  }

  async #logStates(): Promise<void> {
    for (let { state } = this, generation = 0; ; { state } = this) {
      this.scope.io.log.info('stream-state', { state })
      await this.scope.until(() => this.state !== state || this.replica.progress.generation !== generation)
      generation = this.replica.progress.generation
      this.connection?.announce()
    }
  }
}
