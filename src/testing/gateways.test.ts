/** What one node does in its memory, and a cluster has to ask other nodes for. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from './index.ts'

test('setval beside setval: the later one is not taken for the earlier', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(2)
  await db.query('create sequence s')
  cluster.delay('20ms')
  // The first does not come back for its work.
  const first = assert.rejects(db.query("select setval('s', 100)"))
  await cluster.advance('1ms')
  await db.query("select pg_terminate_backend(pid) from pg_stat_activity where query like 'select setval%'")
  await first
  await db.query("select setval('s', 200)")
  assert.deepEqual((await db.query("select nextval('s')::int as n")).rows, [{ n: 201 }])
})
