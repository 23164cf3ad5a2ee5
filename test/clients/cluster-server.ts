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
  const peers = [seed]
  const open = async (nodeId: number) => {
    const io = nodeIo({ logLevel: 'error' })
    const node = await openClusterDatabase({
      ...{ io, nodeId, directory: join(root, String(nodeId)), locality: {}, insecure: true, allowSameHost: true },
      ...{ peer: (peers[nodeId - 1] ??= { host, port: await freePort() }), pg: { host, port: 0 }, httpPort: 0 },
      ...{ replicas, threads: nodeId === count ? threads : 1, seeds: nodeId === 1 ? [] : [seed] },
    })
    return { ...node, io }
  }
  const nodes: Awaited<ReturnType<typeof open>>[] = []
  for (let nodeId = 1; nodeId <= count; nodeId++) nodes.push(await open(nodeId))
  let gateway = nodes.at(-1)!
  await until('all replicas', 120_000, () =>
    gateway.opened.host.router.routes.every((route) => route.nodes.length >= replicas),
  )
  const listen = (port: number) =>
    PgServer.start({
      io: gateway.io,
      database: gateway.database,
      host,
      port,
      workers: gateway.workers && (() => gateway.workers),
    })
  let server = await listen(0)
  const { port } = server
  const stop = async (stopped: typeof nodes): Promise<void> => {
    for (let turns = 0; turns < 1000 && server.stats().connections > 0; turns++) await gateway.io.tasks.yield()
    await server.stop(1000)
    for (const node of stopped) await node.close().then(() => node.io.stop())
  }
  return {
    ...{ url: `postgres://lattice@${host}:${port}/lattice`, host, port, user: 'lattice', database: 'lattice' },
    nodes,
    get opened() {
      return gateway
    },
    /** Restarts the gateway on its port. */
    async restart() {
      await stop([gateway])
      gateway = nodes[count - 1] = await open(count)
      server = await listen(port)
    },
    async close() {
      await stop(nodes.toReversed())
      rmSync(root, { recursive: true })
    },
  }
}
