/** The entry `latticedb/offline`: live queries whose results stay on the device, and a durable queue of mutations. */
import { pageFetch } from '../../io/browser/page.ts'
import { deviceType, type MutationTypes } from '../web/device-protocol.ts'
import type { QueryArguments } from '../web/live-client.ts'
import { decode, encode, type QueryTypes, queryKey, type WithArgs } from '../web/protocol.ts'
import { maxBatchBytes } from './device-request.ts'
import { type DeviceState, emptyState, nowMs, prune, type RowWrites, randomId, undecided } from './device-state.ts'
import { IndexedDbStorage } from './indexed-db-storage.ts'
import { Leadership } from './leadership.ts'
import { checkOfflineOptions, type DeviceStatus, type OfflineOptions, type RefusedMutation } from './options.ts'
import { type Edits, guarded, type OfflineState, QueryView, type Replayed, type RowPatch } from './query-view.ts'
import { closedError, Replica } from './replica.ts'
import { OfflineError } from './storage.ts'
import { type Post, sendReport, Uplink } from './uplink.ts'

export type { LiveSnapshot } from '../web/protocol.ts'
export type { DeviceStatus, OfflineOptions, Optimistic, RefusedMutation } from './options.ts'
export type { OfflineState } from './query-view.ts'
export { type DeviceStorage, OfflineError, type OpenStorage, type SharedTabs } from './storage.ts'

/** Limit: the queued and the refused mutations. They are one stored value, which each edit writes. */
const maxQueueBytes = 8 * 1024 * 1024

/** It is also a Svelte store. */
export interface Store<State> {
  /** The state for server rendering. */
  readonly initial: State
  get(): State
  /** Calls the listener now and after each change. Returns the function that unsubscribes. */
  subscribe(listener: (state: State) => void): () => void
}

type Handler = { readonly types?: QueryTypes; readonly mutationTypes?: MutationTypes }

const noRows: readonly never[] = []
const loading: OfflineState<never> = { rows: noRows, status: 'loading' }
const signedOut: OfflineState<never> = { rows: noRows, status: 'error', error: { status: 401, message: 'signed out' } }
const connecting = { connection: 'connecting', pending: 0, refusals: [] } as const
const evicted = new OfflineError(
  'storage_evicted',
  "the browser erased the device's storage. Unsent changes may be lost",
)

/**
 * Opens the user's storage, and starts to sync it with the handler at the URL. Without a `window` or a `storage`, as during
 * server rendering, it opens nothing and shows only initial rows.
 *
 *   const client = createOfflineClient<typeof live>('/api/live', { user: user.id, optimistic })
 */
export function createOfflineClient<Live extends Handler = Handler>(
  url: string,
  options: OfflineOptions<NonNullable<Live['types']>, NonNullable<Live['mutationTypes']>>,
): OfflineClient<NonNullable<Live['types']>, NonNullable<Live['mutationTypes']>> {
  return new OfflineClient(url, options)
}

export class OfflineClient<Types extends QueryTypes = QueryTypes, Mutations extends MutationTypes = MutationTypes> {
  /** The connection, the queue's length and the refused mutations, over all tabs. */
  readonly device: Store<DeviceStatus<Mutations>>
  readonly #user: string
  readonly #post: Post
  readonly #edits: Edits
  /** Begins the keys of this version's rows. */
  readonly #prefix: string
  readonly #keepQueries: number
  readonly #maxQueued: number
  readonly #replica: Replica | undefined
  readonly #leadership: Leadership | undefined
  /** The queries with a listener, by the key of their rows. */
  readonly #views = new Map<string, QueryView>()
  /** The queries whose use has yet to be stored, and whether others may be evicted for them. */
  readonly #used = new Map<string, boolean>()
  /** They show before they are stored. */
  readonly #unstored = new Set<Replayed>()
  readonly #listeners = new Set<() => void>()
  /** The callers of `settled`. */
  readonly #waiters = new Set<() => void>()
  /** The terms that were stored when this tab opened. Their tab may have crashed, so their status is not believed. */
  #earlierTerms: ReadonlySet<string | undefined> | undefined
  #status: DeviceStatus<Mutations> = connecting
  #isRegistering = false
  #isClosed = false

  constructor(url: string, options: OfflineOptions<Types, Mutations>) {
    checkOfflineOptions(options)
    const { fetch: send = pageFetch, version = '', keepQueries = 20, maxQueued = 1000 } = options
    const user = (this.#user = String(options.user))
    this.#post = (body, signal) => send(url, { method: 'POST', headers: { 'content-type': deviceType }, body, signal })
    this.#edits = (options.optimistic ?? {}) as Edits
    this.#prefix = `rows ${JSON.stringify(String(version))} `
    this.#keepQueries = keepQueries
    this.#maxQueued = maxQueued
    this.device = storeOf<DeviceStatus<Mutations>>(connecting, () => this.#status, this.#listeners)
    const name = `lattice offline ${JSON.stringify([url, user])}`
    const storage = options.storage?.(name) ?? ('window' in globalThis ? new IndexedDbStorage(name) : undefined)
    if (storage === undefined) return
    const replica = (this.#replica = new Replica(storage, {
      wanted: (state) => [
        ...new Set([...this.#views.keys(), ...(this.#leadership?.uplink && state ? Object.keys(state.queries) : [])]),
      ],
      changed: () => this.#changed(),
    }))
    this.#leadership = new Leadership(replica, storage.tabs, (term) => new Uplink(replica, this.#post, user, term))
    replica.refresh().catch(() => {})
  }

  /**
   * Returns the store of a named query. Its rows come from the device first, and include the edits of queued mutations.
   *
   *   const stop = client.query('todos', { list: 7 }).subscribe(({ rows, syncedAt }) => render(rows, syncedAt))
   */
  query<Name extends keyof Types & string>(
    name: Name,
    ...[args, options]: QueryArguments<Types[Name]>
  ): Store<OfflineState<Types[Name]['row']>> {
    const [query, snapshot] = [queryKey(name, args), options?.initial]
    const key = this.#prefix + query
    const isUsable = snapshot?.query === query && snapshot.user === this.#user
    const initial: OfflineState<unknown> = isUsable ? { rows: decode(snapshot.data), status: 'loading' } : loading
    const ownView = new QueryView(query, initial, this.#edits)
    const get = (): OfflineState<unknown> => {
      // React renders before it subscribes, and should show the rows that the tab has at hand.
      if (this.#replica !== undefined && !this.#views.has(key)) this.#show(key, ownView)
      return (this.#views.get(key) ?? ownView).state
    }
    const subscribe = (listener: (state: OfflineState<unknown>) => void): (() => void) => {
      if (this.#replica === undefined) return storeOf(initial, get, new Set()).subscribe(listener)
      const view = this.#views.get(key) ?? this.#follow(key, ownView)
      const stop = storeOf(initial, get, view.listeners).subscribe(listener)
      return () => {
        stop()
        if (view.listeners.size === 0 && this.#views.get(key) === view) this.#views.delete(key)
      }
    }
    return { initial, get, subscribe }
  }

  /**
   * Queues a mutation, whose edits show at once. Returns its id when it is stored. If it cannot be stored, the edits are undone
   * and it rejects with an `OfflineError`. The server's refusal arrives in `device`.
   *
   *   await client.mutate('setDone', { id, done: true })
   */
  mutate<Name extends keyof Mutations & string>(name: Name, ...args: WithArgs<Mutations[Name]>): Promise<string> {
    return this.enqueue(name, args[0])
  }

  /** @internal As `mutate`, for a collection. */
  async enqueue(name: string, args: unknown, patch?: RowPatch): Promise<string> {
    const replica = this.#opened()
    if (typeof name !== 'string') throw new OfflineError('invalid_option', "a mutation's name must be a string")
    const sent = { id: randomId(), name, args: encode(args === undefined ? [] : [args]) }
    const bytes = new TextEncoder().encode(encode(sent)).length + 1
    if (bytes > maxBatchBytes)
      throw new OfflineError('mutation_too_large', `the mutation "${name}" exceeds ${maxBatchBytes} bytes. Split it`)
    const mutation = { ...sent, patch: patch && encode(patch) }
    const append = (state: DeviceState): void => {
      const held = [...undecided(state), ...state.refusals]
      const size = held.reduce((sum, { args }) => sum + args.length, bytes)
      if (held.length >= this.#maxQueued || size > maxQueueBytes)
        throw new OfflineError(
          'queue_full',
          `the queue is full, with ${held.length} unsent or refused mutations. Connect, or dismiss the refused ones`,
        )
      state.queue.push({ ...mutation, number: state.next++, queuedAt: nowMs(), bytes })
    }
    this.#unstored.add(mutation)
    const stored = replica.update(append, () => this.#unstored.delete(mutation))
    this.#publish()
    try {
      await stored
    } finally {
      if (this.#unstored.delete(mutation)) this.#publish()
    }
    void this.#leadership!.ensure()
    return sent.id
  }

  /**
   * Waits until the server has applied or refused the mutations queued so far, and the queries show that. Returns the refusals.
   *
   *   const refusals = await client.settled()
   */
  async settled(): Promise<DeviceStatus<Mutations>['refusals']> {
    const replica = this.#opened()
    await replica.update(() => {})
    const { device, next } = replica.state ?? emptyState('')
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const check = (): void => {
      const { state } = replica
      if (this.#isClosed || state === undefined) return reject(closedError())
      const isShown = Object.values(state.queries).every(({ through, error }) => error || through >= next - 1)
      if (state.device !== device || (state.decided >= next - 1 && isShown)) resolve()
    }
    this.#waiters.add(check)
    check()
    await promise.finally(() => this.#waiters.delete(check))
    return this.#status.refusals
  }

  /** Removes a refusal in all tabs. Without an id, it removes all refusals and the notice of an eviction. */
  async dismiss(id?: string): Promise<void> {
    await this.#opened().update((state) => {
      state.refusals = state.refusals.filter((refusal) => id !== undefined && refusal.id !== id)
      if (id === undefined) state.wasEvicted = false
    })
  }

  /** Sends a request now, instead of after the retry delay. Call it after the user has signed in again. */
  reconnect(): void {
    this.#leadership?.claim()
  }

  /**
   * Erases the user's rows and queue, and closes the client in all tabs. Call it before the login ends. While mutations are
   * unsent it rejects with 'unsent_mutations' instead, unless `discard` is set.
   *
   *   await client.signOut({ discard: confirm('Discard your unsent changes?') })
   */
  async signOut({ discard = false }: { readonly discard?: boolean } = {}): Promise<void> {
    if (this.#replica?.isErased) return
    let last!: DeviceState
    await this.#opened().update((state, writes) => {
      const { length } = undecided(state)
      if (length > 0 && !discard)
        throw new OfflineError('unsent_mutations', `${length} of the user's changes have not reached the server`)
      last = { ...state, queue: [] }
      for (const key in state.queries) writes.set(key, undefined)
      Object.assign(state, emptyState(''))
    })
    await Promise.all([this.close(), sendReport(this.#post, last, this.#user)])
  }

  /** Stops syncing in this tab. The rows and the queue stay stored. */
  async close(): Promise<void> {
    const wasOpen = !this.#isClosed
    this.#isClosed = true
    this.#leadership?.close()
    if (wasOpen) this.#publish()
    await this.#replica?.close()
  }

  #opened(): Replica {
    if (this.#isClosed) throw closedError()
    if (this.#replica !== undefined) return this.#replica
    throw new OfflineError(
      'storage_failed',
      "there is no IndexedDB here. Pass fileStorage from 'latticedb/offline/node'",
    )
  }

  #follow(key: string, view: QueryView): QueryView {
    this.#views.set(key, view)
    this.#used.set(key, true)
    this.#show(key, view)
    this.#replica!.refresh().catch(() => {})
    return view
  }

  #changed(): void {
    const { state, isErased, error } = this.#replica!
    if (state !== undefined)
      this.#earlierTerms ??= new Set([
        state.link.term,
        undefined,
        ...Object.values(state.queries).map(({ liveIn }) => liveIn),
      ])
    this.#publish()
    if (isErased) void this.close()
    if (this.#isClosed) return
    // Another tab may have evicted a query that this one shows. Evicting one of that tab's in turn would never end.
    for (const key of this.#views.keys())
      if (state && !state.queries[key] && !this.#used.has(key)) this.#used.set(key, false)
    if (state !== undefined && this.#used.size > 0 && !this.#isRegistering && error === undefined) void this.#register()
    this.#leadership!.advance()
  }

  async #register(): Promise<void> {
    this.#isRegistering = true
    const register = (state: DeviceState, writes: RowWrites): void => {
      const mayEvict = [...this.#used.values()].includes(true)
      for (const key of this.#used.keys()) {
        const query = key.slice(this.#prefix.length)
        ;(state.queries[key] ??= { query, id: randomId(), usedAt: 0, through: state.decided }).usedAt = nowMs()
      }
      this.#used.clear()
      this.#isRegistering = false
      const byUse = Object.entries(state.queries).sort(([, a], [, b]) => b.usedAt - a.usedAt)
      for (const [rank, [key]] of mayEvict ? byUse.entries() : []) {
        if (this.#views.has(key) || (rank < this.#keepQueries && key.startsWith(this.#prefix))) continue
        delete state.queries[key]
        writes.set(key, undefined)
      }
      prune(state, writes)
    }
    await this.#replica!.update(register).catch(() => (this.#isRegistering = false))
  }

  /** All states are computed before any listener runs, so a render sees one moment. */
  #publish(): void {
    const changed = [...this.#views].filter(([key, view]) => this.#show(key, view)).map(([, view]) => view.listeners)
    if (this.#showStatus()) changed.push(this.#listeners)
    for (const listeners of [...changed, this.#waiters]) for (const notify of [...listeners]) guarded(notify)
  }

  #connection(): DeviceStatus['connection'] {
    const link = this.#replica?.state?.link
    if (this.#isClosed || this.#replica?.isErased) return 'closed'
    return link === undefined || this.#earlierTerms?.has(link.term) !== false ? 'connecting' : link.connection
  }

  #show(key: string, view: QueryView): boolean {
    const { state, loaded, isErased, error: failure } = this.#replica!
    if (isErased) return view.show(signedOut, [])
    const stored = state?.queries[key]
    const rows = loaded.get(key)?.rows
    if (rows !== undefined || stored?.error) view.initialRows = noRows
    const error =
      stored?.error ?? (rows === undefined && failure ? { status: 507, message: failure.message } : undefined)
    if (rows === undefined && error) return view.show({ rows: noRows, status: 'error', error }, [])
    const connection = this.#connection()
    const isLive = this.#earlierTerms?.has(stored?.liveIn) === false && !this.#isClosed && !failure
    const isLoading = stored?.stamp !== undefined || connection === 'connecting' || connection === 'online'
    const status = rows === undefined ? (isLoading ? 'loading' : 'offline') : isLive ? 'live' : 'offline'
    const through = stored?.through ?? state?.decided ?? 0
    const queued = state?.queue.filter(({ number }) => number > through) ?? []
    const syncedAt = status === 'offline' ? stored?.syncedAt : undefined
    return view.show({ rows: rows ?? view.initialRows, status, syncedAt, error }, [...queued, ...this.#unstored])
  }

  #showStatus(): boolean {
    const [before, connection, state] = [this.#status, this.#connection(), this.#replica?.state]
    const pending = (state ? undecided(state).length : 0) + this.#unstored.size
    const stored = state?.refusals ?? []
    const refusals =
      stored.length === before.refusals.length && stored.every(({ id }, i) => id === before.refusals[i].id)
        ? before.refusals
        : stored.map(
            ({ reason, args, ...rest }) =>
              ({ ...reason, ...rest, args: decode<unknown[]>(args)[0] }) as RefusedMutation<Mutations>,
          )
    const refused = connection !== 'connecting' && state?.link.error
    const error =
      this.#replica?.error ??
      (state?.wasEvicted ? evicted : refused ? new OfflineError('request_refused', refused) : undefined)
    const isSame = connection === before.connection && pending === before.pending && refusals === before.refusals
    if (isSame && error?.message === before.error?.message) return false
    this.#status = { connection, pending, refusals, error }
    return true
  }
}

function storeOf<State>(initial: State, get: () => State, listeners: Set<() => void>): Store<State> {
  const subscribe = (listener: (state: State) => void): (() => void) => {
    const notify = (): void => listener(get())
    listeners.add(notify)
    notify()
    return () => void listeners.delete(notify)
  }
  return { initial, get, subscribe }
}
