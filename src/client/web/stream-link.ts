/**
 * The stream that serves the queries of one or more pages. To change them it opens another stream, one at a time, and reads the
 * old one until the new one has caught up. Streams are numbered: a page sees only those requested after it asked, which have
 * its login and its writes.
 */
import { onPageEvent, randomFraction } from '../../io/browser/page.ts'
import { webTasks } from '../../io/browser/web-io.ts'
import type { Timer } from '../../io/ports.ts'
import { Backoff } from '../../io/timers.ts'
import { applyEdits } from '../live/edits.ts'
import { readEvents } from './event-reader.ts'
import type { Demand, LiveState, Page, Update } from './page-messages.ts'
import {
  decode,
  encode,
  invalidArguments,
  type QueryRequest,
  type Refusal,
  type StreamEvent,
  version,
} from './protocol.ts'

/** Deadline: for a new stream's first results. Queries that no stream serves are then offline. */
const handoverMs = 2000

export type Post = (init: RequestInit) => Promise<Response>

interface Query {
  /** Its `queryKey`. */
  readonly query: string
  state: LiveState<unknown>
  digest: string | undefined
  /** The number of the stream that its state comes from. */
  stream: number
  /** The first stream after a page or a retry last asked for it. */
  fromStream: number
}

interface Stream {
  readonly number: number
  readonly abort: AbortController
  readonly queries: readonly Query[]
  /** The rows that its next edits apply to. */
  readonly rows: (readonly unknown[])[]
  hasResponse: boolean
  isLate: boolean
}

interface Follower {
  readonly id: number
  readonly query: Query
  readonly fromStream: number
  shown?: LiveState<unknown>
}

interface PageState {
  readonly followers: readonly Follower[]
  /** Its unconfirmed demands, oldest first. */
  readonly tickets: { readonly ticket: number; readonly fromStream: number }[]
}

const jitter = (ms: number): number => ms * (0.5 + randomFraction() / 2)

export class StreamLink {
  readonly #post: Post
  readonly #id = String(randomFraction())
  readonly #pages = new Map<Page, PageState>()
  #queries: Query[] = []
  /** The open streams by number. */
  readonly #streams = new Map<number, Stream>()
  #newest = 0
  #needsRequest = false
  readonly #reconnects = new Backoff(200, 10_000, jitter)
  readonly #retries = new Backoff(1000, 15_000, jitter)
  #reconnect: Timer | undefined
  #retry: Timer | undefined
  readonly #listeners = [
    onPageEvent('offline', () => this.#drop(Number.POSITIVE_INFINITY)),
    onPageEvent('online', () => this.#request()),
  ]

  constructor(post: Post) {
    this.#post = post
  }

  /** Replaces the page's queries. Without any, the page leaves. */
  serve(page: Page, { wants, ticket }: Demand): void {
    const before = this.#pages.get(page)
    const fromStream = this.#newest + 1
    const followers = wants.map((want): Follower => {
      const known = before?.followers.find(({ id }) => id === want.id)
      if (known) return known
      const query = this.#queries.find(({ query }) => query === want.query) ?? { ...want, stream: 0, fromStream }
      query.fromStream = fromStream
      return { id: want.id, query, fromStream }
    })
    if (wants.length > 0)
      this.#pages.set(page, { followers, tickets: [...(before?.tickets ?? []), { ticket, fromStream }] })
    else this.#pages.delete(page)
    this.#queries = [
      ...new Set([...this.#pages.values()].flatMap(({ followers }) => followers.map(({ query }) => query))),
    ]
    this.#request()
  }

  close(): void {
    this.#pages.clear()
    this.#queries = []
    this.#drop(Number.POSITIVE_INFINITY)
    this.#reconnect?.cancel()
    this.#retry?.cancel()
    for (const stop of this.#listeners) stop()
  }

  /** Aborts the streams before this one. */
  #drop(before: number): void {
    for (const { number, abort } of this.#streams.values()) if (number < before) abort.abort()
  }

  #request(): void {
    this.#needsRequest = true
    this.#advance()
  }

  /** Call after any event: it ends a handover, starts the next one, and tells the pages. */
  #advance(): void {
    const newest = this.#streams.get(this.#newest)
    const hasCaughtUp = newest?.queries.every(({ stream }) => stream === newest.number)
    if (hasCaughtUp) this.#reconnects.reset()
    if (newest === undefined || hasCaughtUp || (newest.isLate && newest.hasResponse)) {
      if (newest !== undefined) this.#drop(newest.number)
      if (this.#needsRequest) void this.#open()
    }
    const isPatient = this.#streams.get(this.#newest)?.isLate === false && (hasCaughtUp || !newest?.isLate)
    for (const query of isPatient ? [] : this.#queries) {
      const { status } = query.state
      const isLoading = status === 'loading' && newest?.hasResponse && query.digest === undefined
      if (
        status !== 'offline' &&
        status !== 'error' &&
        !isLoading &&
        (this.#streams.get(query.stream)?.abort.signal.aborted ?? true)
      )
        query.state = { ...query.state, status: 'offline' }
    }
    for (const [page, state] of this.#pages) tell(page, state)
  }

  async #open(): Promise<void> {
    const queries = this.#queries.filter(isRequested)
    const number = ++this.#newest
    this.#needsRequest = false
    this.#reconnect?.cancel()
    if (queries.length === 0) return this.#drop(number)
    const rows = queries.map(({ state }) => state.rows)
    const stream: Stream = { number, queries, rows, abort: new AbortController(), hasResponse: false, isLate: false }
    this.#streams.set(number, stream)
    const deadline = webTasks.after(handoverMs, () => {
      stream.isLate = true
      this.#advance()
    })
    const refusal = await readEvents(this.#send(stream), (events) => this.#receive(stream, events)).catch(
      () => undefined,
    )
    deadline.cancel()
    stream.abort.abort()
    this.#streams.delete(number)
    if (this.#pages.size === 0) return
    if (refusal !== undefined) {
      this.#refuse(stream, refusal)
      this.#needsRequest = true
    } else if (number === this.#newest) {
      this.#needsRequest = false
      this.#reconnect = webTasks.after(this.#reconnects.next(), () => this.#request())
    }
    this.#advance()
  }

  async #send(stream: Stream): Promise<Response> {
    const queries = stream.queries.map(({ query, digest }) => ({ ...decode<QueryRequest>(query), digest }))
    const response = await this.#post({
      body: encode({ version, client: this.#id, queries }),
      signal: stream.abort.signal,
    })
    stream.hasResponse = response.ok
    return response
  }

  #receive(stream: Stream, events: readonly StreamEvent[]): void {
    if (stream.abort.signal.aborted) return
    for (const event of events) {
      if ('error' in event) {
        // The other errors end the stream. After an expired login, the next request may carry a renewed one.
        if (event.error.query !== undefined) this.#refuse(stream, event.error)
        continue
      }
      const query = stream.queries[event.query]
      const known = stream.rows[event.query]
      const rows = (stream.rows[event.query] = event.rows ? applyEdits(known, event.rows, (row) => row) : known)
      if (query.stream > stream.number) continue
      if (query.state.error) this.#retries.reset()
      query.state = { rows, status: event.stale ? 'offline' : 'live' }
      query.digest = event.digest
      query.stream = stream.number
    }
    this.#advance()
  }

  #refuse({ queries, number }: Stream, { status, message, query: index }: Refusal): void {
    // Over the limit, all later queries are refused too.
    for (const query of queries.slice(index, index === undefined || status === 429 ? undefined : index + 1)) {
      if (query.stream > number) continue
      query.state = { rows: [], status: 'error', error: { status, message } }
      query.digest = undefined
      query.stream = number
    }
    if (isLasting({ status, message })) return
    this.#retry ??= webTasks.after(this.#retries.next(), () => {
      this.#retry = undefined
      for (const query of this.#queries) if (!isLasting(query.state.error)) query.fromStream = this.#newest + 1
      this.#request()
    })
  }
}

/** A deployment, a migration or a GRANT may end any other error. */
const isLasting = (error?: Refusal): boolean => error?.status === 401 || error?.message === invalidArguments

/** Requests leave out a query that has failed since it was asked for. */
const isRequested = ({ state, stream, fromStream }: Query): boolean => !state.error || stream < fromStream

function tell(page: Page, { followers, tickets }: PageState): void {
  const updates: Update[] = []
  let oldest = Number.POSITIVE_INFINITY
  for (const follower of followers) {
    const { id, query } = follower
    const { state, digest, stream } = query
    if (isRequested(query)) oldest = Math.min(oldest, stream)
    if (stream < follower.fromStream) {
      if (state.status === 'offline') updates.push({ id })
    } else if (follower.shown !== state) updates.push({ id, state: (follower.shown = state), digest })
  }
  let ticket = 0
  while (tickets[0]?.fromStream <= oldest) ticket = tickets.shift()!.ticket
  if (updates.length > 0 || ticket > 0) page({ updates, ticket })
}
