/** A node's log stays near its budget while some partitions are quiet, and they lose nothing by it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../testing/index.ts'
import { SimNode, sizes } from '../../testing/sim-node.ts'

test('a quiet partition does not hold the log, however large its last entries are', async (t) => {
  const starts = t.mock.method(SimNode.prototype, 'start')
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(1)
  await db.query('create table item (id int primary key, filler text)')
  await cluster.splitAt('item', 1)
  await cluster.splitAt('item', 100)
  await cluster.settle()
  await db.query("insert into item values (1, repeat('x', 100000))")
  await cluster.crash(3)
  await db.query("insert into item values (2, repeat('x', 100000))")
  const rowBytes = 200_000
  for (let id = 100; id < 100 + (3 * sizes.logBudgetBytes) / rowBytes; id++) {
    await db.query("insert into item values ($1, repeat('x', $2))", [id, rowBytes])
    await cluster.advance('100ms')
  }
  await cluster.advance('15s')
  for (const node of starts.mock.calls.map((call) => call.this as SimNode).filter(({ up }) => up)) {
    const { bytes } = node.opened.opened.host.log.stats()
    assert.ok(bytes <= sizes.logBudgetBytes + sizes.segmentBytes, `node ${node.number} has ${bytes} bytes of log`)
  }
  // What stands for the last entry must not reach the node that has missed it.
  for (const node of [1, 2]) await cluster.crash(node)
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
  await cluster.settle()
  await cluster.transferLeader('item', 3)
  await db.query("insert into item values (3, '')")
  assert.deepEqual((await db.query('select id from item where id < 100')).rows, [{ id: 1 }, { id: 2 }, { id: 3 }])
})
