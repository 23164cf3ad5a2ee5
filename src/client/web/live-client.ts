/** The entry `latticedb/live/client`: a page's live queries, on one stream from a live handler. */
import { pageFetch, pageLocks } from '../../io/browser/page.ts'
import { webTasks } from '../../io/browser/web-io.ts'
import type { Timer } from '../../io/ports.ts'
import { type Demand, type LiveState, type Page, withKnownRows } from './page-messages.ts'
import { decode, type LiveSnapshot, type QueryTypes, queryKey, version, type WithArgs } from './protocol.ts'
import { type Post, StreamLink } from './stream-link.ts'
import { TabLink } from './tab-link.ts'

export type { LiveState } from './page-messages.ts'
export type { LiveSnapshot } from './protocol.ts'

const loading: LiveState<never> = { rows: [], status: 'loading' }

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
  /**
   * Tabs with the same URL and value share one stream, which any of them may request. Default: true, but false with `fetch`,
   * whose login may belong to one tab. Then pass the user's id.
   */
  readonly share?: boolean | string
}

export type QueryArguments<Types extends QueryTypes[string]> = WithArgs<
  Types['args'],
  [options?: { readonly initial?: LiveSnapshot<Types['row']> }]
>

interface Entry {
  id: number
  readonly query: string
  /** The server-rendered rows that its stores were given. */
  readonly snapshots: Set<LiveSnapshot>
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
  readonly #post: Post
  /** The name under which tabs find each other. */
  readonly #group: string | undefined
  /** Only queries with a listener. Rendering adds none, so on a server no user's rows reach another request. */
  readonly #entries = new Map<string, Entry>()
  /** The callers of `visible`, oldest first. */
  readonly #waiters: { readonly ticket: number; resolve(): void }[] = []
  /** The value of `#resets` when a snapshot was first given. -1 once its query has shown other rows. */
  readonly #snapshots = new WeakMap<LiveSnapshot, number>()
  #resets = 0
  #lastId = 0
  #ticket = 0
  #link: StreamLink | TabLink | undefined
  #timer: Timer | undefined

  constructor(url: string, { fetch: send = pageFetch, share = send === pageFetch }: LiveClientOptions) {
    this.#post = (init) => send(url, { ...init, method: 'POST', headers: { 'content-type': 'application/json' } })
    // A relative URL may name another handler in each tab.
    if (share !== false && /^(\/|\w+:)/.test(url)) this.#group = `lattice live ${version} ${url} ${share}`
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
    const snapshot = given?.query === query ? given : undefined
    if (snapshot && !this.#snapshots.has(snapshot)) this.#snapshots.set(snapshot, this.#resets)
    const isUsable = (): boolean => snapshot !== undefined && this.#snapshots.get(snapshot) === this.#resets
    const initial: LiveState<unknown> = isUsable() ? { rows: decode(snapshot!.data), status: 'loading' } : loading
    // A page that is rendered for another user asks afresh.
    const key = query + (given?.user ?? '')
    const get = (): LiveState<unknown> => this.#entries.get(key)?.state ?? (isUsable() ? initial : loading)
    const subscribe = (listener: (state: LiveState<unknown>) => void): (() => void) => {
      if (!this.#entries.has(key)) {
        const digest = isUsable() ? snapshot!.digest : undefined
        this.#entries.set(key, {
          id: ++this.#lastId,
          query,
          snapshots: new Set(),
          listeners: new Set(),
          state: get(),
          digest,
        })
        this.#schedule()
      }
      const { listeners, snapshots } = this.#entries.get(key)!
      const notify = (): void => listener(get())
      if (snapshot) snapshots.add(snapshot)
      listeners.add(notify)
      notify()
      return () => {
        if (listeners.delete(notify) && listeners.size === 0) this.#schedule()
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
      this.#waiters.push({ ticket: ++this.#ticket, resolve })
      this.#schedule()
    })
    return result
  }

  /** Discards all rows and errors, and asks again. Call it after the user has signed in or out. */
  reset(): void {
    this.#resets++
    for (const entry of this.#entries.values())
      Object.assign(entry, { id: ++this.#lastId, state: loading, digest: undefined })
    announce([...this.#entries.values()])
    this.#schedule()
  }

  /** One request covers all the changes of a render. */
  #schedule(): void {
    this.#timer ??= webTasks.after(0, () => this.#submit())
  }

  #submit(): void {
    this.#timer = undefined
    for (const [key, { listeners, snapshots, digest }] of this.#entries) {
      if (listeners.size > 0) continue
      this.#entries.delete(key)
      for (const snapshot of snapshots) if (snapshot.digest !== digest) this.#snapshots.set(snapshot, -1)
    }
    if (this.#entries.size > 0) return (this.#link ??= this.#connect()).serve(this.#show, this.#demand())
    this.#link?.close()
    this.#link = undefined
    this.#show({ updates: [], ticket: this.#ticket })
  }

  #connect(): StreamLink | TabLink {
    const locks = pageLocks()
    if (locks === undefined || this.#group === undefined) return new StreamLink(this.#post)
    return new TabLink(this.#group, locks, this.#post, this.#show, () => this.#demand())
  }

  #demand(): Demand {
    const wants = [...this.#entries.values()].map(({ id, query, state, digest }) => ({ id, query, state, digest }))
    return { wants, ticket: this.#ticket }
  }

  readonly #show: Page = ({ updates, ticket }) => {
    const changed = [...this.#entries.values()].filter((entry) => {
      const update = updates.find(({ id }) => id === entry.id)
      const { state } = entry
      if (update?.state) {
        entry.digest = update.digest
        const rows = withKnownRows(update.state.rows, state.rows)
        if (rows !== state.rows || update.state.status !== state.status || state.error)
          entry.state = { ...update.state, rows }
      } else if (update && !state.error && state.status !== 'offline') entry.state = { ...state, status: 'offline' }
      return entry.state !== state
    })
    announce(changed)
    while (this.#waiters[0]?.ticket <= ticket) this.#waiters.shift()!.resolve()
  }
}

/** A listener's exception is reported as unhandled, and spares the stream and the other listeners. */
function announce(entries: readonly Entry[]): void {
  for (const { listeners } of entries) for (const notify of listeners) void (async () => notify())()
}
