/**
 * The runs of one live query: each is a short read-only transaction under the query's identity. A subscription has at most one
 * run or unfetched result at a time, so a slow client costs no work.
 */
import { asDbError, DbError, knobs, type Timestamp, WAIT } from '../../base/index.ts'
import { Backoff, sleep } from '../../io/timers.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { CommandContext } from '../../sql/session/contexts.ts'
import type { LiveQuery } from './live-query.ts'
import type { LiveCounts, LiveStatistics } from './live-statistics.ts'
import type { LockWaits } from './lock-waits.ts'
import type { Round } from './rounds.ts'
import { type LaneName, type RunCost, type Runnable, TableLocked } from './run-queue.ts'

/** Limit: attempts after a conflict. Then the client gets the error, and may try another node. */
const maxRetries = 6
const conflicts = /^(40001|40P01|72000)$/

export interface LiveMessage {
  readonly id: number
  /** Undefined for an error, which ends the query. */
  readonly position: Timestamp | undefined
  readonly json: string
}

export interface SubscriptionHost {
  readonly statistics: LiveStatistics
  readonly lockWaits: LockWaits
  /** Throws if the query has outgrown a limit. */
  account(subscription: Subscription): void
  finished(subscription: Subscription, messages: readonly LiveMessage[]): void
  postponed(subscription: Subscription, until: Promise<void>): void
  unsubscribe(id: number): boolean
}

export class Subscription implements Runnable {
  readonly query: LiveQuery
  readonly statement: LiveCounts
  /** It stays 'done' until the client has its round's messages. */
  state: 'idle' | 'active' | 'postponed' | 'done' = 'idle'
  lane: LaneName = 'first'
  round: Round | undefined
  /** The timestamp of its round, also after it has left that. */
  target: Timestamp | undefined
  /** Its part of the memory accounts. */
  bytes = 0
  /** On the monotonic clock. */
  ranAtMicros = 0
  isDelayed = false
  isClosed = false
  readonly #host: SubscriptionHost
  #isSlow = false
  #retries: Backoff | undefined
  /** Set during a run. */
  #session: CommandContext | undefined
  #json: string | undefined

  constructor(host: SubscriptionHost, query: LiveQuery, statement: LiveCounts) {
    this.#host = host
    this.query = query
    this.statement = statement
  }

  get wantedLane(): LaneName {
    const { query } = this
    if (this.#isSlow && query.needsLoad) return 'slow'
    if (query.position < 0) return 'first'
    return query.hasChanges ? 'update' : query.isSyncing ? 'first' : 'refresh'
  }

  *run(session: CommandContext): Writing {
    const { query } = this
    const { block, database } = session
    const timeout = session.timeout.start()
    this.#session = session
    this.#json = undefined
    session.latestStatement.note(this.statement.text)
    try {
      for (let isDone = false; !isDone;) {
        // Without a lease the catalog may lack a REVOKE.
        while (database.sync?.isCurrent() === false) yield* awaited(session, database.sync.renew())
        block.nextIsolation = 'repeatable read'
        block.nextReadOnly = true
        block.open()
        const restore = query.identity.assume(session)
        try {
          isDone = yield* query.advance(this.target)
          if (isDone) this.#json = query.message()
        } finally {
          restore()
        }
        if (!isDone) session.fail()
      }
      while (block.commit() === WAIT) yield WAIT
      this.#host.account(this)
    } finally {
      timeout?.cancel()
    }
  }

  finish(session: CommandContext, cost: RunCost, failure: { readonly error: unknown } | undefined): void {
    const { query, statement } = this
    const json = this.#json
    this.#session = this.#json = session.reads = undefined
    statement.cpuMicros += cost.cpuMicros
    if (this.isClosed) return query.close()
    if (failure !== undefined) return this.#fail(session, failure.error, json === undefined)
    const load = query.takeLoad(cost.cpuMicros)
    statement.runs++
    if (json === undefined) statement.unchangedRuns++
    if (load === undefined) statement.incrementalRuns++
    else this.#host.statistics.countLoad(session, statement, load, cost.cpuMicros)
    // A first run also plans, and finds the caches cold.
    if (load !== undefined && this.lane !== 'first' && this.lane !== 'refresh')
      this.#isSlow = cost.cpuMicros > knobs.slowLiveRunMicros || cost.waitMicros > 1000 * knobs.liveRoundMs
    this.#retries = undefined
    this.ranAtMicros = session.clock.monotonicMicros()
    this.#host.finished(this, this.confirmations(json))
  }

  /** Returns the messages of a query that is up to date: its new result or the end of its delay, and a due confirmation. */
  confirmations(json = this.isDelayed ? this.query.repetition(false) : undefined): LiveMessage[] {
    const { id, position } = this.query
    const messages = json === undefined ? [] : [{ id, position, json }]
    if (this.query.takeSynced()) messages.push({ id, position, json: '{"synced":true}' })
    this.#setDelayed(false)
    return messages
  }

  /** Returns the message that the client's result is late, unless the client knows or is about to get another. */
  delay(): LiveMessage[] {
    const { id, position, hasResult } = this.query
    if (this.isDelayed || !hasResult || this.state === 'done' || this.#json !== undefined) return []
    this.#setDelayed(true)
    return [{ id, position, json: this.query.repetition(true) }]
  }

  close(): void {
    this.isClosed = true
    this.#setDelayed(false)
    if (this.#session === undefined) this.query.close()
    else this.#session.cancel(new DbError('query_canceled', 'the live query was closed'))
  }

  #setDelayed(isDelayed: boolean): void {
    this.statement.delayed += Number(isDelayed) - Number(this.isDelayed)
    this.isDelayed = isDelayed
  }

  #fail(session: CommandContext, error: unknown, mayRetry: boolean): void {
    const host = this.#host
    if (error instanceof TableLocked) return host.postponed(this, host.lockWaits.readable(error.table))
    const { sqlstate, message, detail, hint } = asDbError(error)
    this.#retries ??= new Backoff(5, 1000)
    const isUnavailable = sqlstate === '08006' && this.query.awaitsPartitions
    this.#isSlow ||= isUnavailable
    if (mayRetry && (isUnavailable || (conflicts.test(sqlstate) && this.#retries.attempts < maxRetries)))
      return host.postponed(this, sleep(session.database.io.tasks, this.#retries.next()))
    const { id } = this.query
    host.finished(this, [
      { id, position: undefined, json: JSON.stringify({ error: { sqlstate, message, detail, hint } }) },
    ])
    host.unsubscribe(id)
  }
}
