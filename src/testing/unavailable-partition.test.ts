import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from './index.ts'

test('a write without a majority names the partition and its unreachable replicas', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(1)
  await db.query('create table t (id int primary key)')
  await cluster.crash(2)
  await cluster.crash(3)
  await cluster.advance('1s')
  await assert.rejects(db.query('insert into t values (1)'), {
    code: 'connection_failure',
    message: /^partition \d+ is unavailable: 1 of 3 replicas reachable \(unreachable nodes: 2, 3\)$/,
  })
})
