/** Sessions on simulated worker threads. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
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
