/** Sessions on simulated worker threads. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setKnobs } from '../../src/base/index.ts'
import { SimNodes } from './swarm/sim-nodes.ts'

test('a transaction that leaves its worker while the clock is wrong fails, and the node survives', async () => {
  const cluster = new SimNodes('1', { count: 3, threads: 2 })
  await cluster.world.run(async () => {
    await cluster.start()
    const { client, io } = cluster.nodes[1]
    const blocks = await Promise.all([1, 2, 3].map(() => client!.begin()))
    io.clock.wallOffsetMicros = 3_600_000_000
    await cluster.sleep(2_000)
    const results = await Promise.allSettled(blocks.map((tx) => tx.query('savepoint s')))
    assert.ok(results.some((one) => one.status === 'rejected' && one.reason.sqlstate === '57P03'))
    io.clock.wallOffsetMicros = 0
    await cluster.sleep(5_000)
    assert.deepEqual((await client!.query('select 1 as one')).rows, [{ one: 1 }])
  })
})

test('a transaction without writes or row locks ends although it holds a span lock', async (t) => {
  setKnobs({ spanLockRequests: 1 })
  t.after(() => setKnobs())
  const cluster = new SimNodes('1', { count: 3, threads: 2 })
  await cluster.world.run(async () => {
    await cluster.start()
    const { client, opened } = cluster.nodes[1]
    await client!.script('create table t (id int primary key, n int); insert into t values (1, 0), (2, 0), (3, 0)')
    await cluster.sleep(2_000)
    for (let n = 1; n <= 3; n++) {
      await Promise.all([1, 2, 3].map((id) => client!.query('insert into t values ($1) on conflict do nothing', [id])))
      await cluster.sleep(100)
      await cluster.nodes[0].client!.query('update t set n = $1', [n])
      const read = () =>
        client!.transaction((tx) => tx.query('select min(n) as n from t'), { isolation: 'repeatable read' })
      const open = [...opened!.opened.store.active].length
      for (const { rows } of await Promise.all([1, 2, 3].map(read))) assert.deepEqual(rows, [{ n }])
      assert.equal(open, 0)
    }
  })
})
