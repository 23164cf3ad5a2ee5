/**
 * The heap and idle CPU of a real node, as the partitions that it does not hold grow from 1,000 to 100,000.
 *
 * Three nodes in this process are the directory. So many real partitions do not fit on one machine, so the first node
 * publishes routes for keys that no table uses. The measured node looks all of them up, which fills its cache.
 */

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { nodeIo } from '../../src/io/node/index.ts'
import type { OpenedClusterDatabase } from '../../src/node/database.ts'
import { checkConfig, type RunningNode, startNode } from '../../src/node/index.ts'
import { firstKey, type Host } from '../../src/replication/index.ts'
import { until } from '../../test/wait.ts'
import { record } from '../results.ts'
import { psql } from '../systems.ts'
import type { Usage } from './gateway-process.ts'

const idleSeconds = 15
const anyPort = '127.0.0.1:0'

using directory = mkdtempDisposableSync(join(tmpdir(), 'bench-directory-'))
const nodes: RunningNode[] = []
const configOf = (number: number): object => ({
  data: join(directory.path, `${number}`),
  ...{ pg: anyPort, http: anyPort, peer: anyPort, locality: `host=h${number}` },
  ...(number > 1 && { join: [`127.0.0.1:${nodes[0].peerPort}`] }),
})
for (const number of [1, 2, 3])
  nodes.push(await startNode(checkConfig(configOf(number), 'the benchmark'), { io: nodeIo({ logLevel: 'error' }) }))
const hosts: Host[] = nodes.map(({ opened }) => (opened as OpenedClusterDatabase).opened.host)
await until('three replicas', 60_000, async () => hosts[0].router.find(firstKey)?.nodes.length === 3)
const settings = ['auto_rebalance', 'auto_merge'].map((name) => `alter system set lattice.${name} = off`)
await psql(`postgres://lattice@127.0.0.1:${nodes[0].pgPort}/lattice`, settings)
const gateway = fork(
  join(import.meta.dirname, 'gateway-process.ts'),
  [JSON.stringify({ ...configOf(4), role: 'gateway' })],
  { execArgv: ['--expose-gc'] },
)
await once(gateway, 'message')

async function ask(request: string): Promise<Usage> {
  gateway.send(request)
  return (await once(gateway, 'message'))[0]
}

function keyOf(partition: number): Uint8Array {
  const key = Buffer.alloc(8)
  key.writeUInt32BE(partition, 4)
  return key
}

function publish(count: number): void {
  const model = hosts[0].router.find(firstKey)!
  for (let i = 0; i < count; i++) {
    const route = { ...model, partition: { id: 2 ** 31 + i, start: keyOf(i), end: keyOf(i + 1), generation: 1 } }
    hosts[0].router.learn(route)
    hosts[0].directory.publish(route.partition.id, route, true)
  }
}

// The switch withdraws these routes from gossip. Real leaders would then send them to the directory by themselves.
publish(1_000)
await until('the switch to the directory', 60_000, async () => hosts.every(({ directory }) => directory.isOnDemand))
const figures: number[][] = []
for (const count of [1_000, 100_000]) {
  publish(count)
  await until('the directory', 120_000, async () => hosts.every(({ router }) => router.size > count))
  await ask('look up')
  // V8 goes on collecting the evicted routes for some 20 s, which is no idle work.
  await sleep(35_000)
  const before = await ask('cpu')
  await sleep(idleSeconds * 1000)
  const { cpuMicros, heapBytes, routes } = await ask('heap')
  const [MiB, ms] = [heapBytes / 2 ** 20, (cpuMicros - before.cpuMicros) / idleSeconds / 1000]
  figures.push([MiB, ms])
  for (const [unit, ours] of Object.entries({
    'cached routes': routes,
    'MiB of heap': MiB,
    'ms of CPU per idle second': ms,
  }))
    record({ row: `A directory of ${count} partitions`, ours, unit })
  console.log(
    `  ${count} partitions: ${routes} routes cached, ${MiB.toFixed(1)} MiB of heap, ${ms.toFixed(1)} ms of CPU per idle second`,
  )
}
const [heap, cpu] = figures[1].map((value, i) => (value / figures[0][i]).toFixed(2))
console.log(`  growth: heap ${heap}×, idle CPU ${cpu}× (floor 1.5×)`)
gateway.disconnect()
await once(gateway, 'exit')
directory.remove()
// The nodes of this process have nothing to save.
process.exit()
