/**
 * The leading tab's connection to the handler. Each request sends the queued mutations and then streams the stored queries.
 * A stream is not read once a later mutation has been sent, so its results include exactly the mutations that it acknowledged.
 */
import { onPageEvent, randomFraction } from '../../io/browser/page.ts'
import { webTasks } from '../../io/browser/web-io.ts'
import type { Timer } from '../../io/ports.ts'
import { Backoff, repeat, waitAtMost } from '../../io/timers.ts'
import { applyEdits } from '../live/edits.ts'
import { type DeviceEvent, diverged } from '../web/device-protocol.ts'
import { readEvents } from '../web/event-reader.ts'
import { encode, heartbeatMs, invalidArguments, type Refusal, version } from '../web/protocol.ts'
import { batchOf, RequestedQuery, reportOf } from './device-request.ts'
import {
  acknowledge,
  type Connection,
  type DeviceState,
  nowMs,
  prune,
  type RowWrites,
  randomId,
  removeRows,
  renumber,
} from './device-state.ts'
import type { Replica } from './replica.ts'
import { storageError } from './storage.ts'

/** Deadline: for a request's first results. The stored rows then count as out of date. */
const handoverMs = 2000
/** Deadline: before the server is told that the outcomes are stored, unless another request does so. */
const confirmMs = 1000
/** Deadline: between the reports that tell operators that an idle device is connected. */
const reportMs = 300_000

export type Post = (body: string, signal?: AbortSignal) => Promise<Response>

/** The newest event of a query, until it is stored. */
type Arrival =
  | { readonly rows: readonly unknown[]; readonly digest: string; readonly isStale: boolean }
  | { readonly error: Pick<Refusal, 'status' | 'message'> }

interface Exchange {
  readonly abort: AbortController
  readonly queries: readonly RequestedQuery[]
  /** The number of its last mutation. */
  readonly last: number
  /** The queries without a first event. */
  readonly awaited: Set<RequestedQuery>
  /** The queries whose later events are ignored. */
  readonly failed: Set<RequestedQuery>
  readonly arrivals: Map<RequestedQuery, Arrival>
  readonly timers: Timer[]
  /** Ends it, for the next request. */
  replace(): void
  isAcknowledged: boolean
  isLate: boolean
  isOver: boolean
}

const jitter = (ms: number): number => ms * (0.5 + randomFraction() / 2)

/** Tells the server which outcomes the device has stored. Never throws. */
export async function sendReport(post: Post, state: DeviceState, user: string): Promise<void> {
  const abort = new AbortController()
  const body = encode({ version, client: state.device, queries: [], device: reportOf(state, user, []) })
  const send = async (): Promise<unknown> => (await post(body, abort.signal)).arrayBuffer()
  await waitAtMost(webTasks, handoverMs, send()).catch(() => {})
  abort.abort()
}

export class Uplink {
  readonly term: string
  readonly #replica: Replica
  readonly #post: Post
  readonly #user: string
  readonly #reconnects = new Backoff(200, 10_000, jitter)
  readonly #retries = new Backoff(1000, 60_000, jitter)
  /** The size of the next sketch, where the usual one was too small. 0 asks for the whole result. */
  readonly #cells = new Map<string, number>()
  readonly #stopListening = [
    onPageEvent('offline', () => this.#exchange?.abort.abort()),
    onPageEvent('online', () => this.reconnect()),
  ]
  #exchange: Exchange | undefined
  #needsRequest = false
  #isStopped = false
  #wake = (): void => {}

  constructor(replica: Replica, post: Post, user: string, term: string) {
    this.#replica = replica
    this.#post = post
    this.#user = user
    this.term = term
    void this.#run()
  }

  /** Sends a request without further delay. */
  reconnect(): void {
    this.#needsRequest = true
    this.#wake()
    this.#exchange?.replace()
  }

  stop(): void {
    this.#isStopped = true
    this.reconnect()
    this.#exchange?.abort.abort()
    for (const stop of this.#stopListening) stop()
  }

  /** Call after each change of the state. One request is in flight at a time, so a burst of edits shares the next one. */
  advance(): void {
    const [exchange, { state }] = [this.#exchange, this.#replica]
    if (!exchange?.isAcknowledged || !state || (exchange.awaited.size > 0 && !exchange.isLate)) return
    const keys = Object.keys(state.queries)
    const hasSameQueries =
      keys.length === exchange.queries.length && exchange.queries.every(({ key, id }) => state.queries[key]?.id === id)
    if (this.#needsRequest || state.next - 1 > exchange.last || !hasSameQueries) exchange.replace()
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      // A page renders its stored rows before they are hashed.
      await webTasks.yield()
      if (await this.#converse().catch(() => false)) continue
      this.#exchange?.abort.abort()
      if (this.#isStopped) return
      await waitAtMost(webTasks, this.#reconnects.next(), new Promise<void>((resolve) => (this.#wake = resolve)))
    }
  }

  /** Returns true if the next request should follow at once. */
  async #converse(): Promise<boolean> {
    await this.#replica.refresh()
    const { state, loaded } = this.#replica
    if (this.#isStopped || state?.term !== this.term) return false
    const batch = batchOf(state)
    const last = batch.at(-1)?.number ?? state.decided
    const budget = { used: 0 }
    // The most recently used queries get the user's quota. A queue that needs several requests goes first.
    const queries = (last < state.next - 1 ? [] : Object.entries(state.queries))
      .sort(([, a], [, b]) => b.usedAt - a.usedAt)
      .map(
        ([key, stored]) => new RequestedQuery(key, stored, loaded.get(key)?.rows ?? [], this.#cells.get(key), budget),
      )
    const device = reportOf(state, this.#user, batch)
    const body = encode({ version, client: state.device, queries: queries.map(({ request }) => request), device })
    const [previous, replaced] = [this.#exchange, Promise.withResolvers<'replaced'>()]
    const exchange: Exchange = (this.#exchange = {
      abort: new AbortController(),
      queries,
      last,
      awaited: new Set(queries),
      failed: new Set(),
      arrivals: new Map(),
      timers: [webTasks.after(handoverMs, () => this.#overdue(exchange))],
      replace() {
        exchange.isOver = true
        replaced.resolve('replaced')
      },
      isAcknowledged: false,
      isLate: false,
      isOver: false,
    })
    this.#needsRequest = false
    // The former stream keeps the server's subscriptions alive until the new one has joined them.
    const send = async (): Promise<Response> => this.#post(body, exchange.abort.signal)
    const response = send().finally(() => previous?.abort.abort())
    const ended = readEvents(response, (events) => this.#receive(exchange, events, batch.length > 0))
    // Without queries the response ends at once, and the device waits for something to send.
    const end = await Promise.race([
      replaced.promise,
      ended
        .catch(() => undefined)
        .then<Refusal | 'replaced' | undefined>((refusal) =>
          exchange.isAcknowledged && queries.length === 0 ? replaced.promise : refusal,
        ),
    ])
    exchange.isOver = true
    for (const timer of exchange.timers) timer.cancel()
    if (end === 'replaced') return true
    if (end?.status === diverged.status && end.message === diverged.message) await this.#write(renumber)
    else await this.#disconnect(end?.status === 401 ? 'unauthenticated' : 'offline', end?.message)
    return this.#needsRequest && exchange.isAcknowledged
  }

  #receive(exchange: Exchange, events: readonly DeviceEvent[], hasMutations: boolean): void {
    if (exchange.isOver || exchange.abort.signal.aborted) return
    const isStoring = exchange.arrivals.size > 0
    for (const event of events) {
      if ('device' in event) {
        exchange.isAcknowledged = true
        const stored = this.#write((state, writes) => {
          acknowledge(state, event.device)
          prune(state, writes)
          state.link = { connection: 'online', term: this.term }
        })
        stored.catch(() => this.#fail(exchange))
        this.#keepReporting(exchange, hasMutations)
      } else if (!('error' in event)) this.#take(exchange, event)
      else if (event.error.query !== undefined) this.#refuse(exchange, exchange.queries[event.error.query], event.error)
    }
    const { awaited, failed, queries } = exchange
    const hasSucceeded = awaited.size === 0 && (failed.size === 0 || failed.size < queries.length)
    if (hasSucceeded && this.#replica.error === undefined) this.#reconnects.reset()
    if (!isStoring && exchange.arrivals.size > 0) void this.#store(exchange)
    else this.advance()
  }

  #take(exchange: Exchange, event: Extract<DeviceEvent, { query: number }>): void {
    const query = exchange.queries[event.query]
    if (exchange.failed.has(query)) return
    exchange.awaited.delete(query)
    const edits = 'cells' in event ? undefined : 'resumed' in event ? query.resolve(event.resumed) : event.rows
    if ('cells' in event || ('resumed' in event && edits === undefined)) {
      this.#cells.set(query.key, 'cells' in event ? event.cells : 0)
      exchange.failed.add(query)
      this.#needsRequest = true
      return
    }
    this.#cells.delete(query.key)
    if (edits !== undefined) query.rows = applyEdits(query.rows, edits, (row) => row)
    exchange.arrivals.set(query, { rows: query.rows, digest: event.digest, isStale: event.stale === true })
  }

  /** A deployment, a migration or a GRANT may end any error but invalid arguments. */
  #refuse(exchange: Exchange, query: RequestedQuery, { status, message }: Refusal): void {
    exchange.awaited.delete(query)
    exchange.failed.add(query)
    exchange.arrivals.set(query, { error: { status, message } })
    if (message === invalidArguments || exchange.isOver) return
    const retry = (): void => {
      this.#needsRequest = true
      this.advance()
    }
    exchange.timers.push(webTasks.after(this.#retries.next(), retry))
  }

  /** Events that arrive while the storage is busy are merged into one write. */
  async #store(exchange: Exchange): Promise<void> {
    let taken: [RequestedQuery, Arrival][] | undefined
    const take = (): [RequestedQuery, Arrival][] => {
      taken ??= [...exchange.arrivals]
      exchange.arrivals.clear()
      return taken
    }
    const write = (arrivals: () => readonly [RequestedQuery, Arrival][]): Promise<void> =>
      this.#write((state, writes) => {
        for (const [{ key }, arrival] of arrivals()) this.#apply(state, writes, key, arrival, exchange.last)
        prune(state, writes)
      })
    try {
      await write(take)
    } catch (cause) {
      const { code, message } = storageError(cause)
      // The largest result gives way, so that the others and the queue still fit.
      const size = ([, arrival]: [RequestedQuery, Arrival]): number => ('rows' in arrival ? arrival.rows.length : 0)
      const [largest, ...others] = (taken ?? take()).sort((a, b) => size(b) - size(a))
      if (code !== 'storage_full' || size(largest) === 0 || exchange.isOver) return this.#fail(exchange)
      for (const [query, arrival] of others) if (!exchange.arrivals.has(query)) exchange.arrivals.set(query, arrival)
      this.#refuse(exchange, largest[0], { status: 507, message })
      await this.#store(exchange)
    }
  }

  #apply(state: DeviceState, writes: RowWrites, key: string, arrival: Arrival, through: number): void {
    const stored = state.queries[key]
    if (stored === undefined) return
    // After a failed write the device would replay a refused edit over these rows, or count on an outcome that it lacks.
    if (state.decided < through) return
    if ('error' in arrival) {
      stored.error = arrival.error
      stored.liveIn = undefined
      // Only an overloaded server says nothing about the user's access to the rows.
      if (arrival.error.status !== 503 && arrival.error.status !== 429) removeRows(state, key, writes)
      return
    }
    if (stored.digest !== arrival.digest) {
      writes.set(key, arrival.rows)
      stored.stamp = randomId()
    }
    Object.assign(stored, { through, digest: arrival.digest, error: undefined })
    stored.liveIn = arrival.isStale ? undefined : this.term
    if (!arrival.isStale) stored.syncedAt = nowMs()
  }

  /** The storage has failed. The next request starts from its contents. */
  #fail(exchange: Exchange): void {
    exchange.abort.abort()
    if (exchange.queries.length === 0) exchange.timers.push(webTasks.after(this.#reconnects.next(), exchange.replace))
  }

  #keepReporting(exchange: Exchange, hasMutations: boolean): void {
    const report = (): void => void (this.#replica.state && sendReport(this.#post, this.#replica.state, this.#user))
    const noteSynced = (state: DeviceState): void => {
      if (exchange.failed.size === 0) this.#retries.reset()
      for (const stored of Object.values(state.queries)) if (stored.liveIn === this.term) stored.syncedAt = nowMs()
    }
    exchange.timers.push(
      repeat(webTasks, reportMs, report),
      repeat(webTasks, heartbeatMs, () => void this.#write(noteSynced).catch(() => {})),
    )
    if (hasMutations) exchange.timers.push(webTasks.after(confirmMs, report))
  }

  #overdue(exchange: Exchange): void {
    exchange.isLate = true
    if (exchange.isAcknowledged && exchange.awaited.size === 0) return
    const written = this.#write((state) => {
      if (!exchange.isAcknowledged && state.link.connection === 'online')
        state.link = { connection: 'connecting', term: this.term }
      for (const [key, stored] of Object.entries(state.queries))
        if (!exchange.queries.some((query) => query.key === key && !exchange.awaited.has(query)))
          stored.liveIn = undefined
    })
    written.catch(() => {})
  }

  async #disconnect(connection: Connection, error?: string): Promise<void> {
    const link = this.#replica.state?.link
    if (link?.connection === connection && link.error === error && link.term === this.term) return
    await this.#write((state) => {
      state.link = { connection, term: this.term, error }
      for (const stored of Object.values(state.queries)) stored.liveIn = undefined
    })
  }

  /** A later leader may have sent further mutations, which this term's results could include. */
  #write(change: (state: DeviceState, writes: RowWrites) => void): Promise<void> {
    return this.#replica.update((state, writes) => {
      if (state.term === this.term) change(state, writes)
    })
  }
}
