/** A node that stands still, as under SIGSTOP, does not hold up the others. Times are simulated. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../src/testing/index.ts'

test('a lease transfer to a frozen node does not pause writes', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const db = cluster.connect(1)
  await db.query('create table t (n int primary key)')
  await cluster.transferLeader('t', 1)
  const [{ id }] = await cluster.partitionsOf('t')
  cluster.pause(3)
  await cluster.advance('600ms')
  const transfer = cluster.opened(1).opened.controller.changes.run({ kind: 'transfer', partition: id, to: 3 })
  const refused = assert.rejects(transfer, /node 3 is unreachable/)
  const began = cluster.now
  await db.query('insert into t values (1)')
  assert.ok(cluster.now - began < 100, `the write took ${cluster.now - began} ms`)
  await refused
})

test('a backlog of heartbeat responses does not lengthen election timeouts', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const { liveness } = cluster.opened(1).opened.host
  cluster.pause(3)
  await cluster.advance('450ms')
  cluster.resume(3)
  await cluster.advance('120ms')
  assert.ok(liveness.roundTripMicros < 10_000, `${liveness.roundTripMicros} µs`)
})
