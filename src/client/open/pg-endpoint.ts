/** Lets `latticedb/pg` reach a client's database without making that part of the `Client` interface. */
import type { Duplex } from 'node:stream'
import type { Client } from '../client.ts'

/** A driver's options that replace the client's. */
export interface DriverOptions {
  /** Called for each connection to a server. */
  password?(login: { user: string; database: string; host: string; port: number }): Promise<string | undefined>
  readonly keepAlive?: boolean | undefined
  readonly keepAliveInitialDelayMillis?: number | undefined
}

export interface PgEndpoint {
  readonly user: string
  readonly database: string
  readonly isRemote?: boolean
  /** Opens a stream that speaks the PostgreSQL protocol. */
  connect(options?: DriverOptions): Duplex
  /** Call when a stream returns to its pool. Returns true if the session has ended, or another node should have it. */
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
