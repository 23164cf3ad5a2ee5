/** A stall of less than a second aborts no transaction, and a lock never comes back after another transaction has had it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../src/testing/index.ts'

async function lockedAt(gateway: number) {
  const cluster = await simCluster({ nodes: 3 })
  await cluster.connect(1).script('create table t (k int primary key, v int); insert into t values (1, 0), (2, 0)')
  await cluster.advance('1s')
  const tx = await cluster.connect(gateway).begin()
  await tx.script('select from t where k = 1 for update; update t set v = 1 where k = 2')
  return { cluster, tx }
}

for (const [name, gateway, stalled] of [
  ['a gateway without a lease', 3, [3]],
  ['a gateway that is the leaseholder', 1, [1]],
  ['the leaseholder of another gateway', 3, [1]],
  ['both followers', 3, [2, 3]],
] as const)
  test(`a transaction keeps its row locks through a stall of ${name}`, async () => {
    const { cluster, tx } = await lockedAt(gateway)
    await using _ = cluster
    for (const node of stalled) cluster.pause(node)
    await cluster.advance('950ms')
    for (const node of stalled) cluster.resume(node)
    await cluster.advance('2s')
    await assert.rejects(cluster.connect(2).query('select from t where k = 1 for update nowait'), { sqlstate: '55P03' })
    await tx.commit()
  })

for (const moves of [false, true])
  test(`a lock is lost if another transaction has had it: ${moves ? 'at an earlier' : 'at the new'} leaseholder`, async () => {
    const { cluster, tx } = await lockedAt(1)
    await using _ = cluster
    cluster.partition([1], [2, 3])
    await cluster.connect(2).query('select from t where k = 1 for update')
    // The release of that lock may still be on its way.
    await cluster.advance('50ms')
    if (moves) {
      const [replica] = cluster.opened(2).opened.host.replicas.values()
      const next = replica.serving ? 3 : 2
      for (const one of cluster.opened(5 - next).opened.host.replicas.values()) one.transfer(next)
      await cluster.advance('100ms')
    }
    cluster.heal()
    await cluster.advance('1s')
    await assert.rejects(tx.commit(), { sqlstate: '40001' })
  })

test("late news of a gateway's restart releases only the locks of its earlier incarnation", async () => {
  const { cluster, tx } = await lockedAt(3)
  await using _ = cluster
  const { store } = cluster.opened(1).opened
  const news = []
  for (const name of ['forgetNode', 'noteRestart']) {
    const tell = store[name].bind(store)
    store[name] = (node) => void news.push(() => tell(node))
  }
  await cluster.crash(3)
  await tx.rollback().catch(() => {})
  await cluster.restart(3)
  const later = await cluster.connect(3).begin()
  await later.query('update t set v = 2 where k = 2')
  await cluster.until(() => news.length > 0)
  Reflect.deleteProperty(store, 'forgetNode')
  news.at(-1)()
  await cluster.advance('100ms')
  await cluster.connect(2).query('select from t where k = 1 for update nowait')
  await later.commit()
})
