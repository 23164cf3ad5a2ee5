import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { DbError } from '../base/index.ts'
import {
  accessExclusive,
  accessShare,
  endWait,
  forUpdate,
  LockOwner,
  LockTable,
  rowConflicts,
  tableConflicts,
} from './lock-table.ts'

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })

const cancelled = new DbError('query_canceled', 'cancelled')

function setUp(): { locks: LockTable; owners: LockOwner[] } {
  return { locks: new LockTable(tableConflicts, String), owners: [1, 2, 3, 4, 5].map((id) => new LockOwner(id)) }
}

test('a cycle that only the order of a queue makes is undone by passing', () => {
  const { locks, owners } = setUp()
  const [a, b, c] = owners
  assert.ok(locks.acquire(a, 't', accessShare) && locks.acquire(c, 'u', accessExclusive))
  assert.ok(!locks.acquire(b, 't', accessExclusive) && !locks.acquire(c, 't', accessShare))
  assert.ok(!locks.acquire(a, 'u', accessShare))
  assert.ok(locks.acquire(c, 't', accessShare))
  assert.throws(() => locks.acquire(c, 't', accessExclusive), { code: 'deadlock_detected' })
})

test('a stronger mode that comes too late goes back without the one held before', () => {
  const { locks, owners } = setUp()
  const [a, b] = owners
  assert.ok(locks.acquire(a, 't', accessShare) && locks.acquire(b, 't', accessShare))
  assert.ok(!locks.acquire(a, 't', accessExclusive))
  locks.release(b, 't')
  endWait(a, cancelled)
  assert.deepEqual(locks.heldBy(a), [{ key: 't', mode: accessShare }])
})

test('whatever is asked for, no two hold what conflicts, nobody waits for nobody, and all come to their end', async () => {
  const step = fc.record({ who: fc.nat(4), key: fc.constantFrom('t', 'u', 'v'), mode: fc.nat(7), ends: fc.nat(7) })
  await fc.assert(
    fc.property(fc.array(step, { size: 'medium' }), (steps) => {
      const { locks, owners } = setUp()
      const waits = (owner: LockOwner) => owner.waiting?.granted === false
      const end = (owner: LockOwner) => {
        endWait(owner, cancelled)
        locks.releaseAll(owner)
      }
      for (const { who, key, mode, ends } of steps) {
        const owner = owners[who]
        try {
          if (ends === 0) end(owner)
          else locks.acquire(owner, owner.waiting?.lock.key ?? key, owner.waiting?.mode ?? mode)
        } catch (error) {
          assert.equal((error as DbError).code, 'deadlock_detected')
        }
        const held = [...locks.held()].filter((h) => h.granted)
        for (const a of held)
          assert.ok(!held.some((b) => a.key === b.key && a.owner !== b.owner && tableConflicts[a.mode] & (1 << b.mode)))
        for (const one of owners.filter(waits)) assert.ok(locks.blockers(one.waiting!).length > 0)
      }
      for (const _ of owners) for (const one of owners) if (!waits(one)) end(one)
      assert.deepEqual([...locks.held()], [])
    }),
    { numRuns: 1000 },
  )
})

test('an owner that waits is given other locks meanwhile, as those that come with a lease, and goes on waiting', () => {
  const rows = new LockTable(rowConflicts, String)
  const [holder, waiter] = [new LockOwner(1), new LockOwner(2)]
  rows.acquire(holder, 'a', forUpdate)
  assert.equal(rows.acquire(waiter, 'a', forUpdate), false)
  assert.equal(rows.tryAcquire(waiter, 'b', forUpdate), true)
  assert.equal(waiter.waiting?.lock.key, 'a')
})
