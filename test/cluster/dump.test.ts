/** The real pg_dump on three nodes, while transfers change a sharded table. `DUMPS=30` sets the number of runs. */
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { scaled } from '../scale.ts'
import { until } from '../wait.ts'
import { statusOf } from './node-process.ts'
import { connect, ProcessCluster } from './process-cluster.ts'

const skip = spawnSync('pg_dump', ['--version']).status !== 0 && 'pg_dump is not installed'
const dumps = Number(process.env.DUMPS ?? scaled(3, 30))

test('every dump under transfers has the right total', { skip, timeout: 900_000 }, async (t) => {
  const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-dump-')))
  t.after(() => cluster.close())
  await cluster.form(3)
  const clients = await Promise.all([1, 2, 3].map((node) => connect(cluster.node(node))))
  await clients[0].query(
    'create table account (id int primary key, balance int) partition by hash (id) with (shards = 6)',
  )
  await clients[0].query('insert into account select generate_series(0, 299), 100')
  await until(
    'several nodes lead',
    180_000,
    async () =>
      new Set((await statusOf(cluster.node(1))).partitions.map(({ leader }) => leader).filter(Boolean)).size > 1,
  )
  // The first dump may start before any concurrent transfer commits.
  await clients[1].query('update account set balance = balance + sign(id - 1) where id in (0, 299)')
  let isDone = false
  const transfer = async (client, first) => {
    for (let i = first; !isDone; i += 3)
      await client.query(
        `begin; update account set balance = balance - 1 where id = ${i % 150}; update account set balance = balance + 1 where id = ${150 + ((7 * i) % 150)}; commit`,
      )
  }
  const dump = async () => {
    for (let run = 0; run < dumps; run++) {
      const { host, port, user, database } = clients[run % 3]
      const { stdout } = await promisify(execFile)('pg_dump', [`postgres://${user}@${host}:${port}/${database}`])
      const balances = Array.from(stdout.matchAll(/^\d+\t(-?\d+)$/gm), ([, balance]) => Number(balance))
      assert.deepEqual([balances.length, balances.reduce((sum, balance) => sum + balance)], [300, 30_000])
      assert.ok(balances.some((balance) => balance !== 100))
    }
  }
  await Promise.all([dump().finally(() => (isDone = true)), ...clients.map(transfer)])
  await Promise.all(clients.map((client) => client.end()))
})
