/**
 * The live queries of one session. They are evaluated in that session, each under its own identity, when the client asks for
 * results. A notification tells the idle client when to ask, so a slow client holds back only its own queries.
 */
import { asDbError, DbError, knobs, type MemoryAccount, type Timestamp, YIELD } from '../../base/index.ts'
import type { Timer } from '../../io/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { Identity, QueryContext } from '../../sql/session/contexts.ts'
import { mebibytes } from '../../sql/session/memory/node-memory.ts'
import { Bindings } from './binding.ts'
import type { ChangeRouter } from './change-router.ts'
import { LiveQuery, type QueryHost } from './live-query.ts'
import { Pacer } from './pacer.ts'
import type { QueryIdentity } from './query-identity.ts'

export const maxQueriesPerRole = 10_000
const maxBytesPerRole = 512 * 1024 * 1024
/** A session reruns its queries for at most this share of the time. */
const rerunShare = 0.5
const maxRerunPauseMs = 10_000
/** The estimated cost of sending a result, which is not measured here. */
const deliveryMicros = 30

/** Estimate: a binding with its plans. */
const bindingBytes = 32 * 1024

/** What a role's live queries hold on this node. */
export interface RoleUsage {
  queries: number
  bytes: number
}

export interface SubscriberHost {
  /** All live queries of the node. */
  readonly account: MemoryAccount
  usageOf(role: number): RoleUsage
  /** How often a query of this node has read its whole result. */
  loads: number
}

export interface LiveMessage {
  readonly id: number
  /** Undefined for an error, which ends the query. */
  readonly position: Timestamp | undefined
  readonly json: string
}

interface Entry {
  readonly query: LiveQuery
  readonly usage: RoleUsage
  /** The query's part of `usage.bytes`. */
  bytes: number
}

export class Subscriber implements QueryHost {
  readonly session: QueryContext & Identity
  readonly router: ChangeRouter
  readonly bindings: Bindings
  queuedBytes = 0
  readonly #host: SubscriberHost
  readonly #entries = new Map<number, Entry>()
  /** Queries that may have work, longest waiting first. */
  readonly #due = new Set<LiveQuery>()
  /** The results, the queued changes and the bindings. */
  readonly #memory: MemoryAccount
  /** The sum of the entries' bytes. */
  #entryBytes = 0
  readonly #reruns: Pacer
  #catalog: Catalog | undefined
  /** The session's own settings, on which the identities build, as JSON. */
  #baseSettings = ''
  #lastId = 0
  /** Whether the client has been notified since it last asked. */
  #notified = false
  #timer: Timer | undefined
  /** The call in flight. It stays if its statement is abandoned, which leaves the views in an unknown state. */
  #running: Writing<LiveMessage[]> | undefined

  constructor(host: SubscriberHost, session: QueryContext & Identity, router: ChangeRouter) {
    this.#host = host
    this.session = session
    this.router = router
    this.#memory = host.account.child()
    this.bindings = new Bindings(session)
    this.#reruns = new Pacer(session.clock, rerunShare, maxRerunPauseMs)
  }

  subscribe(text: string, parameters: readonly (string | null)[], identity: QueryIdentity): number {
    this.#beginCall()
    const restore = identity.assume(this.session)
    try {
      const usage = this.#host.usageOf(this.session.role)
      if (usage.queries >= maxQueriesPerRole) throw this.#overLimit(`${maxQueriesPerRole} live queries`)
      this.#requireMemory()
      const query = new LiveQuery(this, ++this.#lastId, text, parameters, identity)
      usage.queries++
      const entry = { query, usage, bytes: 0 }
      this.#entries.set(query.id, entry)
      this.#resize(entry, query.bytes)
      this.wake(query)
      return query.id
    } finally {
      restore()
    }
  }

  sync(ids: readonly number[]): void {
    for (const id of ids) this.#entries.get(id)?.query.sync()
  }

  unsubscribe(id: number): boolean {
    const entry = this.#entries.get(id)
    if (entry === undefined) return false
    this.#entries.delete(id)
    this.#due.delete(entry.query)
    entry.query.close()
    entry.usage.queries--
    this.#resize(entry, 0)
    return true
  }

  close(): void {
    this.#running?.return([])
    this.#timer?.cancel()
    for (const id of [...this.#entries.keys()]) this.unsubscribe(id)
    this.#memory.close()
    this.session.database.memory.changed()
  }

  wake(query: LiveQuery): void {
    this.#charge()
    this.#due.add(query)
    if (this.#running === undefined && !(this.#timer !== undefined && this.#pauseOf(query) > 0)) this.notify()
  }

  notify(): void {
    if (this.#notified || this.#entries.size === 0) return
    this.#notified = true
    this.session.notifications.receive(this.session.processId, { channel: 'lattice_live', payload: '' })
  }

  /** Brings the queries up to date, as far as one call may, and returns a message for each whose result has changed. */
  results(): Writing<LiveMessage[]> {
    this.#beginCall()
    return (this.#running = this.#results())
  }

  /** Notices an abandoned call, and a SET since the last one. */
  #beginCall(): void {
    if (this.#running !== undefined) {
      this.#running.return([])
      this.#running = undefined
      const error = new DbError('serialization_failure', 'the previous call for live results was interrupted')
      for (const { query } of this.#entries.values()) query.fail(error)
    }
    const settings = JSON.stringify([...this.session.settings.save().values].sort())
    if (settings === this.#baseSettings) return
    this.#baseSettings = settings
    this.#catalog = undefined
    this.bindings.outdate()
  }

  *#results(): Writing<LiveMessage[]> {
    const { session } = this
    const messages: LiveMessage[] = []
    this.#notified = false
    this.#timer?.cancel()
    this.#timer = undefined
    const { sync } = session.database
    // Without a lease the catalog may lack a REVOKE.
    while (sync !== undefined && !sync.isCurrent()) yield* awaited(session, sync.renew())
    if (session.catalog !== this.#catalog)
      for (const { query } of this.#entries.values()) if (!query.isCurrent) this.#due.add(query)
    this.#catalog = session.catalog
    const deadline = session.clock.monotonicMicros() + knobs.liveCallMicros
    let bytes = 0
    for (const query of [...this.#due]) {
      if (this.#pauseOf(query) > 0) continue
      this.#due.delete(query)
      const message = yield* this.#refresh(query)
      if (message !== undefined) messages.push(message)
      if (query.takeSynced()) messages.push({ id: query.id, position: query.position, json: '{"synced":true}' })
      bytes += message?.json.length ?? 0
      if (bytes > knobs.liveCallBytes || session.clock.monotonicMicros() > deadline) break
      if (session.task.isSpent()) yield YIELD
    }
    this.#running = undefined
    session.database.memory.changed()
    this.#schedule()
    return messages
  }

  *#refresh(query: LiveQuery): Writing<LiveMessage | undefined> {
    const { session } = this
    const { id, needsLoad } = query
    const began = session.clock.monotonicMicros()
    const isFirst = query.position < 0
    let restore: (() => void) | undefined
    try {
      restore = query.identity.assume(session)
      const json = (yield* query.advance()) ? query.message() : undefined
      this.#account(this.#entries.get(id)!)
      if (query.hasWork) this.#due.add(query)
      return json === undefined ? undefined : { id, position: query.position, json }
    } catch (thrown) {
      if (session.cancelled === thrown) session.cancelled = undefined
      session.procedures.abandon()
      this.unsubscribe(id)
      const { sqlstate, message, detail, hint } = asDbError(thrown)
      return { id, position: undefined, json: JSON.stringify({ error: { sqlstate, message, detail, hint } }) }
    } finally {
      restore?.()
      const micros = session.clock.monotonicMicros() - began
      if (!needsLoad) this.router.pacer.charge(micros + deliveryMicros)
      else if (!isFirst) this.#reruns.charge(micros)
      if (needsLoad) this.#host.loads++
    }
  }

  #account(entry: Entry): void {
    if (this.#resize(entry, entry.query.bytes) <= 0) return
    if (entry.usage.bytes > maxBytesPerRole) throw this.#overLimit(`${maxBytesPerRole >> 20} MiB of live results`)
    this.#requireMemory()
  }

  /** Returns the growth. */
  #resize(entry: Entry, bytes: number): number {
    const growth = bytes - entry.bytes
    entry.bytes = bytes
    entry.usage.bytes += growth
    this.#entryBytes += growth
    this.#charge()
    return growth
  }

  #charge(): void {
    this.#memory.resize(this.#entryBytes + this.queuedBytes + this.bindings.size * bindingBytes)
  }

  #requireMemory(): void {
    const { isExhausted, limit } = this.#host.account
    if (isExhausted)
      throw new DbError('out_of_memory', `the live queries of this node exceed ${mebibytes(limit)}`, {
        hint: 'Add a condition or a LIMIT, close other live queries, or raise --memory.',
      })
  }

  /** A first result, a change of privileges and an incremental update do not wait for the reruns' budget. */
  #pauseOf(query: LiveQuery): number {
    return query.position >= 0 && query.needsLoad && query.isCurrent ? this.#reruns.pauseMs : 0
  }

  /** A timer rather than a notification at once, so that an embedded client cannot starve the event loop. */
  #schedule(): void {
    let pauseMs = Number.POSITIVE_INFINITY
    for (const query of this.#due) {
      // A load's snapshot may be older than the change that asked for it, until this node's clock passes that change.
      if (query.hasWork) pauseMs = Math.min(pauseMs, Math.max(query.needsLoad ? 1 : 0, this.#pauseOf(query)))
      else this.#due.delete(query)
    }
    if (this.#due.size > 0) this.#timer = this.session.database.io.tasks.after(pauseMs, () => this.notify())
  }

  #overLimit(limit: string): DbError {
    const message = `role "${this.session.currentUser}" has reached the limit of ${limit} on this node`
    return new DbError('program_limit_exceeded', message, { hint: 'Close the live queries that nobody reads.' })
  }
}
