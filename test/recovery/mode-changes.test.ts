/** A table goes through every replication mode and back on a real node with 512 MiB, which is killed during each copy. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import pg from 'pg'
import { launcher, startNode } from '../cluster/node-process.ts'
import { scaled } from '../scale.ts'
import { until } from '../wait.ts'

const count = Number(process.env.ROWS ?? scaled(6_000, 1_000_000))
const limitMs = scaled(120_000, 3_600_000)
const digest = 'select count(*), sum(hashtext(t::text)) from t'
const newestJob = "from lattice_jobs where kind = 'change mode' order by created desc limit 1"

async function start(data: string) {
  const node = await startNode(data, { args: ['--memory', '512MiB'] })
  const pool = new pg.Pool({ connectionString: node.url, idleTimeoutMillis: 0 }).on('error', () => {})
  pool.on('connect', (client) => client.on('error', () => {}))
  const row = async (text: string) => [await pool.query({ text, rowMode: 'array' })].flat().at(-1)!.rows[0]?.join(' ')
  const peakMiB = () => Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))![1]) >> 10
  return { row, peakMiB, kill: () => node.end('SIGKILL') }
}

test(`${count} rows go through every mode and back, with kill -9 during the jobs`, {
  timeout: 4 * limitMs,
}, async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'lattice-modes-'))
  const [data, backup, copy] = ['data', 'backup', 'copy'].map((name) => join(root, name))
  let node = await start(data)
  t.after(() => node.kill().then(() => rmSync(root, { recursive: true })))
  // The check holds a copy at one row for as long as a session has the advisory lock.
  const gate = 'case when id = 3000 then pg_advisory_xact_lock_shared(1) is not null end'
  await node.row(`create table t (id int primary key check (${gate}), n bigint, note text);
    insert into t select i, i * 1000003::bigint, md5(i::text) from generate_series(1, ${count}) i`)
  const expected = await node.row(digest)
  let from = 'consensus'
  let highest = 0
  for (const to of ['quorum', 'consensus', 'stream', 'consensus', 'local', 'consensus']) {
    const began = performance.now()
    const change = `alter table t set (replication = ${to})`
    const peaks: number[] = []
    if (from === 'stream') await node.row(change)
    else {
      node.row('select pg_advisory_lock(1), pg_sleep(3600)').catch(() => {})
      await until('the gate', limitMs, () => node.row("select 1 from pg_locks where locktype = 'advisory'"))
      node.row(change).catch(() => {})
      await until('the copy', limitMs, async () => (await node.row(`select phase ${newestJob}`)) === 'copying')
      if (to === 'quorum') await node.row(`select lattice_backup('${backup}')`)
      // A large copy is killed once more, at an arbitrary point.
      for (const rows of count > 100_000 ? [0, count / 2] : [0]) {
        await until('progress', limitMs, async () => Number(await node.row(`select rows_done ${newestJob}`)) > rows)
        peaks.push(node.peakMiB())
        await node.kill()
        node = await start(data)
      }
      await until('the job', limitMs, async () => (await node.row(`select state ${newestJob}`)) !== 'running')
      assert.equal(
        await node.row(`select state, attempts > 1, rows_done, error ${newestJob}`),
        `succeeded true ${count} `,
      )
    }
    assert.equal(await node.row(digest), expected)
    const peak = Math.max(...peaks, node.peakMiB())
    console.log(`${from} to ${to}: ${Math.round((performance.now() - began) / 1000)} s, ${peak} MiB`)
    highest = Math.max(highest, peak)
    from = to
  }
  await node.kill()
  const restore = spawnSync(launcher, ['restore', '--from', backup, '--data', copy], { encoding: 'utf8' })
  assert.equal(restore.status, 0, restore.stderr)
  node = await start(copy)
  await until('a backup from the middle of a copy to take writes', 30_000, () =>
    node.row('update t set n = n where id = 1 returning id'),
  )
  assert.equal(await node.row(digest), expected)
  assert.ok(highest <= 640, `${highest} MiB`)
})
