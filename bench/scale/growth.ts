/** Joins, idle traffic and throughput as the simulated cluster grows. */

import assert from 'node:assert/strict'
import { storageKey } from '../../src/cluster/index.ts'
import { ByteWriter } from '../../src/encoding/index.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { SimSocket } from '../../src/testing/sim-network.ts'
import { Outbox } from '../../src/wire/peer/outbox.ts'
import { drive, eventually, imbalance, loadsOf } from '../../test/pool/scenario.ts'
import { record } from '../results.ts'
import { type Costs, charge, costs, keyRouting, mixedOperation } from './cpu-model.ts'

const usualPartitionsPerNode = 4
const rowsPerPartition = 500

export async function joins(seed: number): Promise<void> {
  await using cluster = await simCluster({ nodes: 100, seed, callTimeout: '600s' })
  record({ row: '100 nodes join through one seed', ours: cluster.now / 1000, unit: 's' })
  console.log(`  100 nodes joined through one seed in ${(cluster.now / 1000).toFixed(1)} simulated seconds`)
  const ids = new Set<string>()
  for (let replaced = 0; replaced < 500; replaced += 25) {
    const oldest = cluster.alive.slice(0, 25)
    const added = await Promise.all(oldest.map(() => cluster.add()))
    for (const node of added)
      ids.add((await cluster.connect(node).sql<{ id: string }>`select lattice_id() as id`)[0].id)
    await cluster.advance('2s')
    await Promise.all(oldest.map((node) => cluster.decommission(node)))
    if (replaced % 100 === 75) console.log(`  ${replaced + 25} replaced`)
  }
  assert.equal(ids.size, 500)
  const oids = new Set<number>()
  for (const node of cluster.alive) {
    const db = cluster.connect(node)
    const names = Array.from({ length: 100 }, (_, i) => `t${i}`)
    await db.script(names.map((name) => `create table ${name} (id int)`).join(';'))
    for (const { oid } of await db.sql<{ oid: number }>`select oid from pg_class where relname = any(${names})`)
      oids.add(oid)
    // A hundred catalogs of 10,000 tables each would not fit in one process.
    await db.query(`drop table ${names.join(', ')}`)
  }
  assert.equal(oids.size, 10_000)
  console.log(`  each of ${cluster.alive.length} nodes created 100 tables, with distinct ids (target: all)`)
}

/** A cluster with one table in many partitions, after the pool has spread them. */
export async function spreadCluster(
  nodes: number,
  seed: number,
  partitionsPerNode: number = usualPartitionsPerNode,
): Promise<SimCluster> {
  const cluster = await simCluster({ nodes, seed, callTimeout: '600s' })
  const db = cluster.connect(1)
  const count = nodes * partitionsPerNode
  await db.query('alter system set lattice.auto_merge = off')
  await db.query('create table t (id int primary key, v int)')
  const [{ storage }] = await db.sql<{
    storage: number
  }>`select relfilenode as storage from pg_class where relname = 't'`
  await db.query(`insert into t select generate_series(0, ${count * rowsPerPartition - 1}), 0`)
  const keyOf = (partition: number): Uint8Array => {
    const key = new ByteWriter(8)
    key.u8(1)
    cluster
      .opened(1)
      .database.type(23)
      .encodeKey(partition * rowsPerPartition, key)
    return storageKey(storage, key.copy())
  }
  const splitAt = (key: Uint8Array): Promise<void> =>
    cluster.until(() => {
      const { host, controller } = cluster.opened(1).opened
      const { leader, partition } = host.router.find(key)!
      if (Buffer.compare(partition.start, key) === 0) return true
      const change = { kind: 'split', partition: partition.id, key: Buffer.from(key).toString('base64') } as const
      controller.changes.ask(leader, change).catch(() => {})
      return false
    }, '120s')
  const isSpread = async (): Promise<boolean> => {
    const [{ replicas, leases }] = await db.sql<Record<string, number>>`
      select max(replicas) - min(replicas) as replicas, max(leases) - min(leases) as leases from lattice_nodes`
    // The balancer leaves each node within 5 % of the mean, which is three replicas for each partition.
    return replicas <= Math.max(3, 0.3 * partitionsPerNode + 1) && leases <= Math.max(3, partitionsPerNode / 4)
  }
  // As in a table that grows, the first splits are spread before the later ones happen.
  const firsts = Array.from({ length: nodes }, (_, i) => i * partitionsPerNode)
  for (const first of firsts.slice(1)) await splitAt(keyOf(first))
  await eventually(cluster, 300, isSpread)
  for (let i = 1; i < partitionsPerNode; i++) await Promise.all(firsts.map((first) => splitAt(keyOf(first + i))))
  await eventually(cluster, 300, isSpread)
  return cluster
}

/** Returns the messages that a node sends per second, on average. */
async function idleTraffic(cluster: SimCluster): Promise<number> {
  const seconds = 5
  const nodes = cluster.nodes.length
  let [messages, bytes] = [0, 0]
  const { write } = SimSocket.prototype
  const methods = ['message', 'request', 'answer', 'failure', 'signal'] as const
  const originals = Object.fromEntries(methods.map((name) => [name, Outbox.prototype[name]]))
  for (const name of methods)
    Outbox.prototype[name] = function (this: Outbox, ...given: unknown[]): void {
      messages++
      Reflect.apply(originals[name], this, given)
    }
  const sent = new Map<string, number>()
  SimSocket.prototype.write = function (chunk) {
    bytes += chunk.length
    sent.set(this.io.host, (sent.get(this.io.host) ?? 0) + 1)
    return write.call(this, chunk)
  }
  await cluster.advance(`${seconds}s`)
  Object.assign(Outbox.prototype, originals)
  SimSocket.prototype.write = write
  const mean = messages / seconds / nodes
  const traffic = `${mean.toFixed(0)} messages/s and ${(bytes / seconds / nodes / 1024).toFixed(1)} KiB/s per node`
  console.log(
    `  ${nodes} nodes, idle: ${traffic}; the busiest node writes ${Math.max(...sent.values()) / seconds} times/s`,
  )
  record({ row: `${nodes} nodes, idle`, ours: mean, unit: 'messages/s per node' })
  return mean
}

const rowsOf = (nodes: number): number => nodes * usualPartitionsPerNode * rowsPerPartition

/** A light load lets the pool even out the leases, which would take too long to simulate at full load. */
async function warmUp(cluster: SimCluster, model: Costs): Promise<void> {
  const { nodes } = cluster
  const operation = mixedOperation(cluster, model, rowsOf(nodes.length), await keyRouting(cluster))
  const load = drive(cluster, nodes, 80 * nodes.length, operation)
  await cluster.advance('20s')
  console.log(
    `  ${nodes.length} nodes: the busiest leaseholder has ${imbalance(loadsOf(cluster)).toFixed(2)}× the mean load`,
  )
  await load.stop()
}

/** Returns the statements per second and node with 96 clients for each node. */
async function saturate(cluster: SimCluster, model: Costs, byKey: boolean): Promise<number> {
  const nodes = cluster.nodes.length
  const operation = mixedOperation(cluster, model, rowsOf(nodes), byKey ? await keyRouting(cluster) : undefined)
  using charged = charge(cluster, model)
  let count = 0
  let stopped = false
  const clients = cluster.nodes.flatMap((node) =>
    Array.from({ length: 96 }, async () => {
      for (; !stopped; count++) await operation(node)
    }),
  )
  await cluster.advance('100ms')
  count = 0
  Object.assign(charged.counts, { request: 0, write: 0, entry: 0 })
  await cluster.advance('300ms')
  const [requests, writes, entries] = Object.values(charged.counts).map((charges) => (charges / count).toFixed(2))
  const rate = count / 0.3 / nodes
  stopped = true
  await Promise.all([...clients, cluster.advance('1s')])
  console.log(
    `  ${nodes} nodes, saturated, ${byKey ? 'routed by key' : 'any node'}: ${rate.toFixed(0)} statements/s per node`,
  )
  console.log(`    per statement: ${requests} peer requests, ${writes} socket writes, ${entries} applied entries`)
  const row = `${nodes} nodes, ${byKey ? 'routed by key' : 'any node'}`
  record({ row, ours: rate, unit: 'statements/s per node' })
  record({ row, ours: Number(requests), unit: 'peer requests per statement' })
  record({ row, ours: Number(writes), unit: 'socket writes per statement' })
  return rate
}

export async function growth(seed: number, sizes: readonly number[]): Promise<void> {
  const model = await costs()
  const [messages, rates] = [new Map<number, number>(), new Map<number, number>()]
  for (const nodes of sizes) {
    await using cluster = await spreadCluster(nodes, seed)
    await cluster.advance('12s')
    messages.set(nodes, await idleTraffic(cluster))
    await warmUp(cluster, model)
    rates.set(nodes, await saturate(cluster, model, true))
    await saturate(cluster, model, false)
  }
  if (![10, 100].every((nodes) => sizes.includes(nodes))) return
  const ratio = messages.get(100)! / messages.get(10)!
  console.log(`  idle messages per node, 100 nodes ÷ 10: ${ratio.toFixed(2)}× (target: at most 2×)`)
  const change = (rates.get(100)! / rates.get(10)! - 1) * 100
  console.log(
    `  throughput per node, routed by key, from 10 to 100 nodes: ${change.toFixed(0)} % (floor: falls at most 20 %)`,
  )
}
