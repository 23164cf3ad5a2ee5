/** The entry `latticedb/pg`: node-postgres, and the ORMs built on it, over a database in this process. */
import type { Duplex } from 'node:stream'
import pg from 'pg'
import { DbError } from '../base/index.ts'
import type { Client } from './client.ts'
import { endpointOf } from './open/pg-endpoint.ts'

/** The options of `pg.Pool`, without those that locate a server. */
export type PoolOptions = Omit<pg.PoolConfig, 'connectionString' | 'host' | 'port' | 'ssl' | 'stream'>

/**
 * Returns a node-postgres pool on an embedded database or a simulated node. It opens no port.
 *
 *   const orm = drizzle(createPool(await open(':memory:')))
 */
export function createPool(db: Client, options: PoolOptions = {}): pg.Pool {
  const endpoint = endpointOf(db)
  if (endpoint === undefined) {
    throw new DbError('feature_not_supported', 'createPool needs an embedded or simulated database', {
      hint: "Pass the result of open(':memory:'), open(directory) or cluster.connect(n). For a server, use new pg.Pool().",
    })
  }
  const { user, database } = endpoint
  const stream = (): Duplex => endpoint.connect()
  // An idle timer would keep the process alive.
  const pool = new pg.Pool({ user, database, idleTimeoutMillis: 0, ...options, ssl: false, stream })
  // Closing the database ends the idle connections. Without a listener, that event would end the process.
  pool.on('error', () => {})
  return pool
}
