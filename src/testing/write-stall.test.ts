import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from './index.ts'

test('a commit outlasts write stalls that each end in a gap of the lease', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await cluster.connect(1).query('create table t (id int primary key)')
  await cluster.splitAt('t')
  const leader = await cluster.leaderOf('t')
  const { engine, store, host } = cluster.opened(leader).opened
  const tx = await cluster.connect((leader % 3) + 1).begin()
  await tx.query('insert into t values (1), (2)')
  let [stalls, gapEnd] = [0, 0]
  for (const replica of host.replicas.values()) {
    const holdsLease = replica.holdsLease.bind(replica)
    replica.holdsLease = (at) => cluster.now >= gapEnd && holdsLease(at)
  }
  Object.defineProperty(engine, 'stalled', { get: () => stalls < 3 })
  engine.unstalled = async () => {
    const stall = stalls
    await new Promise<void>((done) => store.io.tasks.after(4_000, done))
    stalls = Math.max(stalls, stall + 1)
    gapEnd = cluster.now + 100
  }
  await tx.commit()
  assert.equal(stalls, 3)
  assert.deepEqual(await cluster.connect(1).sql`select id from t order by 1`, [{ id: 1 }, { id: 2 }])
})
