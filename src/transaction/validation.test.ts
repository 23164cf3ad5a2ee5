import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openStore } from '../node/store/store.ts'
import { LsmEngine } from '../storage/lsm/lsm-engine.ts'
import { SimWorld } from '../testing/index.ts'
import { forUpdate, LockOwner } from './lock-table.ts'
import { settle } from './transact.ts'

const keyOf = (n: number): Uint8Array => Uint8Array.of(0, 1, 0, 0, n)

test('a standalone commit fails if a writer without locks has changed a locked row, and searches only then', async (t) => {
  const world = new SimWorld('validation')
  const io = world.node(world.disk())
  await world.run(async () => {
    const { store, engine, close } = await openStore({ io, directory: '/data' })
    // The first validation begins to track keys, after its row has changed.
    for (const [changed, isFlushed] of [[1], [2], [1], [2], [1, true], [2, true]] as const) {
      const tx = store.begin(new LockOwner(1), 'read committed')
      tx.lockRow(keyOf(1), forUpdate)
      tx.put(keyOf(1), keyOf(1))
      await store.put(keyOf(changed), keyOf(changed))
      if (isFlushed) await engine.flush()
      const { mock } = t.mock.method(LsmEngine.prototype, 'get')
      const outcome = await settle(tx, () => tx.commit()).then(
        () => 'committed',
        (error) => error.code,
      )
      assert.deepEqual(
        [outcome, mock.callCount() > 0],
        changed === 1 ? ['serialization_failure', true] : ['committed', false],
      )
      mock.restore()
    }
    await close()
  })
})
