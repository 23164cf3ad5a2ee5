/** A rolling upgrade of three real nodes under load, from the previous release: forward, back, forward, finalize. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { ProcessCluster, until } from '../cluster/process-cluster.ts'
import { Writers } from '../cluster/writers.ts'
import { runRunbook } from './runbook.ts'

const previousCommit = '502167d6'
const root = resolve(import.meta.dirname, '../..')
const hasHistory = spawnSync('git', ['cat-file', '-e', `${previousCommit}^{commit}`], { cwd: root }).status === 0
const skip = !hasHistory && 'git history: the clone is shallow'

function checkOutPrevious(directory: string): string {
  const archive = execFileSync('git', ['archive', previousCommit, 'bin', 'src', 'package.json'], {
    cwd: root,
    maxBuffer: 1 << 28,
  })
  execFileSync('tar', ['-x', '-C', directory], { input: archive })
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'))
  return join(directory, 'bin/lattice')
}

test('a rolling upgrade is reversible until it is finalized', { skip }, async (t) => {
  const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-upgrade-')))
  const previous = checkOutPrevious(cluster.directory)
  const serving = new Set([1, 2, 3])
  const writers = new Writers('w', () => [...serving].map((node) => cluster.node(node).url))
  t.after(async () => {
    await Promise.all([cluster.end(), writers.stop().catch(() => {})])
    await cluster.close()
  })
  const query = async (node: number, sql: string) => {
    await using db = await open(cluster.node(node).url)
    return (await db.query(sql)).rows
  }
  const makesProgress = (before = writers.acknowledged) =>
    until('writes', 60_000, async () => writers.acknowledged > before + 20)
  /** As behind a load balancer, clients leave a node before it stops. */
  const restart = async (
    node: number,
    launcher: string | undefined,
    meanwhile?: () => Promise<void>,
  ): Promise<void> => {
    serving.delete(node)
    await makesProgress()
    await cluster.node(node).end()
    await meanwhile?.()
    await cluster.start(node, [], { launcher, args: [] })
    serving.add(node)
    await makesProgress()
  }
  await cluster.form(3, () => ({ launcher: previous }))
  await query(1, 'create table w (n int primary key)')
  await query(1, 'create table q (n int primary key) with (replication = quorum)')
  await query(1, 'insert into q values (1)')
  writers.start(3)

  for (const node of [1, 2]) await restart(node, undefined)
  await assert.rejects(query(1, 'select lattice_finalize_upgrade()'), /node 3 runs an earlier release/)
  const reporting = await query(1, 'select distinct node_id from lattice_logs order by 1')
  assert.deepEqual(reporting, [{ node_id: 1 }, { node_id: 2 }])
  await assert.rejects(query(1, 'select lattice_cpu_profile(3, 1)'), /a release without diagnostics/)
  const key = join(cluster.directory, 'key')
  writeFileSync(key, Buffer.alloc(32, 1), { mode: 0o600 })
  const encrypted = { launcher: undefined, args: ['--key-file', key, '--encrypt-existing'] }
  await restart(3, undefined, () => assert.rejects(cluster.start(3, [], encrypted), /until the upgrade is finalized/))
  const backup = `select lattice_backup('${join(cluster.directory, 'backup')}')`
  for (const sql of ['create publication p', "alter system set work_mem = '8MB'", backup])
    await assert.rejects(query(2, sql), { sqlstate: '55000', hint: /lattice upgrade finalize/ }, sql)
  await query(3, 'create index concurrently on w ((n + 1))')
  await query(3, 'checkpoint')
  for (const node of [3, 1, 2]) await restart(node, previous)
  for (const node of [2, 3, 1]) await restart(node, undefined)

  const { url, httpPort } = cluster.node(2)
  const output = await runRunbook('docs/operating/upgrading.md', { URL: url, HTTP: `127.0.0.1:${httpPort}` })
  assert.match(output['Rolling upgrades'], /cluster version 2[\s\S]*finalized at cluster version 3/)
  await query(3, 'create publication p')
  await makesProgress()
  await writers.stop()
  assert.deepEqual(writers.errors, [])
  const rows = await query(1, 'select (select count(*)::int from w) as w, (select count(*)::int from q) as q')
  assert.deepEqual(rows, [{ w: writers.acknowledged, q: 1 }])

  await cluster.node(3).end()
  await assert.rejects(cluster.start(3, [], { launcher: previous }), /has format 3, not format 2/)
  await assert.rejects(cluster.start(4, [1], { launcher: previous }), /accepts cluster versions 3 to 3/)
})
