/** One database behind two loopback ports. The first can drain, and a proxy before it loses chosen messages. */
import type { TestContext } from 'node:test'
import pg from 'pg'
import { open } from '../../src/client/index.ts'
import type { OpenOptions } from '../../src/client/open/open-remote.ts'
import { createPool } from '../../src/client/pg.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import type { Database } from '../../src/sql/session/database/database.ts'
import { PgServer } from '../../src/wire/index.ts'
import { startLossyProxy } from './lossy-proxy.ts'
import { type startOurs, startTestServer } from './server.ts'

const host = '127.0.0.1'

export async function startGateways(t: TestContext, setup = '') {
  const second = (await startTestServer('failover')) as Awaited<ReturnType<typeof startOurs>>
  const { database, workers } = second.opened
  const io = nodeIo({ logLevel: 'warn' })
  const first = await PgServer.start({ io, database, host, port: 0, workers: workers && (() => workers) })
  const proxy = await startLossyProxy(first.port)
  const { port, cuts, withheld, crash } = proxy
  const admin = await open(second.url)
  const closing: (() => unknown)[] = [() => admin.close()]
  t.after(async () => {
    for (const close of closing.toReversed()) await close()
    proxy.close()
    await first.stop(0)
    await second.close()
    await io.stop()
  })
  await admin.script(setup)
  const client = async (options: OpenOptions = {}) => {
    const url = `postgres://lattice@${host}:${port},${host}:${second.port}/lattice`
    const db = await open(url, { discovery: false, failover: true, ...options })
    closing.push(() => db.close())
    return db
  }
  return {
    admin,
    database: database as Database,
    first,
    cuts,
    withheld,
    client,
    /** Returns a session of `createPool`. */
    async session(options: OpenOptions = {}): Promise<pg.PoolClient> {
      const pool = createPool(await client(options))
      const session = await pool.connect()
      closing.push(() => pool.end(), session.release)
      return session
    },
    /** Returns a session of node-postgres alone, on the first port. */
    async driver(user = 'lattice'): Promise<pg.Client> {
      const session = new pg.Client({ host, port: first.port, user, database: 'lattice' }).on('error', () => {})
      await session.connect()
      closing.push(() => session.end())
      return session
    },
    crash,
    async value(text: string): Promise<unknown> {
      return (await admin.query<unknown[]>(text, [], { arrays: true })).rows[0][0]
    },
  }
}
