/**
 * The CPU and disk time that simulated nodes are charged, calibrated on three real nodes.
 *
 *   CPU = statements × statement + peer requests × request + peer socket writes × write + applied entries × entry
 */
import { closeSync, fdatasyncSync, mkdtempSync, openSync, readFileSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { KeyRoutes, keyRoutesQuery } from '../../src/client/connection/key-routes.ts'
import { Relay } from '../../src/cluster/index.ts'
import type { SimCluster } from '../../src/testing/index.ts'
import type { SimIo } from '../../src/testing/sim-io.ts'
import { SimSocket } from '../../src/testing/sim-network.ts'
import { TransactionMachine } from '../../src/transaction/index.ts'
import { connect, ProcessCluster } from '../../test/cluster/process-cluster.ts'

/** Microseconds. */
export interface Costs {
  readonly statement: number
  readonly request: number
  readonly write: number
  readonly entry: number
  readonly sync: number
}

export const rows = 10_000
export const readText = 'select v from t where id = $1'
export const writeText = 'update t set v = v + 1 where id = $1'
const runMs = 3_000
/** The mean time of a sync on the simulated disk. */
const simulatedSyncMicros = 620

let calibrated: Promise<Costs> | undefined

export function useCosts(given: Costs): void {
  calibrated = Promise.resolve(given)
}

export function costs(): Promise<Costs> {
  return (calibrated ??= calibrate())
}

/** The CPU time and socket writes of all nodes so far. */
function usage(cluster: ProcessCluster): { micros: number; writes: number } {
  let [micros, writes] = [0, 0]
  for (const { pid } of cluster.nodes.values()) {
    // The main thread, which is the resource that a node runs out of.
    micros += Number(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'utf8').split(' ')[0]) / 1000
    writes += Number(/syscw: (\d+)/.exec(readFileSync(`/proc/${pid}/task/${pid}/io`, 'utf8'))![1])
  }
  return { micros, writes }
}

/** Returns the CPU time and peer socket writes per statement. */
async function measure(
  cluster: ProcessCluster,
  node: number,
  clients: number,
  text: string,
): Promise<[number, number]> {
  const connections = await Promise.all(Array.from({ length: clients }, () => connect(cluster.node(node))))
  let count = 0
  const run = (until: number): Promise<unknown> =>
    Promise.all(
      connections.map(async (client) => {
        while (performance.now() < until) await client.query({ name: 'q', text, values: [count++ % rows] })
      }),
    )
  await run(performance.now() + runMs)
  const before = usage(cluster)
  count = 0
  await run(performance.now() + runMs)
  const after = usage(cluster)
  await Promise.all(connections.map((client) => client.end()))
  return [(after.micros - before.micros) / count, Math.max(0, (after.writes - before.writes) / count - 1)]
}

function syncMicros(directory: string): number {
  const file = openSync(join(directory, 'sync'), 'w')
  const block = Buffer.alloc(4096)
  const start = performance.now()
  for (let i = 0; i < 200; i++) {
    writeSync(file, block, 0, block.length, 0)
    fdatasyncSync(file)
  }
  closeSync(file)
  return ((performance.now() - start) * 1000) / 200
}

async function calibrate(): Promise<Costs> {
  const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'bench-scale-')))
  try {
    await cluster.form()
    const client = await connect(cluster.node(1))
    await client.query('alter system set lattice.auto_split = off')
    // A follower with a read lease sends no request, which would leave nothing to measure.
    await client.query('alter system set lattice.read_leases = off')
    await client.query(
      `create table t (id int primary key, v int); insert into t select generate_series(0, ${rows - 1}), 0`,
    )
    await client.end()
    const leader = await cluster.leader(1)
    const follower = (leader % 3) + 1
    const [statement] = await measure(cluster, leader, 32, readText)
    const [alone, aloneWrites] = await measure(cluster, follower, 2, readText)
    const [batched, batchedWrites] = await measure(cluster, follower, 64, readText)
    const write = Math.max(0, (alone - batched) / (aloneWrites - batchedWrites))
    const request = Math.max(0, batched - statement - batchedWrites * write)
    const [update, updateWrites] = await measure(cluster, leader, 32, writeText)
    const entry = Math.max(0, update - statement - updateWrites * write) / 3
    const found = { statement, request, write, entry, sync: syncMicros(cluster.directory) }
    console.log(
      `  calibrated, in microseconds: ${Object.entries(found)
        .map(([name, micros]) => `${name} ${micros.toFixed(0)}`)
        .join(', ')}`,
    )
    return found
  } finally {
    await cluster.close()
  }
}

export const ioOf = (cluster: SimCluster, node: number): SimIo => cluster.opened(node).opened.host.io as SimIo

export interface Charges extends Disposable {
  /** How often each cost was charged. */
  readonly counts: Record<'request' | 'write' | 'entry', number>
}

/** Charges the nodes for everything but statements, until disposed. Sender and receiver each pay half. */
export function charge(cluster: SimCluster, { request, write, entry, sync }: Costs): Charges {
  const counts = { request: 0, write: 0, entry: 0 }
  const ios = new Map(cluster.alive.map((node) => [node, ioOf(cluster, node)]))
  for (const node of cluster.alive) cluster.disk(node).slow(`${Math.round(Math.max(0, sync - simulatedSyncMicros))}us`)
  const originals = [SimSocket.prototype.write, Relay.prototype.request, TransactionMachine.prototype.apply] as const
  SimSocket.prototype.write = function (bytes) {
    counts.write++
    for (const io of [this.io, this.peer?.io]) io?.charge(write / 2)
    return originals[0].call(this, bytes)
  }
  Relay.prototype.request = function (to, ...rest) {
    counts.request++
    for (const node of [this.self, to]) ios.get(node)?.charge(request / 2)
    return originals[1].call(this, to, ...rest)
  }
  TransactionMachine.prototype.apply = function (replica, ...rest) {
    counts.entry++
    ios.get(Math.floor(replica.id / 2 ** 32))?.charge(entry)
    return originals[2].call(this, replica, ...rest)
  }
  return {
    counts,
    [Symbol.dispose](): void {
      ;[SimSocket.prototype.write, Relay.prototype.request, TransactionMachine.prototype.apply] = originals
    },
  }
}

/** Returns the node that a client with discovery would choose for a statement, once it has read the ranges. */
export async function keyRouting(cluster: SimCluster): Promise<(text: string, key: number) => number | undefined> {
  const db = cluster.connect(1)
  const ask = async (text: string): Promise<string> =>
    (await db.query<string[]>(keyRoutesQuery, [text], { arrays: true })).rows[0][0]
  const known = new Map([
    [readText, await ask(readText)],
    [writeText, await ask(writeText)],
  ])
  const routes = new KeyRoutes(ioOf(cluster, 1).clock, async (text) => known.get(text)!)
  const nodes = await db.sql<{ sql_address: string; node_id: number }>`select sql_address, node_id from lattice_nodes`
  const byAddress = new Map<string | undefined, number>(nodes.map((node) => [node.sql_address, node.node_id]))
  return (text, key) => byAddress.get(routes.addressFor(text, [key]))
}

/** One statement of the 80/20 mix at a node, unless `route` names another. It waits for the node's CPU, as a client's request would. */
export function mixedOperation(
  cluster: SimCluster,
  { statement }: Costs,
  keys: number = rows,
  route?: Awaited<ReturnType<typeof keyRouting>>,
): (node: number) => Promise<unknown> {
  const clients = cluster.nodes.map((node) => cluster.connect(node))
  return async (gateway) => {
    const [text, key] = [cluster.random.chance(0.8) ? readText : writeText, cluster.random.below(keys)]
    const node = route?.(text, key) ?? gateway
    const io = ioOf(cluster, node)
    await new Promise<void>((done) => io.later(0, done))
    io.charge(statement)
    return clients[node - 1].query(text, [key])
  }
}
