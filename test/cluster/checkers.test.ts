/**
 * The simulator's workloads and checkers on five real processes with default settings, under kill -9, SIGSTOP and broken
 * links. Clients use every node. The seed chooses operations and faults; the timing is the machine's.
 *
 *   FAULTS=30 SEED=2 NODES=5 node --test test/cluster/checkers.test.ts
 *
 * With JOINS, that many of the nodes join during the run, and another is decommissioned. THREADS gives each node workers.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { DbError } from '../../src/base/index.ts'
import { type Client, open } from '../../src/client/index.ts'
import { SimRandom } from '../../src/testing/sim-random.ts'
import { scaled } from '../scale.ts'
import { describe } from '../sim/history.ts'
import { NodeDied } from '../sim/swarm/sim-nodes.ts'
import { makeWorkload } from '../sim/workloads/index.ts'
import { Bench } from '../sim/workloads/workload.ts'
import { until } from '../wait.ts'
import { BreakableLinks } from './breakable-links.ts'
import { launcher, statusOf } from './node-process.ts'
import { ProcessCluster, signal } from './process-cluster.ts'

const faultCount = Number(process.env.FAULTS ?? scaled(3, 6))
const count = Number(process.env.NODES ?? scaled(3, 5))
const joins = Number(process.env.JOINS ?? 0)
const seed = process.env.SEED ?? '1'
const clients = 10
const optionsOf = (id: number) => ({
  advertise: (port: number) => links.proxy(id, port),
  args: ['--threads', process.env.THREADS ?? '1'],
})

const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-checkers-')))
const links = new BreakableLinks()
const gateways = new Map<number, { id: number; client: Client; died: Promise<never> }>()
const opened: Client[] = []
after(async () => {
  await cluster.close()
  links.close()
  await Promise.allSettled(opened.map((client) => client.close()))
})

async function attach(id: number): Promise<void> {
  const client = await open(cluster.node(id).url)
  opened.push(client)
  gateways.set(id, { id, client, died: new Promise(() => {}) })
}

async function addNode(id: number): Promise<void> {
  await cluster.start(id, [1], optionsOf(id))
  await attach(id)
}

async function decommission(id: number): Promise<void> {
  gateways.delete(id)
  const args = ['decommission', `${id}`, '--http', `127.0.0.1:${cluster.node(1).httpPort}`]
  await until(`the removal of node ${id}`, 180_000, () => promisify(execFile)(launcher, args).then(() => true))
}

/** As in the simulator, the outcome of a call to a node that has died is unknown. */
class ProcessBench extends Bench {
  override operate<T>(name: string, node: never, work: () => Promise<T>) {
    const isUp = (): boolean => [...gateways.values()].includes(node)
    return super.operate(name, node, () =>
      work().catch((error) => {
        throw error instanceof DbError && !isUp() ? new NodeDied() : error
      }),
    )
  }
}

const nodes = {
  world: {
    get nowMicros() {
      return Math.round(performance.now() * 1000)
    },
  },
  alive: () => [...gateways.values()],
  sleep,
}
const random = new SimRandom(seed)
const bench = new ProcessBench(
  nodes as never,
  { isolation: 'serializable', keys: 12, accounts: 8, bulkBytes: 0 },
  random.fork('bench'),
)

/** Each starts a fault at a node, and returns how to end it. */
const faults: Record<string, (id: number) => Promise<() => unknown>> = {
  async kill(id) {
    gateways.delete(id)
    await cluster.node(id).end('SIGKILL')
    return () => cluster.start(id).then(() => attach(id))
  },
  async stop(id) {
    signal(cluster.node(id), 'SIGSTOP')
    return () => signal(cluster.node(id), 'SIGCONT')
  },
  async link(id) {
    links.stall(id, random.pick([['in'], ['out'], ['in', 'out']] as const))
    return () => links.heal(random.chance(0.5))
  },
}

test('real processes keep reads linearizable and transactions strictly serializable through faults', {
  timeout: 240_000 + faultCount * 60_000,
}, async (t) => {
  await cluster.form(count - joins, optionsOf)
  for (const id of cluster.nodes.keys()) await attach(id)
  const workloads = ['registers', 'lists', 'bank', 'sessions', 'snapshots'].map((name) => makeWorkload(name, bench))
  const sharded = /(create table (lists|account|snapshot) \(.*?\));/
  for (const { setup } of workloads)
    for (const statement of setup.replace(sharded, '$1 with (shards = 3);').split(/(?<=;)/))
      await gateways.get(1)!.client.script(statement)
  const leaders = async () => new Set((await statusOf(cluster.node(1))).partitions.map((p: any) => p.leader))
  await until('several leaseholders', 120_000, async () => (await leaders()).size > 2)

  let stopping = false
  const work = async (client: number): Promise<void> => {
    const own = random.fork(`client ${client}`)
    while (!stopping) await own.pick(workloads).step({ client, node: await bench.gateway(own), random: own })
  }
  const working = Promise.all(Array.from({ length: clients }, (_, client) => work(client)))
  /** Waits for more commits, but for no longer than `ms` if that is given. */
  const progress = (more: number, ms?: number) => {
    const [due, began] = [bench.committed + more, performance.now()]
    const isOver = async () => bench.committed >= due || performance.now() - began > (ms ?? Number.POSITIVE_INFINITY)
    return Promise.race([working, until(`${more} more commits`, 60_000, isOver)])
  }
  try {
    for (let turn = 0; turn < faultCount; turn++) {
      await progress(scaled(100, 300))
      const end = await Object.values(faults)[turn % 3](random.pick([...gateways.keys()].sort((a, b) => a - b)))
      await progress(300, random.pick([300, 1_500, 4_000]))
      await end()
      if (turn < joins) await addNode(count - turn)
      else if (turn === joins && joins > 0) await decommission(2)
    }
    await progress(scaled(100, 300))
  } finally {
    stopping = true
  }
  await working
  const violations = []
  for (const workload of workloads) violations.push(...(await workload.judge()))
  assert.equal(describe(violations), '', `SEED=${seed}`)
  t.diagnostic(`${bench.committed} operations committed; errors: ${JSON.stringify(Object.fromEntries(bench.errors))}`)
})
