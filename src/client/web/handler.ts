/** The entry `latticedb/live`: an HTTP handler that serves the application's named live queries to its browsers. */
import { DbError } from '../../base/index.ts'
import { maxDelayMs } from '../../io/node/real-timers.ts'
import type { Client } from '../client.ts'
import { checkOptions } from '../options.ts'
import type { Definition, LiveHandlerOptions, LiveUser, TypesOf } from './definitions.ts'
import type { MutationTypes } from './device-protocol.ts'
import { LiveServer } from './live-server.ts'
import type { ArgsOf } from './mutations.ts'
import { type NodeRequest, type NodeResponse, serveNode } from './node-adapter.ts'
import type { LiveSnapshot, QueryTypes, WithArgs } from './protocol.ts'
import { ResultStream, streamHeaders } from './result-stream.ts'

export { type LiveHandlerOptions, type LiveUser, type SqlQuery, sql, withArgs } from './definitions.ts'
export { type MutationOptions, MutationRefused, type MutationTransaction, mutation } from './mutations.ts'
export type { NodeRequest, NodeResponse } from './node-adapter.ts'
export type { LiveSnapshot } from './protocol.ts'

const invalid = (message: string, hint: string): DbError => new DbError('invalid_parameter_value', message, { hint })

export interface LiveHandler<
  Types extends QueryTypes,
  User = LiveUser,
  Mutations extends MutationTypes = MutationTypes,
> {
  /**
   * Serves a request of `node:http` or Express.
   *
   *   app.post('/api/live', live)
   */
  (request: NodeRequest, response: NodeResponse): Promise<void>
  (request: Request): Promise<Response>
  /**
   * Ends a user's streams in this process at once. Their browsers reconnect, and are authenticated again.
   *
   *   live.disconnect(user.id)
   */
  disconnect(user: LiveUser['id']): void
  /**
   * Ends all streams and refuses new ones with 503, so that browsers move to another process. The database stays open.
   *
   *   await live.close()
   */
  close(): Promise<void>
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
  /** Carries the types to `createOfflineClient`. */
  readonly mutationTypes?: Mutations
}

/**
 * Returns a handler for POST requests.
 *
 *   export const POST = createLiveHandler(db, { authenticate, queries: { todos: () => orm.select().from(todo) } })
 */
export function createLiveHandler<User extends LiveUser, Queries extends Record<string, Definition<User>>, Mutations>(
  db: Client,
  options: LiveHandlerOptions<User, Queries, Mutations>,
): LiveHandler<TypesOf<Queries>, User, ArgsOf<Mutations>> {
  const { authenticate, queries, mutations = {}, onError = console.error } = options ?? {}
  const {
    recheckMs = 30_000,
    maxQueriesPerUser = 100,
    maxConcurrentMutations = 4,
    deviceExpiryDays = 90,
  } = options ?? {}
  const limits = { recheckMs, maxQueriesPerUser, maxConcurrentMutations, deviceExpiryDays }
  checkOptions(options, ['authenticate', 'queries', 'mutations', ...Object.keys(limits), 'onError'], 'live handler')
  if (typeof db?.live !== 'function' || typeof authenticate !== 'function' || !queries)
    throw invalid('createLiveHandler needs a client, "authenticate" and "queries"', 'Pass the result of await open(…).')
  for (const [name, value] of Object.entries(limits))
    if (!(value >= 1 && value <= maxDelayMs))
      throw invalid(`the option "${name}" is out of range`, `Pass a number from 1 to ${maxDelayMs}.`)
  for (const [name, definition] of Object.entries(mutations))
    if (typeof definition !== 'function')
      throw invalid(`the mutation "${name}" is not a function`, 'Pass (tx, user) => …, or the result of mutation().')
  const server = new LiveServer(db, { authenticate, queries, mutations, onError, ...limits })
  function handle(request: NodeRequest, response: NodeResponse): Promise<void>
  function handle(request: Request): Promise<Response>
  async function handle(request: Request | NodeRequest, out?: NodeResponse): Promise<unknown> {
    if (typeof out?.writeHead !== 'function') {
      const result = await server.respond(request as Request)
      return result instanceof ResultStream ? new Response(result.body(), { headers: streamHeaders }) : result
    }
    const incoming = request as NodeRequest
    return serveNode(incoming, out, (converted) => server.respond(converted, incoming)).catch((error: unknown) => {
      onError(error)
      out.destroy()
    })
  }
  return Object.assign(handle, {
    load: (user: User, name: string, ...[args]: unknown[]) => server.load(user, { name, args }),
    disconnect(user: LiveUser['id']): void {
      if (typeof user !== 'string' && typeof user !== 'number')
        throw invalid("disconnect needs a user's id", 'Pass the "id" that authenticate returned.')
      server.disconnect(String(user))
    },
    close: () => server.close(),
  })
}
