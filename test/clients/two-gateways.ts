/** One database behind two loopback ports. The first can drain, and a proxy before it loses chosen messages. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { TestContext } from 'node:test'
import pg from 'pg'
import { open } from '../../src/client/index.ts'
import type { OpenOptions } from '../../src/client/open/open-remote.ts'
import { createPool } from '../../src/client/pg.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { PgServer } from '../../src/wire/index.ts'
import { type startOurs, startTestServer } from './server.ts'

const host = '127.0.0.1'

export async function startGateways(t: TestContext, setup = '') {
  const second = (await startTestServer('failover')) as Awaited<ReturnType<typeof startOurs>>
  const { database, workers } = second.opened
  const io = nodeIo({ logLevel: 'warn' })
  const first = await PgServer.start({ io, database, host, port: 0, workers: workers && (() => workers) })
  const clients = new Set<Socket>()
  const cuts = { request: [] as string[], response: [] as string[] }
  /** Each delivers a withheld request, and resolves to the server's response. */
  const withheld: (() => Promise<string>)[] = []
  const proxy = createServer((client) => {
    const server = connect(first.port, host)
    let isWithheld = false
    clients.add(client)
    for (const socket of [client, server]) socket.setNoDelay().on('error', () => {})
    server.on('close', () => client.end())
    client.on('close', () => clients.delete(client) && !isWithheld && server.destroy())
    client.on('data', (chunk) => {
      if (cuts.request.length === 0 || !chunk.includes(cuts.request[0])) return void server.write(chunk)
      cuts.request.shift()
      isWithheld = true
      client.destroy()
      withheld.push(async () => {
        server.write(chunk)
        const [response] = await once(server, 'data')
        server.destroy()
        return String(response)
      })
    })
    server.on('data', (chunk) => {
      if (cuts.response.length === 0 || !chunk.includes(cuts.response[0])) return void client.write(chunk)
      cuts.response.shift()
      client.destroy()
    })
  })
  await once(proxy.listen(0, host), 'listening')
  const { port } = proxy.address() as AddressInfo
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
    /** Breaks every connection through the proxy. */
    async crash(): Promise<void> {
      await Promise.all([...clients].map((socket) => once(socket.destroy(), 'close')))
    },
    async value(text: string): Promise<unknown> {
      return (await admin.query<unknown[]>(text, [], { arrays: true })).rows[0][0]
    },
  }
}
