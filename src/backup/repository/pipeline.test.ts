import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryAccount } from '../../base/index.ts'
import { collect, pipelined } from './pipeline.ts'

const items = Array.from({ length: 50 }, (_, i) => i)

/** Returns the most items that the transfers had started and not consumed. */
async function mostHeld(transfers: number, shared: MemoryAccount) {
  let [held, most] = [0, 0]
  const work = async (item: number) => {
    most = Math.max(most, ++held)
    return item
  }
  const consume = async () => {
    const seen: number[] = []
    for await (const item of pipelined(items, 4, work, shared, 1)) {
      seen.push(item)
      held--
    }
    assert.deepEqual(seen, items)
  }
  await Promise.all(Array.from({ length: transfers }, consume))
  return most
}

test('concurrent transfers share one bound, and each still has a part in flight', async () => {
  const shared = new MemoryAccount(8)
  assert.equal(await mostHeld(1, shared), 4)
  for (const transfers of [2, 5, 30]) assert.ok((await mostHeld(transfers, shared)) <= 8 + transfers, `${transfers}`)
  assert.equal(shared.used, 0)
})

test('a transfer that fails or is abandoned releases its parts', async () => {
  const shared = new MemoryAccount(8)
  const fail = (item: number) => (item === 9 ? Promise.reject(new Error('damaged')) : Promise.resolve(item))
  await assert.rejects(collect(pipelined(items, 4, fail, shared, 1)), /damaged/)
  for await (const item of pipelined(items, 4, fail, shared, 1)) if (item === 2) break
  assert.equal(shared.used, 0)
})
