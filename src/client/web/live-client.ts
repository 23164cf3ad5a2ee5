/** The entry `latticedb/live/client`: a page's live queries, on one stream from a live handler. */
import { pageFetch, randomFraction } from '../../io/browser/page.ts'
import { webTasks } from '../../io/browser/web-io.ts'
import type { Timer } from '../../io/ports.ts'
import { Backoff } from '../../io/timers.ts'
import { applyEdits } from '../live/edits.ts'
import {
  decode,
  encode,
  heartbeatMs,
  type LiveSnapshot,
  type QueryRequest,
  type QueryTypes,
  queryKey,
  type Refusal,
  type StreamEvent,
  type WithArgs,
} from './protocol.ts'

export type { LiveSnapshot } from './protocol.ts'

export interface LiveState<Row> {
  /** An unchanged row is the same object as before. Empty after an error. */
  readonly rows: readonly Row[]
  /** 'loading' until the first result arrives, and 'offline' while it reconnects. */
  readonly status: 'loading' | 'live' | 'offline' | 'error'
  readonly error?: Pick<Refusal, 'status' | 'message'>
}

/** It follows its query while it has a listener. It is also a Svelte store. */
export interface LiveStore<Row> {
  /** The state from server-rendered rows, if any. */
  readonly initial: LiveState<Row>
  get(): LiveState<Row>
  /** Calls the listener now and after each change. Returns the function that unsubscribes. */
  subscribe(listener: (state: LiveState<Row>) => void): () => void
}

export interface LiveClientOptions {
  /** Replaces `fetch`, for example to add a token to each request. */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>
}

export type QueryArguments<Types extends QueryTypes[string]> = WithArgs<
  Types['args'],
  [options?: { readonly initial?: LiveSnapshot<Types['row']> }]
>

interface Entry {
  readonly request: QueryRequest
  readonly snapshot: LiveSnapshot | undefined
  readonly listeners: Set<() => void>
  state: LiveState<unknown>
  digest: string | undefined
}

/**
 * Returns a client of the handler at the URL. It connects when a query has its first listener.
 *
 *   const client = createLiveClient<typeof live>('/api/live')
 */
export function createLiveClient<Handler extends { readonly types?: QueryTypes } = { readonly types?: QueryTypes }>(
  url: string,
  options: LiveClientOptions = {},
): LiveClient<NonNullable<Handler['types']>> {
  return new LiveClient(url, options)
}

export class LiveClient<Types extends QueryTypes = QueryTypes> {
  readonly #post: (init: RequestInit) => Promise<Response>
  /** Only queries with a listener. Rendering adds none, so on a server no user's rows reach another request. */
  readonly #entries = new Map<string, Entry>()
  readonly #backoff = new Backoff(200, 10_000, (ms) => ms * (0.5 + randomFraction() / 2))
  /** The callers of `visible`, oldest first. */
  readonly #waiters: (() => void)[] = []
  /** Snapshots whose query has shown newer rows, to which it must not go back when it is followed again. */
  readonly #outdated = new WeakSet<LiveSnapshot>()
  #id: string | undefined
  #stream: AbortController | undefined
  #timer: Timer | undefined

  constructor(url: string, { fetch: send = pageFetch }: LiveClientOptions) {
    this.#post = (init) => send(url, { ...init, method: 'POST', headers: { 'content-type': 'application/json' } })
  }

  /**
   * Returns the store of a named query.
   *
   *   const stop = client.query('todos', { list: 7 }).subscribe(({ rows }) => render(rows))
   */
  query<Name extends keyof Types & string>(
    name: Name,
    ...rest: QueryArguments<Types[Name]>
  ): LiveStore<Types[Name]['row']> {
    const [query, given] = [queryKey(name, rest[0]), rest[1]?.initial]
    const snapshot = given?.query === query && !this.#outdated.has(given) ? given : undefined
    const initial: LiveState<unknown> = { rows: snapshot ? decode(snapshot.data) : [], status: 'loading' }
    // A page that is rendered for another user starts another stream.
    const key = query + (given?.user ?? '')
    const get = (): LiveState<unknown> => this.#entries.get(key)?.state ?? initial
    const subscribe = (listener: (state: LiveState<unknown>) => void): (() => void) => {
      if (!this.#entries.has(key)) {
        this.#entries.set(key, {
          request: decode(query),
          snapshot,
          listeners: new Set(),
          state: initial,
          digest: snapshot?.digest,
        })
        this.#schedule(0)
      }
      const { listeners } = this.#entries.get(key)!
      const notify = (): void => listener(get())
      listeners.add(notify)
      notify()
      return () => {
        if (listeners.delete(notify) && listeners.size === 0) this.#schedule(0)
      }
    }
    return { initial, get, subscribe }
  }

  /**
   * Awaits a write, and then waits until every query shows its effect or has failed. Returns the write's result.
   *
   *   await client.visible(addTodo('milk'))
   */
  async visible<T>(write: T): Promise<Awaited<T>> {
    const result = await write
    // The first results of a stream cover every commit that was acknowledged before its request.
    await new Promise<void>((resolve) => {
      this.#waiters.push(resolve)
      this.#schedule(0)
    })
    return result
  }

  /** Discards all rows and errors, and asks again. Call it after the user has signed in or out. */
  reset(): void {
    this.#stream?.abort()
    this.#stream = undefined
    for (const entry of this.#entries.values()) update(entry, { rows: [], status: 'loading' })
    this.#schedule(0)
  }

  #schedule(ms: number): void {
    this.#timer?.cancel()
    this.#timer = webTasks.after(ms, () => void this.#connect())
  }

  async #connect(): Promise<void> {
    for (const [key, { listeners, snapshot, digest }] of this.#entries)
      if (listeners.size === 0 && this.#entries.delete(key) && snapshot && snapshot.digest !== digest)
        this.#outdated.add(snapshot)
    const entries = [...this.#entries.values()].filter(({ state }) => !state.error)
    const [previous, stream] = [this.#stream, new AbortController()]
    this.#stream = stream
    this.#timer = undefined
    if (entries.length === 0) {
      for (const resolve of this.#waiters.splice(0)) resolve()
      return previous?.abort()
    }
    const refusal = await this.#read(entries, stream, previous).catch(() => undefined)
    if (this.#stream !== stream) return
    stream.abort()
    if (refusal === undefined) {
      for (const entry of entries)
        if (entry.state.status !== 'offline') update(entry, { ...entry.state, status: 'offline' }, entry.digest)
      if (this.#timer === undefined) this.#schedule(this.#backoff.next())
      return
    }
    const { status, message, query } = refusal
    // Over the limit, all later queries are refused too.
    for (const entry of entries.slice(query, query === undefined || status === 429 ? undefined : query + 1))
      update(entry, { rows: [], status: 'error', error: { status, message } })
    this.#schedule(0)
  }

  /** Follows one stream to its end. Returns a refusal that asking again would not change. */
  async #read(entries: Entry[], stream: AbortController, previous?: AbortController): Promise<Refusal | undefined> {
    const watched = <T>(work: Promise<T>): Promise<T> => {
      const timer = webTasks.after(3 * heartbeatMs, () => stream.abort())
      return work.finally(() => timer.cancel())
    }
    const [loading, waiters] = [new Set(entries), this.#waiters.length]
    const queries = entries.map(({ request, digest }) => ({ ...request, digest }))
    const body = encode({ client: (this.#id ??= String(randomFraction())), queries })
    // Until the response, the previous stream keeps the server's subscriptions alive.
    const response = await watched(this.#post({ body, signal: stream.signal })).finally(() => previous?.abort())
    if (!response.ok) return watched(refusalOf(response))
    const [reader, decoder] = [response.body!.getReader(), new TextDecoder()]
    for (let rest = ''; ; ) {
      const { done, value } = await watched(reader.read())
      if (done) return undefined
      const lines = decoder.decode(value, { stream: true }).split('\n')
      lines[0] = rest + lines[0]
      rest = lines.pop()!
      for (const line of lines) {
        if (this.#stream !== stream) return undefined
        if (!line.startsWith('data: ')) continue
        const event = decode<StreamEvent>(line.slice(6))
        // After an expired login, the next request may carry a renewed one.
        if ('error' in event) return event.error.query === undefined ? undefined : event.error
        const entry = entries[event.query]
        const { rows, status } = entry.state
        if (event.rows || status !== 'live')
          update(
            entry,
            { rows: event.rows ? applyEdits(rows, event.rows, (row) => row) : rows, status: 'live' },
            event.digest,
          )
        if (!loading.delete(entry) || loading.size > 0) continue
        this.#backoff.reset()
        for (const resolve of this.#waiters.splice(0, waiters)) resolve()
      }
    }
  }
}

/** The response may be a proxy's. */
async function refusalOf(response: Response): Promise<Refusal | undefined> {
  const { status, statusText } = response
  const error = ((await response.json().catch(() => undefined)) as { error?: Refusal } | undefined)?.error
  if (error?.query !== undefined) return error
  return status >= 500 || status === 408 || status === 429
    ? undefined
    : { status, message: error?.message ?? statusText }
}

function update(entry: Entry, state: LiveState<unknown>, digest?: string): void {
  entry.state = state
  entry.digest = digest
  // A listener's exception is reported as unhandled, and spares the stream and the other listeners.
  for (const notify of entry.listeners) void (async () => notify())()
}
