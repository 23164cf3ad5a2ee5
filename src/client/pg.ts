/** The entry `latticedb/pg`: node-postgres, and the ORMs built on it, over any client. */
import { createRequire } from 'node:module'
import type { Duplex } from 'node:stream'
import pg from 'pg'
import { DbError } from '../base/index.ts'
import type { Client, Transaction } from './client.ts'
import { endpointOf } from './open/pg-endpoint.ts'
import type { ChannelTransaction } from './session/transaction.ts'
import { TransactionPool } from './session/transaction-pool.ts'

/** The options of `pg.Pool`, without those that locate a server. */
export type PoolOptions = Omit<pg.PoolConfig, 'connectionString' | 'host' | 'port' | 'ssl' | 'stream'>

/**
 * Returns a node-postgres pool on the client's database. On a cluster it spreads its sessions over the live nodes. It ends
 * with the client, and opens no port for an embedded database.
 *
 *   const orm = drizzle(createPool(await open(process.env.DATABASE ?? './data')))
 */
export function createPool(db: Client, options?: PoolOptions): pg.Pool
/**
 * Returns a pool whose statements all run in the transaction, such as a mutation's. The ORM's own transactions become savepoints.
 *
 *   await db.transaction((tx) => drizzle(createPool(tx)).insert(todo).values({ title: 'milk' }))
 */
export function createPool(tx: Pick<Transaction, 'savepoint'>, options?: Pick<PoolOptions, 'types'>): pg.Pool
export function createPool(db: Client | Pick<Transaction, 'savepoint'>, options: PoolOptions = {}): pg.Pool {
  if (typeof (db as Partial<Transaction> | undefined)?.savepoint === 'function') {
    const { prepareValue } = createRequire(import.meta.url)('pg/lib/utils')
    const driver = { types: options.types ?? pg.types, prepareValue, DatabaseError: pg.DatabaseError }
    return new TransactionPool(db as ChannelTransaction, driver) as unknown as pg.Pool
  }
  const endpoint = endpointOf(db as Client)
  if (endpoint === undefined) {
    throw new DbError('invalid_parameter_value', 'createPool needs a client of LatticeDB', {
      hint: 'Pass the result of await open(…), await db.fork() or cluster.connect().',
    })
  }
  const { user, database, isRemote } = endpoint
  const { password: given, keepAlive, keepAliveInitialDelayMillis } = options
  // The types of node-postgres omit the argument that it passes.
  const password = async (login: object): Promise<string | undefined> =>
    typeof given === 'function' ? (given as (login: object) => string | Promise<string>)(login) : given
  const stream = (): Duplex => endpoint.connect({ password, keepAlive, keepAliveInitialDelayMillis })
  // Idle sessions of an embedded database cost little, and must not keep the process running.
  const idle = isRemote ? {} : { idleTimeoutMillis: 0, allowExitOnIdle: true }
  const pool = new pg.Pool({ user, database, ...idle, ...options, ssl: false, stream })
  // A lost connection fails its queries. It also emits an event, which would end the process if nobody listened.
  pool.on('error', () => {})
  pool.on('connect', (client) => client.on('error', () => {}))
  pool.on('release', (error, client) => {
    if (!error && endpoint.released?.((client as pg.Client).connection.stream)) void (client as pg.Client).end()
  })
  return pool
}
