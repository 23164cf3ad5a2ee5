/** Quorum tables through the life of a data directory: a crash, conversion to a cluster, and a restore from a backup. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { EventStore } from '../../src/client/events/index.ts'
import { open } from '../../src/client/index.ts'
import { rowsOf } from '../sql/quorum/rows.ts'
import { until } from '../wait.ts'
import { startNode, statusOf } from './node-process.ts'
import { ProcessCluster } from './process-cluster.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-quorum-disks-'))
const cluster = new ProcessCluster(directory)
after(() => cluster.close())

async function on(node: number, text: string, level = 'quorum'): Promise<string> {
  await using db = await open(`${cluster.node(node).url}?lattice.consistency=${level}`)
  return String(await rowsOf(db)(text))
}

/** Retries while a busy machine makes nodes look down. */
async function countAtAll(node: number): Promise<string> {
  let count = ''
  await until('all replicas', 60_000, async () => (count = await on(node, 'select count(*) from q', 'all')) !== '')
  return count
}

const holds = (node: number, expected: string): Promise<void> =>
  until(
    `node ${node} to hold ${expected}`,
    90_000,
    async () => (await on(node, 'select live_rows, tombstones from lattice_tombstones')) === expected,
  )

test('rows survive a crash, a program that uses only events, and the conversion to a cluster', {
  timeout: 200_000,
}, async () => {
  const standalone = await startNode(cluster.dataOf(1))
  try {
    await using db = await open(standalone.url)
    await db.query('create table q (id int primary key) with (replication = quorum)')
    await db.query('insert into q select generate_series(1, 1000)')
  } finally {
    await standalone.end('SIGKILL')
  }
  // Enough data to flush the memtable and release log segments.
  const events = await EventStore.open('filler', { at: cluster.dataOf(1) })
  for (let i = 0; i < 100; i++) await events.append({ filler: randomBytes(256 * 1024).toString('hex') })
  await events.close()

  await cluster.form(3)
  await holds(3, '1000 0')
  assert.equal(await countAtAll(2), '1000')
})

test('a restored disk is refused, and its replacement does not bring back purged rows', {
  timeout: 200_000,
}, async () => {
  const backup = join(directory, 'backup')
  await cluster.node(3).end('SIGTERM')
  cpSync(cluster.dataOf(3), backup, { recursive: true })
  await cluster.start(3, [1])
  await until('the delete', 60_000, async () => (await on(1, 'delete from q where id > 10', 'all')) === '')
  for (const node of [1, 2, 3]) await holds(node, '10 0')
  await cluster.node(3).end('SIGKILL')
  rmSync(cluster.dataOf(3), { recursive: true })
  cpSync(backup, cluster.dataOf(3), { recursive: true })
  const refusal = await cluster.start(3, [1]).then(
    (node) => node.ended.then(() => node.log()),
    (error: Error) => error.message,
  )
  assert.match(refusal, /its directory is an old copy/)

  await cluster.start(4, [1])
  await until('node 3 to count as dead', 60_000, async () => {
    const { members } = await statusOf(cluster.node(1))
    return members.some(({ node, state }: { node: number; state: string }) => node === 3 && state === 'dead')
  })
  await until('node 4 to take data', 60_000, async () => {
    return (await on(1, 'select state from lattice_nodes where node_id = 4')) === 'write'
  })
  const launcher = resolve(import.meta.dirname, '../../bin/lattice')
  await promisify(execFile)(launcher, ['decommission', '3', '--http', `127.0.0.1:${cluster.node(1).httpPort}`])
  await holds(4, '10 0')
  assert.equal(await countAtAll(4), '10')
})
