/** Two nodes of a simulated cluster that both believe that they replay a standby's archive. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterReplayer } from '../../src/backup/standby/cluster-replayer.ts'
import { encodePosition, positionKey, readPosition } from '../../src/backup/standby/position.ts'
import { simCluster } from '../../src/testing/index.ts'
import { transact } from '../../src/transaction/index.ts'

test('a replayer that was overtaken cannot move the position back', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const run = async <T>(work: Promise<T>): Promise<T> => {
    let isSettled = false
    void Promise.allSettled([work]).then(() => (isSettled = true))
    await cluster.until(() => isSettled)
    return work
  }
  const stores = [1, 2].map((node) => cluster.opened(node).opened.store)
  const position = { repository: 'archive', next: 10, highestStorage: 0 }
  await run(transact(stores[0], async (tx) => void tx.put(positionKey, encodePosition(position))))
  const [slow, fast] = stores.map(
    (store) =>
      new ClusterReplayer({ store, quorum: undefined as never, firstIdentifier: 1, async syncCatalog() {} }, position),
  )
  await run(fast.finish({ ...position, next: 30 }))
  await assert.rejects(run(slow.finish({ ...position, next: 20 })), { sqlstate: '40001' })
  assert.equal(await run(slow.abandon()), 30)
  await run(slow.finish({ ...position, next: 40 }))
  assert.equal((await run(readPosition(stores[1]))).next, 40)
})
