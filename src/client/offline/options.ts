/** The options and the status of an offline client. */
import type { MutationTypes, RefusalReason } from '../web/device-protocol.ts'
import type { QueryTypes } from '../web/protocol.ts'
import type { Connection } from './device-state.ts'
import { OfflineError, type OpenStorage } from './storage.ts'

/** By mutation, then by query: returns the rows as the mutation will leave them. It may run many times, and modifies nothing. */
export type Optimistic<Types extends QueryTypes, Mutations extends MutationTypes> = {
  readonly [Mutation in keyof Mutations]?: {
    readonly [Query in keyof Types]?: (
      rows: readonly Types[Query]['row'][],
      args: Mutations[Mutation],
      queryArgs: Types[Query]['args'],
    ) => readonly Types[Query]['row'][]
  }
}

export interface OfflineOptions<
  Types extends QueryTypes = QueryTypes,
  Mutations extends MutationTypes = MutationTypes,
> {
  /** The `id` that the handler's `authenticate` returns. Each user has a separate storage, which no other login can sync. */
  readonly user: string | number
  readonly optimistic?: Optimistic<Types, Mutations>
  /** Change it when a deployment changes the shape of rows. Stored rows of other versions are removed, and the queue stays. */
  readonly version?: string | number
  /** Default: IndexedDB. */
  readonly storage?: OpenStorage
  /** Replaces `fetch`, for example to add a token to each request. */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>
  /** The most recently used queries stay stored and current without a listener. Default 20. */
  readonly keepQueries?: number
  /** Counts queued mutations, and refused ones that have not been dismissed. Default 1,000. */
  readonly maxQueued?: number
}

export type RefusedMutation<Mutations extends MutationTypes = MutationTypes> = {
  [Name in keyof Mutations & string]: RefusalReason & {
    /** As `mutate` returned it. */
    readonly id: string
    readonly name: Name
    readonly args: Mutations[Name]
  }
}[keyof Mutations & string]

export interface DeviceStatus<Mutations extends MutationTypes = MutationTypes> {
  /** 'unauthenticated' while the login has expired or is another user's. 'closed' after `close` or a sign-out in any tab. */
  readonly connection: Connection | 'closed'
  /** The mutations that the server has not yet applied or refused. */
  readonly pending: number
  /** They stay until they are dismissed. */
  readonly refusals: readonly RefusedMutation<Mutations>[]
  /** A full, evicted or broken storage, or the reason why the server refuses the device's requests. */
  readonly error?: OfflineError
}

const names = ['user', 'optimistic', 'version', 'storage', 'fetch', 'keepQueries', 'maxQueued']

export function checkOfflineOptions(options: Omit<OfflineOptions, 'optimistic'>): void {
  const fail = (message: string): never => {
    throw new OfflineError('invalid_option', message)
  }
  const { user, keepQueries = 1, maxQueued = 1 } = options ?? {}
  if (typeof user !== 'number' && (typeof user !== 'string' || user === ''))
    fail('the option "user" must be the id of the signed-in user')
  for (const name in options) if (!names.includes(name)) fail(`unknown option "${name}". Use ${names.join(', ')}`)
  if (!(keepQueries >= 1 && maxQueued >= 1)) fail('the options "keepQueries" and "maxQueued" must be at least 1')
}
