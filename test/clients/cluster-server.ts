/** A cluster in this process, with one PostgreSQL port. Only the node behind that port has worker threads. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { nodeIo } from '../../src/io/node/index.ts'
import { openClusterDatabase } from '../../src/node/database.ts'
import { PgServer } from '../../src/wire/index.ts'
import { freePort } from '../cluster/process-cluster.ts'
import { until } from '../wait.ts'

/** What the gateway has of the data: the lease, another replica, or nothing. */
export type GatewayRole = 'leader' | 'follower' | 'remote'

const host = '127.0.0.1'

export async function startGateway(role: GatewayRole, threads: number) {
  const root = mkdtempSync(join(tmpdir(), 'lattice-gateway-'))
  const [count, replicas] = role === 'follower' ? [3, 3] : [role === 'remote' ? 2 : 1, 1]
  const seed = { host, port: await freePort() }
  const nodes = []
  for (let nodeId = 1; nodeId <= count; nodeId++) {
    const io = nodeIo({ logLevel: 'error' })
    const node = await openClusterDatabase({
      ...{ io, nodeId, directory: join(root, String(nodeId)), locality: {}, insecure: true, allowSameHost: true },
      ...{ peer: nodeId === 1 ? seed : { host, port: await freePort() }, pg: { host, port: 0 }, httpPort: 0 },
      ...{ replicas, threads: nodeId === count ? threads : 1, seeds: nodeId === 1 ? [] : [seed] },
    })
    nodes.push({ ...node, io })
  }
  const gateway = nodes.at(-1)!
  const { io, database } = gateway
  await until('all replicas', 120_000, () =>
    gateway.opened.host.router.routes.every((route) => route.nodes.length >= replicas),
  )
  const workers = gateway.workers && (() => gateway.workers)
  const server = await PgServer.start({ io, database, host, port: 0, workers })
  const { port } = server
  return {
    ...{ url: `postgres://lattice@${host}:${port}/lattice`, host, port, user: 'lattice', database: 'lattice' },
    nodes,
    opened: gateway,
    async close() {
      for (let turns = 0; turns < 1000 && server.stats().connections > 0; turns++) await io.tasks.yield()
      await server.stop(1000)
      for (const node of nodes.toReversed()) await node.close().then(() => node.io.stop())
      rmSync(root, { recursive: true })
    },
  }
}
