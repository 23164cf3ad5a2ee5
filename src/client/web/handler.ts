/** The entry `latticedb/live`: an HTTP handler that serves the application's named live queries to its browsers. */
import { DbError } from '../../base/index.ts'
import type { Timer } from '../../io/index.ts'
import { maxDelayMs, realTimers, wallMs } from '../../io/node/real-timers.ts'
import { repeat } from '../../io/timers.ts'
import type { Client, LiveQuery } from '../client.ts'
import { closed } from '../connection/pool.ts'
import { checkOptions } from '../options.ts'
import type { Definition, LiveUser, QueryWithArgs, Statement, TypesOf } from './definitions.ts'
import {
  encode,
  heartbeatMs,
  type LiveSnapshot,
  type QueryRequest,
  type QueryTypes,
  queryKey,
  type Refusal,
  type WithArgs,
} from './protocol.ts'
import { digestOf, ResultStream, type Source } from './result-stream.ts'
import { Refused, readStreamRequest } from './stream-request.ts'

export { type LiveUser, type SqlQuery, sql, withArgs } from './definitions.ts'
export type { LiveSnapshot } from './protocol.ts'

export interface LiveHandlerOptions<User extends LiveUser, Queries> {
  /** Returns the request's user, or nothing for 401. It is called again with the same request while the stream lasts. */
  readonly authenticate: (request: Request) => User | null | undefined | Promise<User | null | undefined>
  readonly queries: Queries & Record<string, Definition<User>>
  /** The time between those calls. Default 30,000. */
  readonly recheckMs?: number
  /** Over all of a user's streams at this handler. Default 100. */
  readonly maxQueriesPerUser?: number
  /** Receives the errors whose text browsers do not get. Default: `console.error`. */
  readonly onError?: (error: unknown) => void
}

export interface LiveHandler<Types extends QueryTypes, User = LiveUser> {
  (request: Request): Promise<Response>
  /**
   * Runs a query once, for a page that the server renders. Pass the result to the browser as `initial`.
   *
   *   const initial = await live.load(user, 'todos', { list: 7 })
   */
  load<Name extends keyof Types & string>(
    user: User,
    name: Name,
    ...args: WithArgs<Types[Name]['args']>
  ): Promise<LiveSnapshot<Types[Name]['row']>>
  /** Carries the types to `createLiveClient`. */
  readonly types?: Types
}

/**
 * Returns a handler for POST requests.
 *
 *   export const POST = createLiveHandler(db, { authenticate, queries: { todos: () => orm.select().from(todo) } })
 */
export function createLiveHandler<User extends LiveUser, Queries extends Record<string, Definition<User>>>(
  db: Client,
  options: LiveHandlerOptions<User, Queries>,
): LiveHandler<TypesOf<Queries>, User> {
  const server = new LiveServer(db, options)
  const load = (user: User, name: string, ...[args]: unknown[]): Promise<LiveSnapshot<never>> =>
    server.load(user, { name, args })
  return Object.assign((request: Request) => server.respond(request), { load })
}

/** no-transform and x-accel-buffering keep compressors and proxies from holding events back. */
const streamHeaders = {
  'content-type': 'text/event-stream',
  'cache-control': 'no-store, no-transform',
  'x-accel-buffering': 'no',
}
const signedOut: Refusal = { status: 401, message: 'the login is missing or has expired' }
const unavailable: Refusal = { status: 503, message: 'the server cannot serve live queries now' }

const identityOf = ({ id, role, settings }: LiveUser): string => encode([id, role, settings])
const remainingMs = ({ expiresAt = Number.POSITIVE_INFINITY }: LiveUser): number => Number(expiresAt) - wallMs()
const invalid = (message: string, hint: string): DbError => new DbError('invalid_parameter_value', message, { hint })

type Options<User extends LiveUser> = LiveHandlerOptions<User, Record<string, Definition<User>>>

class LiveServer<User extends LiveUser> {
  readonly #db: Client
  readonly #options: Required<Options<User>>
  /** By user id, then by client id. */
  readonly #streams = new Map<string, Map<string, ResultStream>>()

  constructor(db: Client, options: Options<User>) {
    checkOptions(options, ['authenticate', 'queries', 'recheckMs', 'maxQueriesPerUser', 'onError'], 'live handler')
    const { authenticate, queries, recheckMs = 30_000, maxQueriesPerUser = 100, onError = console.error } = options
    if (typeof db?.live !== 'function' || typeof authenticate !== 'function' || !queries)
      throw invalid(
        'createLiveHandler needs a client, "authenticate" and "queries"',
        'Pass the result of await open(…).',
      )
    for (const [name, value] of Object.entries({ recheckMs, maxQueriesPerUser }))
      if (!(value >= 1 && value <= maxDelayMs))
        throw invalid(`the option "${name}" is out of range`, `Pass a number from 1 to ${maxDelayMs}.`)
    this.#db = db
    this.#options = { authenticate, queries, recheckMs, maxQueriesPerUser, onError }
  }

  async respond(request: Request): Promise<Response> {
    try {
      const stream = await this.#open(request)
      const refusal = await stream.started
      return refusal === undefined ? new Response(stream.body, { headers: streamHeaders }) : refuse(refusal)
    } catch (error) {
      return refuse(this.#refusalOf(error))
    }
  }

  async load(user: User, query: QueryRequest): Promise<LiveSnapshot<never>> {
    for await (const { rows } of await this.#live(user, query))
      return {
        user: String(user.id),
        query: queryKey(query.name, query.args),
        data: encode(rows),
        digest: digestOf(rows),
      }
    throw closed()
  }

  async #open(request: Request): Promise<ResultStream> {
    const { client, queries } = await readStreamRequest(request)
    const user = await this.#options.authenticate(request)
    if (!user || !(remainingMs(user) > 0)) throw new Refused(signedOut.status, signedOut.message)
    const id = String(user.id)
    this.#requireQuota(id, client, queries.length)
    const sources: Source[] = []
    for (const [index, query] of queries.entries()) {
      const live = await this.#live(user, query).catch((error: unknown) => {
        const { status, message } = error instanceof Refused ? error : this.#refusalOf(error, index)
        throw new Refused(status, message, index)
      })
      sources.push({ live, digest: query.digest })
    }
    // The user's other requests may have been admitted meanwhile.
    this.#requireQuota(id, client, queries.length)
    const stream = new ResultStream(sources, (error, i) => this.#refusalOf(error, i, queries[i].args !== undefined))
    const streams = this.#streams.get(id) ?? new Map<string, ResultStream>()
    // The new stream has joined the subscriptions that the two have in common, so these are not loaded again.
    streams.get(client)?.end()
    this.#streams.set(id, streams.set(client, stream))
    void stream.ended.then(() => {
      if (streams.get(client) !== stream) return
      streams.delete(client)
      if (streams.size === 0) this.#streams.delete(id)
    })
    this.#supervise(stream, request, user)
    return stream
  }

  #requireQuota(user: string, client: string, wanted: number): void {
    const { maxQueriesPerUser } = this.#options
    let free = maxQueriesPerUser
    for (const [other, { size }] of this.#streams.get(user) ?? []) if (other !== client) free -= size
    if (wanted > free) throw new Refused(429, `a user may have ${maxQueriesPerUser} live queries`, free)
  }

  /** Returns a query that has not subscribed yet. */
  async #live(user: User, { name, args }: QueryRequest): Promise<LiveQuery<object>> {
    const { queries } = this.#options
    if (!Object.hasOwn(queries, name)) throw new Refused(400, 'unknown query')
    if (user?.role === undefined || user.id === undefined)
      throw invalid('a user needs an "id" and a "role"', 'Name a role to which row security applies.')
    const definition = queries[name]
    const refuseArgs = (cause?: unknown): never => {
      throw new Refused(400, 'invalid arguments', undefined, cause)
    }
    const parse =
      'takesArgs' in definition ? (definition as unknown as QueryWithArgs<unknown, User, Statement>) : undefined
    if (parse === undefined && args !== undefined) refuseArgs()
    const build = await parse?.(user, args).catch(refuseArgs)
    const query = build === undefined ? (definition(user, undefined as never) as Statement) : build()
    const identity = { role: user.role, settings: user.settings }
    return 'text' in query ? this.#db.live(query.text, query.values, identity) : this.#db.live(query, identity)
  }

  /** Ends the stream with its request or its login. */
  #supervise(stream: ResultStream, request: Request, user: User): void {
    const { authenticate, recheckMs } = this.#options
    const identity = identityOf(user)
    let isChecking = false
    const recheck = async (): Promise<void> => {
      // A check that hangs must not extend the login.
      if (isChecking) return stream.end()
      isChecking = true
      const now = await authenticate(request)
      isChecking = false
      if (!now || !(remainingMs(now) > 0) || identityOf(now) !== identity) stream.end(signedOut)
    }
    const timers: Timer[] = [
      repeat(realTimers, heartbeatMs, () => stream.heartbeat()),
      repeat(realTimers, recheckMs, () => recheck().catch((error: unknown) => stream.end(this.#refusalOf(error)))),
      realTimers.after(Math.max(1, Math.min(remainingMs(user), maxDelayMs)), () => stream.end(signedOut)),
    ]
    request.signal.addEventListener('abort', () => stream.end())
    if (request.signal.aborted) stream.end()
    void stream.ended.then(() => {
      for (const timer of timers) timer.cancel()
    })
  }

  /** A database's message may quote SQL, names or values, so only the application gets it. */
  #refusalOf(error: unknown, query?: number, hasArgs = false): Refusal {
    if (error instanceof Refused) return error
    this.#options.onError(error)
    const sqlstate = (error as Partial<DbError> | undefined)?.sqlstate ?? ''
    if (query === undefined || /^(08003|53|58)/.test(sqlstate)) return unavailable
    if (sqlstate === '42501') return { status: 403, message: 'permission denied', query }
    if (hasArgs && sqlstate.startsWith('22')) return { status: 400, message: 'invalid arguments', query }
    return { status: 500, message: 'the query failed', query }
  }
}

function refuse({ status, message, query }: Refusal): Response {
  return Response.json(
    { error: { status, message, query } },
    { status, headers: status === 405 ? { allow: 'POST' } : {} },
  )
}
