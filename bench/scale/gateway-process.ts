/** The measured node of directory.ts. It reports its live heap and its CPU time to its parent. */
import { setTimeout as sleep } from 'node:timers/promises'
import { nodeIo } from '../../src/io/node/index.ts'
import type { OpenedClusterDatabase } from '../../src/node/database.ts'
import { checkConfig, startNode } from '../../src/node/index.ts'

export interface Usage {
  readonly heapBytes: number
  readonly cpuMicros: number
  readonly routes: number
}

const node = await startNode(checkConfig(JSON.parse(process.argv[2]), 'the benchmark'), {
  io: nodeIo({ logLevel: 'error' }),
})
const { router, directory } = (node.opened as OpenedClusterDatabase).opened.host

process.on('message', async (request: 'look up' | 'cpu' | 'heap') => {
  while (request === 'look up' && router.isComplete) await sleep(100)
  if (request === 'look up') await directory.cover([{ start: new Uint8Array(4), end: Uint8Array.of(0, 0, 0, 1) }])
  const { user, system } = process.cpuUsage()
  if (request === 'heap') globalThis.gc!()
  process.send!({ heapBytes: process.memoryUsage().heapUsed, cpuMicros: user + system, routes: router.size })
})
process.on('disconnect', () => process.exit())
process.send!('ready')
