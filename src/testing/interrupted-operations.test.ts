/** An operation on the simulated cluster ends although the node that carries it out crashes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from './index.ts'

for (const afterMicros of [1, 300, 1_000, 3_000, 20_000])
  test(`decommission() asks another node when the first crashes after ${afterMicros} µs`, async () => {
    await using cluster = await simCluster({ nodes: 7 })
    cluster.world.schedule(afterMicros, () => void cluster.crash(1))
    await cluster.decommission(2)
    assert.deepEqual(cluster.alive, [3, 4, 5, 6, 7])
  })

test('transferPartition() fails at once when the leader crashes', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const leader = await cluster.leaderOf()
  cluster.world.schedule(1, () => void cluster.crash(leader))
  await assert.rejects(cluster.transferPartition(0, (leader % 3) + 1), { sqlstate: '08006' })
})
