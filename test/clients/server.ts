/**
 * A server for one suite of client tests: LatticeDB in this process on a free port, or, when PGURL names a PostgreSQL
 * server, a database of its own there, which proves that the tests ask for nothing but PostgreSQL. THREADS gives
 * LatticeDB worker threads, and GATEWAY makes it a node of a cluster (cluster-server.ts).
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { nodeIo } from '../../src/io/node/index.ts'
import { checkConfig, type OpenedDatabase, openDatabase, startNode } from '../../src/node/index.ts'
import type { EncryptionOptions } from '../../src/storage/index.ts'
import { PgServer } from '../../src/wire/index.ts'
import { type GatewayRole, startGateway } from './cluster-server.ts'

export interface TestServer {
  readonly url: string
  readonly host: string
  readonly port: number
  readonly user: string
  readonly database: string
  close(): Promise<void>
}

/** @param directory for the LSM engine; without one the data is in memory */
export async function startTestServer(suite: string, directory?: string): Promise<TestServer> {
  const { PGURL, GATEWAY, THREADS = 1 } = process.env
  if (PGURL !== undefined) return useDatabase(PGURL, `clients_${suite}`)
  return GATEWAY === undefined ? startOurs(directory) : startGateway(GATEWAY as GatewayRole, Number(THREADS))
}

/** The only node of a cluster, where sequences, advisory locks and row ids are asked for and waited for. */
export async function startMember(): Promise<TestServer> {
  const io = nodeIo({ logLevel: 'error' })
  const data = mkdtempSync(join(tmpdir(), 'lattice-member-'))
  const address = '127.0.0.1:0'
  const node = await startNode(checkConfig({ data, pg: address, http: address, peer: address }, 'the test'), { io })
  return {
    url: `postgres://lattice@127.0.0.1:${node.pgPort}/lattice`,
    host: '127.0.0.1',
    port: node.pgPort,
    user: 'lattice',
    database: 'lattice',
    close: async () => {
      await node.stop()
      await io.stop()
      rmSync(data, { recursive: true, force: true })
    },
  }
}

export async function startOurs(
  directory: string | undefined,
  threads = Number(process.env.THREADS ?? 1),
  encryption?: EncryptionOptions,
): Promise<TestServer & { readonly opened: OpenedDatabase }> {
  const io = nodeIo({ logLevel: 'warn' })
  const own = threads > 1 && directory === undefined ? mkdtempSync(join(tmpdir(), 'lattice-threads-')) : undefined
  const opened = await openDatabase({ io, directory: directory ?? own, threads, encryption })
  const workers = opened.workers && (() => opened.workers)
  const server = await PgServer.start({ io, database: opened.database, host: '127.0.0.1', port: 0, workers })
  const { port } = server
  return {
    opened,
    url: `postgres://lattice@127.0.0.1:${port}/lattice`,
    host: '127.0.0.1',
    port,
    user: 'lattice',
    database: 'lattice',
    close: async () => {
      // Clients that have just been closed say so a moment later; whoever does not is told by the stop.
      for (let turns = 0; turns < 1000 && server.stats().connections > 0; turns++) await io.tasks.yield()
      await server.stop(1000)
      await opened.close()
      await io.stop()
      if (own !== undefined) rmSync(own, { recursive: true })
    },
  }
}

/** Creates a database on a running server. `close` drops it. */
export async function useDatabase(text: string, database: string): Promise<TestServer> {
  const url = new URL(text)
  const admin = async (statement: string) => {
    const client = new pg.Client({ connectionString: text })
    await client.connect()
    await client.query(statement)
    await client.end()
  }
  await admin(`drop database if exists ${database} with (force)`)
  await admin(`create database ${database}`)
  url.pathname = '/' + database
  return {
    url: url.href,
    host: url.hostname,
    port: Number(url.port || 5432),
    user: decodeURIComponent(url.username),
    database,
    close: () => admin(`drop database if exists ${database} with (force)`),
  }
}
