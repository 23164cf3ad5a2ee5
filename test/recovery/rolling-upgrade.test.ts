/** A rolling upgrade of three real nodes under load, from the previous release: forward, back, forward, finalize. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import { previousRelease, version } from '../../src/base/index.ts'
import { open } from '../../src/client/index.ts'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { Writers } from '../cluster/writers.ts'
import { until } from '../wait.ts'
import { runRunbook } from './runbook.ts'

const previousCommit = previousRelease.commit
const root = resolve(import.meta.dirname, '../..')

/** Fails in a shallow clone: `git fetch --unshallow` gets the commit. */
function checkOutPrevious(directory: string): string {
  const archive = execFileSync('git', ['archive', previousCommit, 'bin', 'src', 'package.json'], {
    cwd: root,
    maxBuffer: 1 << 28,
  })
  execFileSync('tar', ['-x', '-C', directory], { input: archive })
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'))
  return join(directory, 'bin/lattice')
}

test('a rolling upgrade is reversible until it is finalized', async (t) => {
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
  const backup = `select lattice_backup('${join(cluster.directory, 'backup')}')`
  await query(1, backup)
  writers.start(3)

  for (const node of [1, 2]) await restart(node, undefined)
  await assert.rejects(query(1, 'select lattice_finalize_upgrade()'), /node 3 runs an earlier release/)
  const versions = async () =>
    String((await query(1, 'select version from lattice_nodes order by node_id')).map((row) => row.version))
  await until(
    'each node to report its release',
    60_000,
    async () => (await versions()) === `${version},${version},0.0.1`,
  )
  await query(2, backup)
  await restart(3, undefined)
  await query(2, 'create publication p')
  await query(3, backup)
  await query(3, 'create index concurrently on w ((n + 1))')
  await query(3, 'checkpoint')
  for (const node of [3, 1, 2]) await restart(node, previous)
  await query(1, backup)
  for (const node of [2, 3, 1]) await restart(node, undefined)

  const { url, httpPort } = cluster.node(2)
  const output = await runRunbook('docs/operating/upgrading.md', { URL: url, HTTP: `127.0.0.1:${httpPort}` })
  assert.match(output['Rolling upgrades'], /cluster version 3[\s\S]*finalized at cluster version 4/)
  await query(3, backup)
  await makesProgress()
  await writers.stop()
  assert.deepEqual(writers.errors, [])
  const rows = await query(1, 'select (select count(*)::int from w) as w, (select count(*)::int from q) as q')
  assert.deepEqual(rows, [{ w: writers.acknowledged, q: 1 }])

  await cluster.node(3).end()
  await assert.rejects(cluster.start(3, [], { launcher: previous }), /has format \d+, not format \d+|unknown format/)
  await assert.rejects(cluster.start(4, [1], { launcher: previous }), /accepts cluster versions 4 to 4/)
})
