/** Wall clocks beyond the tolerated offset: at start-up, by a step, by drift, and on all nodes at once. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimCluster, simCluster } from './index.ts'

async function twoPartitions(): Promise<SimCluster> {
  const cluster = await simCluster({ nodes: 3 })
  for (const table of ['a', 'b']) await cluster.connect(1).query(`create table ${table} as select 0 as n`)
  await cluster.splitAt('b')
  await cluster.transferLeader('b', 3)
  return cluster
}

/** Writes through each node and expects all of them to read the write at once. */
async function expectFreshReads(cluster: SimCluster, nodes: readonly number[]): Promise<void> {
  for (const writer of nodes) {
    const { rows } = await cluster.connect(writer).query('update b set n = n + 1 returning n')
    for (const reader of nodes)
      assert.deepEqual((await cluster.connect(reader).query('select b.n from a, b')).rows, rows)
  }
}

async function expectSuspended(cluster: SimCluster, direction: string): Promise<void> {
  const message = new RegExp(`the clock of node 3 is \\d+ ms ${direction} the other nodes`)
  await assert.rejects(cluster.connect(3).query('update b set n = -1'), { message })
  await expectFreshReads(cluster, [1, 2])
  await assert.rejects(cluster.transferLeader('b', 3), { message })
  const reports = cluster.log.filter(({ event }) => event === 'clock-out-of-bounds')
  assert.deepEqual(new Set(reports.map(({ node }) => node)), new Set([3]))
}

for (const ms of [5_000, 3_600_000, -5_000]) {
  for (const how of ['starts', 'steps']) {
    test(`a clock that ${how} ${ms} ms off suspends its node until it is corrected`, async () => {
      await using cluster = await twoPartitions()
      if (how === 'starts') await cluster.stop(3)
      cluster.skew(3, ms)
      if (how === 'starts') await cluster.restart(3)
      await cluster.advance('6s')
      await expectSuspended(cluster, ms > 0 ? 'ahead of' : 'behind')
      cluster.skew(3, 0)
      await cluster.advance('1s')
      await cluster.transferLeader('b', 3)
      await expectFreshReads(cluster, cluster.nodes)
    })
  }
}

test('a clock that drifts out of bounds suspends its node, including open transactions', async () => {
  await using cluster = await twoPartitions()
  await using tx = await cluster.connect(3).begin()
  await tx.query('select n from a')
  cluster.drift(3, 50_000)
  await cluster.advance('13s')
  await expectSuspended(cluster, 'ahead of')
  await assert.rejects(tx.query('select n from a'), { sqlstate: '08006' })
})

for (const ms of [3_600_000, -3_600_000]) {
  test(`all nodes resume after all clocks step by ${ms} ms`, async () => {
    await using cluster = await twoPartitions()
    for (const node of cluster.nodes) cluster.skew(node, ms)
    await expectFreshReads(cluster, cluster.nodes)
    for (const node of cluster.nodes) await cluster.crash(node)
    await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
    await cluster.transferLeader('a', 1)
    await cluster.transferLeader('b', 2)
    await expectFreshReads(cluster, cluster.nodes)
  })
}

test('the only replica serves after a restart while the other nodes are down', async () => {
  await using cluster = await simCluster({ nodes: 3, replicas: 1 })
  await cluster.connect(1).query('create table a as select 7 as n')
  await cluster.advance('2s')
  const [holder] = await cluster.replicasOf('a')
  for (const node of cluster.nodes) await cluster.crash(node)
  await cluster.restart(holder)
  assert.deepEqual((await cluster.connect(holder).query('select n from a')).rows, [{ n: 7 }])
})
