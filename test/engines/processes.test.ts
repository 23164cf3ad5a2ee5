/** Real processes on each backend: kill -9, a full disk, and a cluster. KILLS=5 repeats the kills. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { startNode, statusOf } from '../cluster/node-process.ts'
import { scaled } from '../scale.ts'
import { chosenAdapters } from './bindings.ts'
import { newDirectory } from './open-engine.ts'

const reused = [
  ['cluster/kill.test.ts', 'kill -9 loses nothing'],
  ['bad-input/disk.test.ts', 'a full disk: writes fail'],
  ['bad-input/disk.test.ts', 'a node starts on a full disk'],
  ['cluster/failover.test.ts', 'kill -9 of the leader'],
]

for (const engine of chosenAdapters) {
  for (const [file, pattern] of scaled(engine === 'rocksdb' ? [reused[1]] : [], reused)) {
    test(`${engine}: ${pattern}`, (t) => {
      const args = [
        '--test',
        '--test-reporter=tap',
        `--test-name-pattern=^${pattern}`,
        join(import.meta.dirname, '..', file),
      ]
      const env = { KILLS: '1', ...process.env, NODE_TEST_CONTEXT: undefined, TEST_ENGINE: engine }
      const { status, stdout } = spawnSync(process.execPath, args, { env, encoding: 'utf8' })
      assert.equal(status, 0, stdout)
      const skipped = /# SKIP (.*)/.exec(stdout)
      if (skipped) t.skip(skipped[1])
      else assert.ok(stdout.includes(`ok 1 - ${pattern}`), stdout)
    })
  }

  test(`${engine}: kill -9 during flushes loses nothing`, { timeout: 120_000 }, async (t) => {
    const data = newDirectory()
    let acknowledged = 0
    for (let round = 0; ; round++) {
      const node = await startNode(data, { args: round === 0 ? ['--engine', engine] : [] })
      t.after(() => node.end('SIGKILL'))
      await using db = await open(node.url)
      await db.query('create table if not exists t (batch int, n int, body text, primary key (batch, n))')
      const { rows } = await db.query('select batch, count(*)::int from t group by 1 order by 1')
      assert.deepEqual(
        rows,
        Array.from({ length: acknowledged }, (_, batch) => ({ batch, count: 10_000 })),
      )
      if (round === scaled(1, 3)) return
      const insert = 'insert into t select $1::int, n, md5(n::text) from generate_series(1, 10000) n'
      await db.query(insert, [acknowledged++])
      await db.query('checkpoint')
      await db.query(insert, [acknowledged++])
      const checkpoint = db.query('checkpoint').catch(() => undefined)
      // Kills a little later in each round, once the flush has begun or ended.
      for (let seen = 0; seen <= 2 * round;) {
        const status = (await statusOf(node)).engine
        if (status.memtables > 1 || status.memtableEntries < 10_000) seen++
      }
      await node.end('SIGKILL')
      await checkpoint
    }
  })
}
