/** Lets `latticedb/pg` reach a client's database without making that part of the `Client` interface. */
import type { Duplex } from 'node:stream'
import type { Client } from '../client.ts'

export interface PgEndpoint {
  readonly user: string
  readonly database: string
  readonly isRemote?: boolean
  /** Opens a stream that speaks the PostgreSQL protocol. `password` supplies one in place of the client's. */
  connect(password?: () => Promise<string | undefined>): Duplex
  /** Call when a stream returns to its pool. Returns true if another node should have the session instead. */
  released?(stream: Duplex): boolean
}

/** Registered, so that the CommonJS and ES module builds accept each other's clients. */
const key = Symbol.for('latticedb.pg-endpoint')

export function withEndpoint(client: Client, endpoint: PgEndpoint): Client {
  return Object.defineProperty(client, key, { value: endpoint })
}

export function endpointOf(client: Client): PgEndpoint | undefined {
  return (client as { [key]?: PgEndpoint } | undefined)?.[key]
}
