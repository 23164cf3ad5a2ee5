import assert from 'node:assert/strict'
import { test } from 'node:test'
import { knobs, MemoryAccount } from '../../base/index.ts'
import { LockSet } from './lock-set.ts'
import { Pager } from './pager.ts'

const key = (n: number) => Uint8Array.of(0, 0, 0, 9, n >> 8, n)

test('a bulk set releases a span without visiting it, and takes its keys again', (t) => {
  const locks = new LockSet(new Pager({ spill: undefined, pageMemory: new MemoryAccount() }))
  const lock = (n: number) => locks.set(locks.intern(key(n)), 3, 1)
  const held = () => [99, 100, 150, 199, 200].filter((n) => locks.find(key(n)) >= 0)
  for (let n = 0; n <= knobs.maxHandedOverLocks; n++) lock(n)
  const { mock } = t.mock.method(locks, 'mode')
  locks.releaseSpan({ start: key(100), end: key(200) })
  assert.equal(mock.callCount(), 0)
  assert.deepEqual(held(), [99, 200])
  lock(150)
  assert.deepEqual(held(), [99, 150, 200])
  locks.releaseSpan({ start: key(150), end: undefined })
  assert.deepEqual(held(), [99])
  assert.equal(locks.mayHoldIn({ start: key(60_000), end: undefined }), false)
})
