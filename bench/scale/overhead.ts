/** What one more partition and one more node cost an idle cluster, from differences between simulated clusters. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { simCluster } from '../../src/testing/index.ts'
import { spreadCluster } from './growth.ts'

/** The whole cluster's heap in KiB, and its CPU time in microseconds per idle second. */
type Usage = readonly [heap: number, cpu: number]

const idleSeconds = 20

function liveKiB(): number {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  return process.memoryUsage().heapUsed / 1024
}

async function usage(nodes: number, partitionsPerNode: number, seed: number): Promise<Usage> {
  await using cluster = await spreadCluster(nodes, seed, partitionsPerNode)
  await cluster.advance('20s')
  const before = process.threadCpuUsage()
  await cluster.advance(`${idleSeconds}s`)
  const { user, system } = process.threadCpuUsage(before)
  return [liveKiB(), (user + system) / idleSeconds]
}

function show(what: string, [heap, cpu]: readonly number[]): void {
  console.log(`  ${what}: ${heap.toFixed(1)} KiB of heap and ${cpu.toFixed(1)} µs of CPU per idle second`)
}

/** Returns a node's CPU in microseconds per idle second, in a cluster of three. */
async function idleCpu(partitions: number, seed: number): Promise<number> {
  await using cluster = await simCluster({ nodes: 3, seed })
  const db = cluster.connect(1)
  await db.query('create table t (id int primary key)')
  for (let id = 1; id < partitions; id++) await cluster.splitAt('t', id)
  await cluster.advance('100s')
  const before = process.threadCpuUsage()
  await cluster.advance('120s')
  const { user, system } = process.threadCpuUsage(before)
  return (user + system) / 120 / 3
}

export async function idlePartitions(seed: number): Promise<void> {
  // The first cluster compiles the code.
  await idleCpu(100, seed)
  for (const partitions of [1, 100, 800])
    console.log(
      `  ${partitions} idle partitions: ${(await idleCpu(partitions, seed)).toFixed(0)} µs of CPU per second and node`,
    )
}

export async function overhead(seed: number): Promise<void> {
  // The first cluster compiles the code.
  await usage(3, 4, seed)
  const [three, threeFull] = [await usage(3, 1, seed), await usage(3, 101, seed)]
  const [twelve, twelveFull] = [await usage(12, 1, seed), await usage(12, 26, seed)]
  const thirty = await usage(30, 1, seed)
  // Both clusters gain 300 partitions.
  const gain = (full: Usage, empty: Usage, nodes: number): number[] =>
    full.map((value, i) => (value - empty[i]) / 300 / nodes)
  show('a partition, at each of 3 nodes', gain(threeFull, three, 3))
  show('a partition, at each of 12 nodes', gain(twelveFull, twelve, 12))
  // The total is a + b × nodes + c × nodes², and c is the second divided difference.
  show(
    'a peer, at each node',
    three.map((value, i) => ((thirty[i] - twelve[i]) / 18 - (twelve[i] - value) / 9) / 27),
  )
}
