import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PreparedKeys } from './prepared-keys.ts'

test('a prepare blocks exactly its keys, whether they are sorted or not', () => {
  const sorted = Array.from({ length: 200 }, (_, i) => String(200 + 3 * i))
  for (const keys of [sorted, sorted.toReversed()]) {
    const [all, prepared] = [new PreparedKeys(), { keys, timestamp: 5, transaction: 1 } as never]
    all.add(prepared)
    for (let n = 190; n < 810; n++) {
      const [key, next, end] = [n, n + 1, n + 2].map(String)
      const expected = keys.includes(key) ? prepared : undefined
      assert.equal(all.blocking(key, 5, 2), expected)
      assert.equal(all.among({ transaction: 2, has: (one) => one === key } as never), expected)
      assert.equal(all.blockingSpan(key, end, 5, 2), keys.includes(next) ? prepared : expected)
      assert.equal(all.blocking(key, 4, 2) ?? all.blocking(key, 5, 1) ?? all.blockingSpan(key, end, 4, 2), undefined)
    }
    all.delete(prepared)
    assert.equal(all.size, 0)
  }
})
