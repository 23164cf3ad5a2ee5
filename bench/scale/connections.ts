/**
 * Peak resident memory of a real node that holds many connections, some of them busy. Linux only.
 *
 *   node bench/scale/connections.ts [--connections 10000] [--active 1000] [--seconds 30] [--nodes 3] [--launcher FILE]
 *
 * `--launcher` is the `lattice` command of an installed package. A checkout also holds a TypeScript loader in memory.
 *
 * All clients connect to node 1. Every connection reads a row before and after the load. Each active one runs 80 % reads
 * and 20 % updates of its own row without pause, so it knows every result in advance.
 */

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type pg from 'pg'
import { connect, ProcessCluster } from '../../test/cluster/process-cluster.ts'
import { Options } from '../report.ts'
import { record } from '../results.ts'

const targetMiB = 700
/** Stays below the listen backlog. */
const batch = 200

const options = new Options(process.argv.slice(2))
const connections = options.number('connections', 10_000)
const active = Math.min(connections, options.number('active', 1_000))
const seconds = options.number('seconds', 30)
const nodes = options.number('nodes', 3)

const directory = mkdtempSync(join(tmpdir(), 'lattice-connections-'))
const cluster = new ProcessCluster(directory)
const clients: pg.Client[] = []
const balances = new Array<number>(connections).fill(0)

function memoryMiB(field: 'VmRSS' | 'VmHWM'): number {
  const status = readFileSync(`/proc/${cluster.node(1).pid}/status`, 'utf8')
  return Math.round(Number(new RegExp(`${field}:\\s*(\\d+)`).exec(status)![1]) / 1024)
}

async function read(id: number): Promise<void> {
  const text = 'select owner, balance from account where id = $1'
  const { rows } = await clients[id].query({ name: 'read', text, values: [id] })
  assert.deepEqual(rows, [{ owner: `owner ${id}`, balance: balances[id] }])
}

async function update(id: number): Promise<void> {
  const text = 'update account set balance = balance + 1 where id = $1 returning balance'
  const { rows } = await clients[id].query({ name: 'update', text, values: [id] })
  assert.deepEqual(rows, [{ balance: ++balances[id] }])
}

async function forAll(work: (id: number) => Promise<void>): Promise<void> {
  for (let first = 0; first < connections; first += batch)
    await Promise.all(Array.from({ length: Math.min(batch, connections - first) }, (_, i) => work(first + i)))
}

/** Returns the number of statements. */
async function runLoad(): Promise<number> {
  const end = performance.now() + seconds * 1000
  let statements = 0
  const loop = async (id: number): Promise<void> => {
    for (let turn = id; performance.now() < end; turn++, statements++) await (turn % 5 === 0 ? update : read)(id)
  }
  await Promise.all(Array.from({ length: active }, (_, id) => loop(id)))
  return statements
}

try {
  const config = join(directory, 'node.json')
  writeFileSync(config, JSON.stringify({ limits: { connections: connections + 10 } }))
  await cluster.form(nodes, () => ({ args: ['--config', config], launcher: options.text('launcher') }))
  const admin = await connect(cluster.node(1))
  await admin.query('create table account (id int primary key, owner text, balance int)')
  await admin.query(`insert into account select g, 'owner ' || g, 0 from generate_series(0, ${connections - 1}) g`)
  const empty = memoryMiB('VmRSS')
  await forAll(async (id) => {
    clients[id] = await connect(cluster.node(1))
    await read(id)
  })
  const idle = memoryMiB('VmRSS')
  const statements = await runLoad()
  await forAll(read)
  const peak = memoryMiB('VmHWM')
  const sessions = await admin.query('select count(*)::int from pg_stat_activity where datname is not null')
  assert.ok(sessions.rows[0].count > connections, 'all connections are still open')
  await Promise.all([admin, ...clients].map((client) => client.end()))
  console.log(`${connections} connections to 1 of ${nodes} nodes, ${active} active for ${seconds} s`)
  console.log(`${statements} statements under load, all results correct`)
  console.log(`resident memory: ${empty} MiB before connecting, ${idle} MiB connected`)
  record({ row: `Peak memory with ${connections} connections, ${active} active`, ours: peak, unit: 'MiB' })
  console.log(`peak: ${peak} MiB (target: under ${targetMiB} MiB${peak < targetMiB ? '' : ', missed'})`)
} finally {
  await cluster.close()
}
