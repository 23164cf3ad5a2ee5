/** The streams of a live handler: it admits them, builds their queries, and keeps their authorization current. */
import { DbError } from '../../base/index.ts'
import type { Timer } from '../../io/index.ts'
import { maxDelayMs, realTimers, wallMs } from '../../io/node/real-timers.ts'
import { repeat } from '../../io/timers.ts'
import type { Client } from '../client.ts'
import { closed } from '../connection/pool.ts'
import { compiledForm } from '../live/orm-statement.ts'
import { digestOf, shortHash } from './browser-rows.ts'
import type { Definition, LiveHandlerOptions, LiveUser, QueryWithArgs, Statement } from './definitions.ts'
import { MutationRunner } from './mutation-runner.ts'
import { type NodeRequest, requestOf } from './node-adapter.ts'
import {
  encode,
  heartbeatMs,
  invalidArguments,
  type LiveSnapshot,
  type QueryRequest,
  queryKey,
  type Refusal,
} from './protocol.ts'
import { finiteResponse, ResultStream, type Source } from './result-stream.ts'
import { Refused, readStreamRequest } from './stream-request.ts'

const signedOut: Refusal = { status: 401, message: 'the login is missing or has expired' }
const otherUser: Refusal = { status: 401, message: 'another user is signed in' }
const unavailable: Refusal = { status: 503, message: 'the server cannot serve live queries now' }

const identityOf = ({ id, role, settings }: LiveUser): string => encode([id, role, settings])
const remainingMs = ({ expiresAt = Number.POSITIVE_INFINITY }: LiveUser): number => Number(expiresAt) - wallMs()
const refused = ({ status, message, query }: Refusal): Refused => new Refused(status, message, query)

function requireIdentity(user: LiveUser): void {
  if (user?.role === undefined || user.id === undefined)
    throw new DbError('invalid_parameter_value', 'a user needs an "id" and a "role"', {
      hint: 'Name a role to which row security applies.',
    })
}

function unread(request: Request, body: string): Request {
  const { url, method, headers, bodyUsed } = request
  return bodyUsed ? new Request(url, { method, headers, body }) : request
}

type Options<User extends LiveUser> = Required<LiveHandlerOptions<User, Record<string, Definition<User>>>>

export class LiveServer<User extends LiveUser> {
  readonly #db: Client
  readonly #options: Options<User>
  /** By user id, then by client id. */
  readonly #streams = new Map<string, Map<string, ResultStream>>()
  /** For each request that has no stream yet: the users who were disconnected since it arrived. */
  readonly #opening = new Set<Set<string>>()
  readonly #mutations: MutationRunner<User>
  #isClosed = false

  constructor(db: Client, options: Options<User>) {
    this.#db = db
    this.#options = options
    this.#mutations = new MutationRunner(db, options)
  }

  /** Returns a stream, or a whole response. */
  async respond(request: Request, incoming?: NodeRequest): Promise<ResultStream | Response> {
    const disconnected = new Set<string>()
    this.#opening.add(disconnected)
    try {
      return await this.#open(request, incoming, disconnected)
    } catch (error) {
      const { status, message, query } = this.#refusalOf(error)
      const init = { status, headers: status === 405 ? { allow: 'POST' } : undefined }
      return Response.json({ error: { status, message, query } }, init)
    } finally {
      this.#opening.delete(disconnected)
    }
  }

  async load(user: User, query: QueryRequest): Promise<LiveSnapshot<never>> {
    for await (const { rows } of (await this.#build(user, query)).open())
      return {
        user: String(user.id),
        query: queryKey(query.name, query.args),
        data: encode(rows),
        digest: digestOf(rows),
      }
    throw closed()
  }

  disconnect(user: string): void {
    for (const disconnected of this.#opening) disconnected.add(user)
    for (const stream of this.#streams.get(user)?.values() ?? []) void stream.end(signedOut)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(
      [...this.#streams.values()].flatMap((streams) => Array.from(streams.values(), (one) => one.end())),
    )
    await this.#mutations.settled()
  }

  async #open(
    request: Request,
    incoming: NodeRequest | undefined,
    disconnected: ReadonlySet<string>,
  ): Promise<ResultStream | Response> {
    if (this.#isClosed) throw refused(unavailable)
    const { client, queries, device, text } = await readStreamRequest(request)
    // On Node a stream keeps no web request, which would be a fifth of its memory.
    const current = incoming === undefined ? unread.bind(undefined, request, text) : () => requestOf(incoming, text)!
    const authenticate = async (): Promise<User | undefined> => {
      const user = await this.#options.authenticate(current(), incoming)
      return user && remainingMs(user) > 0 ? user : undefined
    }
    const user = await authenticate()
    if (user === undefined) throw refused(signedOut)
    const id = String(user.id)
    const isWanted = (): boolean => !this.#isClosed && !disconnected.has(id)
    if (device === undefined) this.#requireQuota(id, client, queries.length)
    else if (device.user !== id) throw refused(otherUser)
    else requireIdentity(user)
    const mayRun = (): boolean => isWanted() && !request.signal.aborted && remainingMs(user) > 0
    const acknowledgement = device && (await this.#mutations.run(user, device, text.length, mayRun))
    const built = await this.#buildAll(user, queries.slice(0, this.#freeQueries(id, client)))
    if (!isWanted()) throw refused(unavailable)
    // The user's other requests may have been admitted meanwhile. A device needs its acknowledgement in any case.
    if (device === undefined) this.#requireQuota(id, client, queries.length)
    const admitted = Math.min(built.length, this.#freeQueries(id, client))
    if (acknowledgement !== undefined && admitted === 0) {
      const errors = queries.map((_, query) => ({ error: this.#refusalOf(this.#overQuota(), query) }))
      return finiteResponse([{ device: acknowledgement }, ...errors])
    }
    const stream = new ResultStream(
      queries,
      (error, i) => this.#refusalOf(error, i, queries[i].args !== undefined),
      acknowledgement && { acknowledgement, seed: device.seed, admitted },
    )
    stream.follow(queries.map((_, i) => (i < admitted ? built[i] : { status: 'rejected', reason: this.#overQuota() })))
    const streams = this.#streams.get(id) ?? new Map<string, ResultStream>()
    // The new stream has joined the subscriptions that the two have in common, so these are not loaded again.
    void streams.get(client)?.end()
    this.#streams.set(id, streams.set(client, stream))
    void stream.ended.then(() => {
      if (streams.get(client) !== stream) return
      streams.delete(client)
      if (streams.size === 0) this.#streams.delete(id)
    })
    request.signal.addEventListener('abort', () => void stream.end())
    if (request.signal.aborted) void stream.end()
    this.#supervise(stream, queries.slice(0, admitted), user, authenticate)
    return stream
  }

  #freeQueries(user: string, client: string): number {
    let free = this.#options.maxQueriesPerUser
    for (const [other, { size }] of this.#streams.get(user) ?? []) if (other !== client) free -= size
    return free
  }

  #overQuota(query?: number): Refused {
    return new Refused(429, `a user may have ${this.#options.maxQueriesPerUser} live queries`, query)
  }

  #requireQuota(user: string, client: string, wanted: number): void {
    const free = this.#freeQueries(user, client)
    if (wanted > free) throw this.#overQuota(free)
  }

  #buildAll(user: User, queries: readonly QueryRequest[]): Promise<PromiseSettledResult<Source>[]> {
    return Promise.allSettled(queries.map((query) => this.#build(user, query)))
  }

  async #build(user: User, { name, args }: QueryRequest): Promise<Source> {
    const { queries } = this.#options
    if (!Object.hasOwn(queries, name)) throw new Refused(400, 'unknown query')
    requireIdentity(user)
    const definition = queries[name]
    const refuseArgs = (cause?: unknown): never => {
      throw new Refused(400, invalidArguments, undefined, cause)
    }
    const parse =
      'takesArgs' in definition ? (definition as unknown as QueryWithArgs<unknown, User, Statement>) : undefined
    if (parse === undefined && args !== undefined) refuseArgs()
    const build = await parse?.(user, args).catch(refuseArgs)
    const query = build === undefined ? (definition(user, undefined as never) as Statement) : build()
    const { text, values } = 'text' in query ? query : compiledForm(query)
    return {
      digest: shortHash(encode([text, values])),
      open: (onStale) => {
        const options = { role: user.role, settings: user.settings, onStale }
        return 'text' in query ? this.#db.live(text, values, options) : this.#db.live(query, options)
      },
    }
  }

  /** Ends the stream with its login, and builds its queries again for the user that each recheck finds. */
  #supervise(
    stream: ResultStream,
    queries: readonly QueryRequest[],
    first: User,
    authenticate: () => Promise<User | undefined>,
  ): void {
    const identity = identityOf(first)
    const expiryOf = (user: User): Timer =>
      realTimers.after(Math.max(1, Math.min(remainingMs(user), maxDelayMs)), () => void stream.end(signedOut))
    let expiry = expiryOf(first)
    let isChecking = false
    const recheck = async (): Promise<void> => {
      // A check that hangs must not extend the login.
      if (isChecking) return stream.end()
      isChecking = true
      const user = await authenticate()
      if (user === undefined || identityOf(user) !== identity || !stream.isOpen) return stream.end(signedOut)
      expiry.cancel()
      expiry = expiryOf(user)
      stream.follow(await this.#buildAll(user, queries))
      isChecking = false
    }
    const timers = [
      repeat(realTimers, heartbeatMs, () => stream.heartbeat()),
      repeat(realTimers, this.#options.recheckMs, () =>
        recheck().catch((error: unknown) => stream.end(this.#refusalOf(error))),
      ),
    ]
    void stream.ended.then(() => {
      for (const timer of [...timers, expiry]) timer.cancel()
    })
  }

  /** A database's message may quote SQL, names or values, so only the application gets it. */
  #refusalOf(error: unknown, query?: number, hasArgs = false): Refusal {
    if (error instanceof Refused) return { status: error.status, message: error.message, query: error.query ?? query }
    this.#options.onError(error)
    const sqlstate = (error as Partial<DbError> | undefined)?.sqlstate ?? ''
    if (query === undefined || sqlstate === '08003') return unavailable
    if (/^5[38]/.test(sqlstate)) return { ...unavailable, query }
    if (sqlstate === '42501') return { status: 403, message: 'permission denied', query }
    if (hasArgs && sqlstate.startsWith('22')) return { status: 400, message: invalidArguments, query }
    return { status: 500, message: 'the query failed', query }
  }
}
