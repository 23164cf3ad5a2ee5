/** The live queries of one client session: their limits, and when each runs. A notification tells the client to fetch results. */
import { DbError, knobs, type MemoryAccount, probe, type Timestamp } from '../../base/index.ts'
import type { Timer } from '../../io/index.ts'
import { repeat, sleep } from '../../io/timers.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { CommandContext } from '../../sql/session/contexts.ts'
import { mebibytes } from '../../sql/session/memory/node-memory.ts'
import { currentSettings } from '../../sql/session/session-image.ts'
import { Bindings } from './binding.ts'
import type { ChangeRouter } from './change-router.ts'
import { LiveQuery, type QueryHost } from './live-query.ts'
import type { LiveStatistics } from './live-statistics.ts'
import { LockWaits } from './lock-waits.ts'
import type { QueryIdentity } from './query-identity.ts'
import { Rounds, type RoundsHost } from './rounds.ts'
import { RunQueue } from './run-queue.ts'
import { type LiveMessage, Subscription, type SubscriptionHost } from './subscription.ts'

export const maxQueriesPerRole = 100_000
const maxBytesPerRole = 512 * 1024 * 1024
/** Estimate: a binding with its plans. */
const bindingBytes = 32 * 1024
/** Deadline: for a result, after which the client hears that it is late. */
const lateMs = 1000
/** Limit: the least time between batches of such notices. Each costs the application a write to a browser. */
const noticeMs = 40

/** What a role's live queries hold on this node. */
export interface RoleUsage {
  queries: number
  bytes: number
}

export interface SubscriberHost {
  /** All live queries of the node. */
  readonly account: MemoryAccount
  readonly statistics: LiveStatistics
  usageOf(role: number): RoleUsage
}

export class Subscriber implements QueryHost, SubscriptionHost, RoundsHost {
  readonly router: ChangeRouter
  readonly bindings: Bindings
  readonly statistics: LiveStatistics
  readonly lockWaits: LockWaits
  queuedBytes = 0
  catalogSince: Timestamp = 0
  readonly #session: CommandContext
  readonly #host: SubscriberHost
  readonly #queue: RunQueue
  readonly #rounds: Rounds
  readonly #subscriptions = new Map<number, Subscription>()
  /** Those that `#dispatch` has to look at. */
  readonly #unreviewed = new Set<Subscription>()
  /** The rest of a large batch of them. None had changed rows. */
  readonly #deferred = new Set<Subscription>()
  /** Those that are behind, and since when on the monotonic clock. */
  readonly #behind = new Map<Subscription, number>()
  /** Those that wait for a refresh, and whose client has yet to hear that they are late. */
  #unannounced: Subscription[] = []
  #announcer: Timer | undefined
  /** Least recently run first. */
  readonly #clockReaders = new Set<Subscription>()
  /** The results, the watches, the queued changes and the bindings. */
  readonly #memory: MemoryAccount
  /** Outside the limit of live queries, so that a result on its way ends no other query. */
  readonly #outboxMemory: MemoryAccount
  #subscriptionBytes = 0
  /** The session's own settings, on which the identities build, as JSON. */
  #baseSettings = ''
  #lastId = 0
  /** Whether the client has been notified since it last asked. */
  #notified = false
  #wasStalled = false
  #sweeper: Timer | undefined
  #batching: Timer | undefined

  constructor(host: SubscriberHost, session: CommandContext, router: ChangeRouter) {
    const { io, store } = session.database
    this.#host = host
    this.#session = session
    this.router = router
    this.statistics = host.statistics
    this.lockWaits = new LockWaits(store.tables, session.processId)
    this.#memory = host.account.child()
    this.#outboxMemory = session.database.memory.feeds.child()
    this.#queue = new RunQueue(session)
    this.#rounds = new Rounds(this, io.tasks)
    this.bindings = new Bindings(this.#queue.context)
  }

  subscribe(text: string, parameters: readonly (string | null)[], identity: QueryIdentity): number {
    const session = (this.#queue.context.session = this.#session)
    this.#adoptSettings()
    const restore = identity.assume(session)
    try {
      const usage = this.#host.usageOf(session.role)
      if (usage.queries >= maxQueriesPerRole) throw this.#overLimit(session.role, `${maxQueriesPerRole} live queries`)
      this.#requireMemory()
      const query = new LiveQuery(this, ++this.#lastId, text, parameters, identity)
      const subscription = new Subscription(this, query, this.statistics.subscribe(session, text))
      usage.queries++
      this.#subscriptions.set(query.id, subscription)
      this.#resize(subscription, query.bytes)
      this.#sweeper ??= repeat(session.database.io.tasks, lateMs / 4, () => this.#sweep())
      this.review(subscription)
      return query.id
    } finally {
      restore()
    }
  }

  sync(ids: readonly number[]): void {
    for (const id of ids) this.#subscriptions.get(id)?.query.sync()
  }

  unsubscribe(id: number): boolean {
    const subscription = this.#subscriptions.get(id)
    if (subscription === undefined) return false
    this.#subscriptions.delete(id)
    this.#behind.delete(subscription)
    this.#clockReaders.delete(subscription)
    if (subscription.state === 'active') this.#queue.remove(subscription.lane, subscription)
    this.#rounds.leave(subscription)
    subscription.close()
    this.statistics.unsubscribe(subscription.statement)
    this.#host.usageOf(subscription.statement.role).queries--
    this.#resize(subscription, 0)
    return true
  }

  close(): void {
    this.#notified = true
    this.#sweeper?.cancel()
    this.#announcer?.cancel()
    for (const id of [...this.#subscriptions.keys()]) this.unsubscribe(id)
    this.#queue.reset({})
    this.lockWaits.close()
    this.#memory.close()
    this.#outboxMemory.close()
    this.#session.database.memory.changed()
  }

  /** Returns the messages that are ready. It waits for no query. */
  *results(): Writing<LiveMessage[]> {
    const { database } = this.#session
    this.#adoptSettings()
    this.#notified = false
    // A node that is cut off must not look healthy to its client.
    while (database.sync?.isCurrent() === false) yield* awaited(this.#session, database.sync.renew())
    const messages = this.#rounds.take()
    if (this.#rounds.hasMessages) database.io.scheduler.soon(() => this.#notifyNow())
    this.#charge()
    database.memory.changed()
    return messages
  }

  catalogChanged(): void {
    const { store, io } = this.#session.database
    this.catalogSince = Math.max(store.latest(), store.clock.last)
    io.scheduler.soon(() => {
      if (this.bindings.hasOutdated) for (const one of this.#subscriptions.values()) this.#defer(one)
    })
  }

  wake({ id }: LiveQuery): void {
    const subscription = this.#subscriptions.get(id)
    if (subscription !== undefined) this.review(subscription)
  }

  review(subscription: Subscription): void {
    // Deferred, so that a round gets all queries of a commit.
    if (this.#unreviewed.size === 0) void Promise.resolve().then(() => this.#dispatch())
    this.#unreviewed.add(subscription)
  }

  /** While more results are coming, they share the client's round trip. */
  notify(): void {
    if (!this.#queue.hasUpdates) this.#notifyNow()
    else this.#batching ??= this.#session.database.io.tasks.after(knobs.liveBatchMs, () => this.#notifyNow())
  }

  #notifyNow(): void {
    this.#batching?.cancel()
    this.#batching = undefined
    if (this.#notified) return
    this.#notified = true
    this.#session.notifications.receive(this.#session.processId, { channel: 'lattice_live', payload: '' })
  }

  account(subscription: Subscription): void {
    const { role } = subscription.statement
    if (this.#resize(subscription, subscription.query.bytes) <= 0) return
    if (this.#host.usageOf(role).bytes > maxBytesPerRole)
      throw this.#overLimit(role, `${maxBytesPerRole >> 20} MiB of live results`)
    this.#requireMemory()
  }

  finished(subscription: Subscription, messages: readonly LiveMessage[]): void {
    this.#behind.delete(subscription)
    this.#clockReaders.delete(subscription)
    if (subscription.query.readsClock) this.#clockReaders.add(subscription)
    this.#rounds.finish(subscription, messages)
  }

  postponed(subscription: Subscription, until: Promise<void>): void {
    subscription.state = 'postponed'
    this.#rounds.leave(subscription)
    void until.then(() => {
      subscription.state = 'idle'
      this.review(subscription)
    })
  }

  #dispatch(): void {
    const now = this.#session.clock.monotonicMicros()
    let count = 0
    for (const subscription of this.#unreviewed) {
      if (subscription.query.hasChanges || count++ < knobs.liveReviewsPerTurn) this.#start(subscription, now)
      else this.#defer(subscription)
    }
    this.#unreviewed.clear()
    this.#charge()
  }

  #defer(subscription: Subscription): void {
    if (this.#deferred.size === 0) void this.#dispatchDeferred()
    this.#deferred.add(subscription)
  }

  async #dispatchDeferred(): Promise<void> {
    const { clock, tasks } = this.#session.database.io
    probe('liveReviewDeferred')
    do {
      await sleep(tasks, 1)
      const now = clock.monotonicMicros()
      let count = 0
      for (const subscription of this.#deferred) {
        if (count++ === knobs.liveReviewsPerTurn) break
        this.#deferred.delete(subscription)
        this.#start(subscription, now)
      }
    } while (this.#deferred.size > 0)
  }

  #start(subscription: Subscription, nowMicros: number): void {
    if (subscription.isClosed) return
    const { query, state, lane, wantedLane } = subscription
    const isPromoted = state === 'active' && lane === 'refresh' && wantedLane !== lane
    if (isPromoted && this.#queue.remove(lane, subscription)) subscription.state = 'idle'
    if (subscription.state !== 'idle') return
    if (!query.isBehind) {
      this.#behind.delete(subscription)
      if (!this.router.isStalled) this.#rounds.send(subscription.confirmations())
      return
    }
    if (!this.#behind.has(subscription)) this.#behind.set(subscription, nowMicros)
    if (wantedLane === 'update' && !this.#rounds.join(subscription, this.router.resolved)) return
    subscription.state = 'active'
    subscription.target = subscription.round?.target
    this.#queue.add((subscription.lane = wantedLane), subscription)
  }

  /** Reports late results, and refreshes those that depend on the time. */
  #sweep(): void {
    const now = this.#session.clock.monotonicMicros()
    const { isStalled } = this.router
    if (isStalled) void this.router.dropUnavailable()
    this.#unannounced = []
    for (const [late, since] of this.#behind) {
      if (late.isDelayed || now - since < 1000 * lateMs) continue
      if (late.lane === 'refresh') this.#unannounced.push(late)
      else this.#rounds.send(late.delay())
    }
    if (this.#unannounced.length > 0)
      this.#announcer ??= repeat(this.#session.database.io.tasks, noticeMs, () => this.#announceLate())
    for (const subscription of isStalled || this.#wasStalled ? this.#subscriptions.values() : []) {
      if (isStalled) this.#rounds.send(subscription.delay())
      else this.review(subscription)
    }
    this.#wasStalled = isStalled
    for (const subscription of this.#clockReaders) {
      if (now - subscription.ranAtMicros < 1000 * knobs.liveClockMs) break
      this.#clockReaders.delete(subscription)
      subscription.query.expire()
    }
    if (this.#behind.size === 0) this.#queue.trim(knobs.maxLiveRunsPerStatement)
  }

  /** Begins with the queries that will wait longest. */
  #announceLate(): void {
    for (const late of this.#unannounced.splice(-knobs.liveNoticesPerBatch))
      if (this.#behind.has(late)) this.#rounds.send(late.delay())
    if (this.#unannounced.length > 0) return
    this.#announcer?.cancel()
    this.#announcer = undefined
  }

  /** Notices a SET since the client's last call. */
  #adoptSettings(): void {
    const settings = JSON.stringify([...this.#session.settings.save().values].sort())
    if (settings === this.#baseSettings) return
    this.#baseSettings = settings
    this.#queue.reset(currentSettings(this.#session))
    this.bindings.outdate()
    this.catalogChanged()
  }

  /** Returns the growth. */
  #resize(subscription: Subscription, bytes: number): number {
    const growth = bytes - subscription.bytes
    subscription.bytes = bytes
    subscription.statement.bytes += growth
    this.#host.usageOf(subscription.statement.role).bytes += growth
    this.#subscriptionBytes += growth
    this.#charge()
    return growth
  }

  #charge(): void {
    this.#outboxMemory.resize(this.#rounds.bytes)
    this.#memory.resize(this.#subscriptionBytes + this.queuedBytes + this.bindings.size * bindingBytes)
  }

  #requireMemory(): void {
    const { isExhausted, limit } = this.#host.account
    if (isExhausted)
      throw new DbError('out_of_memory', `the live queries of this node exceed ${mebibytes(limit)}`, {
        hint: 'Add a condition or a LIMIT, close other live queries, or raise --memory.',
      })
  }

  #overLimit(role: number, limit: string): DbError {
    const message = `role "${this.#session.roleOf(role).name}" has reached the limit of ${limit} on this node`
    return new DbError('program_limit_exceeded', message, { hint: 'Close the live queries that nobody reads.' })
  }
}
