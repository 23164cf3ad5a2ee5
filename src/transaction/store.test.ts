/** Both stores report the outcome of `tryDelete`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DbError } from '../base/index.ts'
import { openVolatile } from '../node/store/store.ts'
import { type SimCluster, simCluster } from '../testing/index.ts'
import { ClusterTransaction, type TransactionStore, transact } from './index.ts'

const key = Uint8Array.of(0, 1, 0, 0, 7)
const span = { start: key, end: Uint8Array.of(0, 1, 0, 0, 8) }

/** Runs the simulation until the work has ended. */
async function simulate<T>(cluster: SimCluster, work: Promise<T>): Promise<T> {
  let ended = false
  const result = work.finally(() => (ended = true))
  await cluster.until(() => ended)
  return result
}

/** Returns what `tryDelete` reported, and whether the key is still there. */
async function tryDelete(store: TransactionStore): Promise<{ deleted: boolean; remains: boolean }> {
  const deleted = await new Promise<boolean>((done) => store.tryDelete([key], done))
  let remains = false
  await store.scan(span, () => (remains = true))
  return { deleted, remains }
}

test('tryDelete reports a deletion that failed, and retries one that met a conflict', async (t) => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const put = (store: TransactionStore) => transact(store, (tx) => tx.put(key, key))

  const { store } = cluster.opened(2)!.opened
  await simulate(cluster, put(store))
  const commit = t.mock.method(ClusterTransaction.prototype, 'commit')
  const failNext = (error: DbError) =>
    commit.mock.mockImplementationOnce(() => {
      throw error
    })
  failNext(new DbError('disk_full', 'planted'))
  assert.deepEqual(await simulate(cluster, tryDelete(store)), { deleted: false, remains: true })
  failNext(new DbError('serialization_failure', 'planted'))
  assert.deepEqual(await simulate(cluster, tryDelete(store)), { deleted: true, remains: false })

  const standalone = openVolatile(store.io)
  await simulate(cluster, put(standalone.store))
  standalone.store.standby = true
  assert.deepEqual(await simulate(cluster, tryDelete(standalone.store)), { deleted: false, remains: true })
  standalone.store.standby = false
  assert.deepEqual(await simulate(cluster, tryDelete(standalone.store)), { deleted: true, remains: false })
  await simulate(cluster, standalone.close())
})
