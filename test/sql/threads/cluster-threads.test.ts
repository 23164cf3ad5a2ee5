/** Two real nodes with one replica of each partition run their fragments on worker threads. SEED=n draws other queries. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import pg from 'pg'
import postgres from 'postgres'
import { open } from '../../../src/client/index.ts'
import { nodeIo } from '../../../src/io/node/index.ts'
import { openClusterDatabase } from '../../../src/node/database.ts'
import { rowsEnd, storageEnd } from '../../../src/transaction/index.ts'
import { PgServer } from '../../../src/wire/index.ts'
import { freePort } from '../../cluster/process-cluster.ts'
import { until } from '../../wait.ts'
import { joinQuery, joinSetup } from '../differential/joins.ts'
import { Draw } from '../differential/random.ts'

const seed = Number(process.env.SEED ?? 1)
const host = '127.0.0.1'
const root = mkdtempSync(join(tmpdir(), 'lattice-cluster-threads-'))
const ports = [await freePort(), await freePort()]

async function start(nodeId: number) {
  const io = nodeIo({ logLevel: 'error' })
  const node = await openClusterDatabase({
    ...{ io, nodeId, directory: join(root, String(nodeId)), locality: [], insecure: true, allowSameHost: true },
    ...{ peer: { host, port: ports[nodeId - 1] }, pg: { host, port: 0 }, httpPort: 0, replicas: 1, threads: 2 },
    seeds: nodeId === 1 ? [] : [{ host, port: ports[0] }],
  })
  const server = await PgServer.start({ io, database: node.database, host, port: 0, workers: () => node.workers })
  const pool = node.workers!
  const assigned: number[] = []
  const assign = pool.assign.bind(pool)
  pool.assign = (...given) => assigned[assigned.push(assign(...given)!) - 1]
  return { ...node.opened, database: node.database, io, pool, assigned, server, close: node.close }
}

async function connect(node: typeof first, t?: TestContext) {
  const client = new pg.Client({ host, port: node.server.port, user: 'lattice' })
  client.on('error', () => {})
  await client.connect()
  t?.after(() => client.end())
  return async (text: string) => (await client.query({ text, rowMode: 'array' })).rows
}

const first = await start(1)
const admin = await connect(first)
for (const name of ['split', 'rebalance', 'merge']) await admin(`alter system set lattice.auto_${name} = off`)
const second = await start(2)
const nodes = [first, second]
after(async () => {
  for (const node of nodes.toReversed()) await node.server.stop(0)
  for (const node of nodes.toReversed()) await node.close().then(() => node.io.stop())
  rmSync(root, { recursive: true })
})

const storageOf = async (table: string) =>
  Number((await admin(`select relfilenode from pg_class where relname = '${table}'`))[0][0])

/** Moves the keys from `start` to `end` from the first node to the second, and waits until the first has deleted them. */
async function move(start: Uint8Array, end: Uint8Array): Promise<void> {
  const { changes } = first.controller
  const holding = async (key: Uint8Array) => {
    await until('the first lease', 60_000, () => first.host.replicaFor(key)?.serving === true)
    return first.host.replicaFor(key)!.partition.id
  }
  for (const key of [end, start])
    await changes.run({ kind: 'split', partition: await holding(key), key: Buffer.from(key).toString('base64') })
  const partition = await holding(start)
  await changes.run({ kind: 'replicas', partition, add: 2 })
  await changes.run({ kind: 'transfer', partition, to: 2 })
  await until('the second lease', 60_000, () => second.host.replicas.get(partition)?.serving === true)
  await second.controller.changes.run({ kind: 'replicas', partition, remove: 1 })
  await until('the route', 60_000, () => nodes.every((node) => String(node.host.router.find(start)?.nodes) === '2'))
  await until('the tombstone', 60_000, () => first.host.lifecycle.settledTombstones?.has(partition) === true)
}

const largeValues = (name: string, count: number) => [
  `create table ${name} (id int primary key, body text)`,
  `insert into ${name} select i, repeat(md5(i::text), 4000) from generate_series(1, ${count}) i`,
]

test('a heavy query is split over the workers of its node, with default settings', async (t) => {
  const query = await connect(first, t)
  await query('create table big as select i id, i % 7 k from generate_series(1, 150000) i')
  await query('analyze big')
  const sql = 'select k, count(*)::int, sum(id::numeric * id)::text from big group by k order by k'
  assert.match((await query(`explain analyze ${sql}`)).join('\n'), /Workers Planned: 2.*Node 1 Worker 2: rows=7/s)
  assert.deepEqual(first.assigned.splice(0).sort(), [1, 2])
  const rows = await query(sql)
  await query('set max_parallel_workers_per_gather = 0')
  assert.deepEqual(await query(sql), rows)
  assert.equal(first.assigned.splice(0).length, 2)
})

test('fragments on workers return the rows of a standalone node', async (t) => {
  await using standalone = await open(':memory:')
  for (const statement of joinSetup) await Promise.all([standalone.query(statement), admin(statement)])
  const line = await storageOf('line')
  const seven = Uint8Array.of(...storageEnd(line - 1), 1, 0x80, 0, 0, 7)
  await move(seven, rowsEnd(line))
  for (const table of ['pair', 'ha1', 'hb1']) {
    const storage = await storageOf(table)
    await move(storageEnd(storage - 1), storageEnd(storage))
  }
  const texts = (rows: readonly unknown[]) => rows.map(String).sort()
  for (const [i, mode] of ['broadcast', 'shuffle'].entries()) {
    const query = await connect(nodes[i], t)
    await query(`set lattice.distributed_execution = ${mode}`)
    for (let n = 0; n < 60; n++) {
      const sql = joinQuery(new Draw(seed * 1_000_003 + n))
      const asText = `select q::text from (${sql}) q`
      const expected = (await standalone.query(asText, [], { arrays: true })).rows
      assert.deepEqual(texts(await query(asText)), texts(expected), `SEED=${seed}: ${sql}`)
      if (n % 4 === 0) assert.doesNotMatch(String(await query(`explain analyze ${sql}`)), /Ran Locally/, sql)
    }
  }
  for (const { assigned, pool } of nodes) {
    assert.ok(assigned.splice(0).length > 20)
    await until('the end of the grants', 60_000, () => pool.workers.every(({ grants }) => grants.size === 0))
  }
})

test('a worker reads the large values that another node holds', async (t) => {
  for (const statement of largeValues('far', 6)) await admin(statement)
  const storage = await storageOf('far')
  await move(rowsEnd(storage), storageEnd(storage))
  const query = await connect(first, t)
  await query('set lattice.distributed_execution = broadcast')
  const sql = `select id from far where body = repeat('${createHash('md5').update('4').digest('hex')}', 4000)`
  assert.doesNotMatch(String(await query(`explain analyze ${sql}`)), /Ran Locally/)
  assert.deepEqual(await query(sql), [[4]])
  assert.ok(first.assigned.splice(0).length > 0)
})

test('a fragment keeps its rows when their replica leaves the node', async (t) => {
  for (const statement of largeValues('moving', 120)) await admin(statement)
  const sql = postgres({ host, port: second.server.port, user: 'lattice', max: 1 })
  t.after(() => sql.end())
  await sql`set lattice.distributed_execution = broadcast`
  const storage = await storageOf('moving')
  const bodies = new Set<string>()
  for await (const [{ body }] of sql`select body from moving`.cursor(1)) {
    if (bodies.size === 0) await move(storageEnd(storage - 1), storageEnd(storage))
    bodies.add(body)
  }
  assert.equal(bodies.size, 120)
  assert.ok(first.assigned.splice(0).length > 0)
})

test('a query whose worker dies runs on its gateway', async (t) => {
  // A session on the worker would end with it, so this listener keeps its sessions on the ordering thread.
  const server = await PgServer.start({ io: first.io, database: first.database, host, port: 0 })
  const query = await connect({ ...first, server }, t)
  t.after(() => server.stop(0))
  const { pool } = first
  const { assign } = pool
  pool.assign = (...given) => {
    pool.assign = assign
    const number = assign(...given)!
    pool.workers[number - 1].terminate()
    return number
  }
  assert.deepEqual(await query('select count(*)::int, max(id::numeric * id)::text from big'), [
    [150_000, '22500000000'],
  ])
  assert.equal(pool.assign, assign)
})
