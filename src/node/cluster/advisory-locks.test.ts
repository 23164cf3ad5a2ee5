/** Advisory locks while the node that keeps them changes, or forgets them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimCluster, simCluster } from '../../testing/index.ts'
import { SimNode } from '../../testing/sim-node.ts'

async function isFree(cluster: SimCluster, node: number, key: number): Promise<unknown> {
  return (await cluster.connect(node).query('select pg_try_advisory_xact_lock($1) as free', [key])).rows[0].free
}

test('a gateway whose route names a former leader finds the present one', async (t) => {
  const starts = t.mock.method(SimNode.prototype, 'start')
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const leader = await cluster.leaderOf()
  const [gateway, former] = cluster.nodes.filter((node) => node !== leader)
  const { router } = starts.mock.calls.map((c) => c.this as SimNode).find((n) => n.number === gateway)!.opened
    .opened.host
  const find = router.find.bind(router)
  t.mock.method(router, 'find', (key: Uint8Array) => ({ ...find(key)!, leader: former }))
  assert.equal(await isFree(cluster, gateway, 1), true)
})

for (const replicas of [1, 3])
  test(`a lock is still held after its keeper has restarted, with ${replicas} replicas`, async () => {
    await using cluster = await simCluster({ nodes: 3, replicas, seed: 1 })
    const leader = await cluster.leaderOf()
    const [gateway, other] = cluster.nodes.filter((node) => node !== leader)
    await using holder = await cluster.connect(gateway).begin()
    await holder.query('select pg_advisory_xact_lock(1)')
    await cluster.crash(leader)
    await cluster.restart(leader)
    assert.equal(await isFree(cluster, other, 1), false)
    const waiting = cluster.connect(other).query('select pg_advisory_xact_lock(1)')
    await cluster.advance('15s')
    await holder.rollback()
    await waiting
    await cluster.advance('1s')
    assert.equal(await isFree(cluster, leader, 1), true)
  })

test('a wait that was given up is in the way of nobody', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  for (const node of cluster.nodes) {
    await using holder = await cluster.connect(1).begin()
    await using quitter = await cluster.connect(node).begin()
    await holder.query('select pg_advisory_xact_lock(1), pg_advisory_xact_lock(2)')
    await quitter.query('select pg_advisory_xact_lock(3)')
    await quitter.script("set local lock_timeout = '100ms'; savepoint s")
    for (const key of [1, 2, 1]) {
      await assert.rejects(quitter.query('select pg_advisory_xact_lock($1)', [key]), { code: 'lock_not_available' })
      await quitter.query('rollback to s')
    }
    // No deadlock, once word has come that it waits no more.
    await cluster.advance('10ms')
    const ended = cluster.advance('2s').then(() => quitter.rollback())
    await Promise.all([holder.query('select pg_advisory_xact_lock(3)'), ended])
    await holder.rollback()
    await cluster.advance('1s')
    for (const key of [1, 2, 3]) assert.equal(await isFree(cluster, 2, key), true)
  }
})
