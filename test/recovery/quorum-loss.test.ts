/** Two of three real nodes are lost during bank transfers, and the runbook recovers the cluster. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { open } from '../../src/client/index.ts'
import { statusOf } from '../cluster/node-process.ts'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { readDirectory } from '../formats/archive.ts'
import { until } from '../wait.ts'
import { runRunbook } from './runbook.ts'

const launcher = resolve(import.meta.dirname, '../../bin/lattice')
const recover = async (data: string, to: string, ...more: string[]) =>
  (await promisify(execFile)(launcher, ['recover', '--data', data, '--to', to, ...more])).stdout

test('the sum holds after two of three disks are lost', async (t) => {
  const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-loss-')))
  t.after(() => cluster.close())
  const [survivor, target] = [cluster.dataOf(2), join(cluster.directory, 'recovered')]
  const query = async (node: number, sql: string) => {
    await using db = await open(cluster.node(node).url)
    return (await db.query(sql)).rows[0]
  }
  const key = join(cluster.directory, 'key')
  writeFileSync(key, Buffer.alloc(32, 1), { mode: 0o600 })
  await cluster.form(3, (node) => ({ args: node === 3 ? ['--key-file', key] : [] }))
  await query(1, `alter system set lattice.split_size = '64kB'`)
  await query(1, 'create table account (id int primary key, balance int, pad text)')
  await query(1, 'insert into account select i, 100, md5(i::text) from generate_series(1, 3000) i')
  await until('a split', 60_000, async () => (await statusOf(cluster.node(2))).partitions.length > 2)
  await using db = await open(cluster.node(1).url)
  let transfers = 0
  const writers = [1, 2, 3].map(async (id) => {
    const sql = `update account set balance = balance + (case id when ${id} then 7 else -7 end) where id in (${id}, ${3000 - id})`
    while (await db.query(sql).catch(() => undefined)) transfers++
  })
  await until('transfers', 60_000, async () => transfers > 100)
  await assert.rejects(recover(survivor, target), /in use|lock/i)
  await cluster.end()
  await Promise.all(writers)
  rmSync(cluster.dataOf(1), { recursive: true })

  await assert.rejects(recover(cluster.dataOf(1), target), /is not the directory of a cluster node/)
  await assert.rejects(recover(survivor, cluster.dataOf(3)), /is not empty/)
  await assert.rejects(recover(cluster.dataOf(3), target), /key/)
  assert.match(await recover(cluster.dataOf(3), target, '--key-file', key), /from node 3.*account/)
  const before = { ...readDirectory(survivor), LOCK: undefined }
  assert.match(await recover(survivor, target), /partition \d+ from node 2.*account[\s\S]*Nothing was changed/)
  assert.deepEqual({ ...readDirectory(survivor), LOCK: undefined }, before)
  assert.deepEqual(readdirSync(target), [])
  const output = await runRunbook('docs/operating/quorum-loss.md', { SURVIVOR: survivor, NEW: target })
  assert.match(Object.values(output).join(), /is transactionally consistent[\s\S]*The cluster is recovered/)
  assert.match(await recover(survivor, target, '--yes'), /already recovered/)

  await assert.rejects(cluster.start(2), /this node is fenced/)
  await cluster.start(2, [], { data: target })
  await assert.rejects(cluster.start(3), /this node is fenced/)
  for (const node of [4, 5]) await cluster.start(node, [2])
  const { total, moved } = await query(
    5,
    'select sum(balance)::int as total, bool_or(balance > 100) as moved from account',
  )
  assert.deepEqual({ total, moved }, { total: 300_000, moved: true })
})
