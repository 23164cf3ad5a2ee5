import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { DbError, MemoryAccount, setKnobs } from '../base/index.ts'
import { keyText } from './buffer/key-text.ts'
import { LockSet } from './buffer/lock-set.ts'
import { Pager } from './buffer/pager.ts'
import { endWait, forUpdate, LockOwner, LockTable, rowConflicts } from './lock-table.ts'
import { RowLockTable } from './row-lock-table.ts'

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })

const cancelled = new DbError('query_canceled', 'cancelled')
const keyOf = (n: number): Uint8Array => Uint8Array.of(0, 0, 0, 9, n >> 8, n)
const textOf = (n: number): string => keyText(keyOf(n), 0, 6)
const newSet = (): LockSet => new LockSet(new Pager({ spill: undefined, pageMemory: new MemoryAccount() }))

function outcome(request: () => boolean): boolean | string {
  try {
    return request()
  } catch (error) {
    return (error as DbError).code
  }
}

/** One transaction, in the table under test and in one that has an entry for every lock. */
class Twin {
  readonly owner: LockOwner
  readonly model: LockOwner
  locks = newSet()

  constructor(id: number) {
    this.owner = new LockOwner(id)
    this.model = new LockOwner(id)
  }
}

const step = fc.record({
  who: fc.nat(3),
  row: fc.nat(7),
  mode: fc.nat(3),
  action: fc.constantFrom('lock', 'lock', 'lock', 'lock', 'try', 'try', 'unlock', 'downgrade', 'end'),
})

test('implicit locks are granted, refused, queued and deadlocked exactly as entries are', (t) => {
  t.after(() => setKnobs())
  const run = fc.record({
    slots: fc.constantFrom(1, 4, 1024),
    explicitRowLocks: fc.constantFrom(0, 2, 1024),
    keptLockEntries: fc.constantFrom(0, 256),
    steps: fc.array(step, { minLength: 20, maxLength: 120, size: 'max' }),
  })
  fc.assert(
    fc.property(run, ({ slots, steps, ...values }) => {
      setKnobs(values)
      const [rows, entries] = [new RowLockTable(slots), new LockTable(rowConflicts, String)]
      const twins = [1, 2, 3, 4].map((id) => new Twin(id))
      const end = (twin: Twin): void => {
        for (const one of [twin.owner, twin.model]) endWait(one, cancelled)
        rows.releaseSet(twin.owner, twin.locks)
        entries.releaseAll(twin.model)
        twin.locks = newSet()
      }
      for (let { who, row, mode, action } of steps) {
        const { owner, model, locks } = twins[who]
        if (owner.waiting !== undefined && action !== 'end')
          [row, mode, action] = [owner.waiting.lock.key.charCodeAt(5), owner.waiting.mode, 'lock']
        const [key, text] = [keyOf(row), textOf(row)]
        const id = locks.find(key)
        if (action === 'end') end(twins[who])
        else if (action === 'unlock' && id >= 0) {
          locks.release(id)
          rows.unlock(owner, locks, id)
          entries.release(model, text)
        } else if (action === 'downgrade' && id >= 0 && locks.mode(id) > mode) {
          locks.set(id, mode, 0)
          rows.downgrade(owner, text, mode)
          entries.downgrade(model, text, mode)
        } else if (locks.modeOf(key) < mode) {
          const isTry = action === 'try'
          const expected = outcome(() => entries[isTry ? 'tryAcquire' : 'acquire'](model, text, mode))
          assert.equal(
            outcome(() => rows[isTry ? 'tryLock' : 'lock'](owner, locks, key, mode)),
            expected,
          )
          if (expected === true) locks.set(locks.intern(key), mode, 0)
        }
        for (const twin of twins) assert.equal(twin.owner.waiting?.granted, twin.model.waiting?.granted)
        const conflicts = twins.some(
          (twin) => twin.model !== model && entries.modesOf(twin.model, text) & rowConflicts[mode],
        )
        assert.equal(rows.blocks(owner, key, mode), conflicts)
      }
      twins.forEach(end)
      assert.deepEqual([...rows.held()], [])
    }),
    { numRuns: 1000 },
  )
})

test('only a contested lock gets an entry', () => {
  const rows = new RowLockTable()
  const [first, second] = [new Twin(1), new Twin(2)]
  const lock = ({ owner, locks }: Twin, row: number): boolean => {
    const isGranted = rows.tryLock(owner, locks, keyOf(row), forUpdate)
    if (isGranted) locks.set(locks.intern(keyOf(row)), forUpdate, 0)
    return isGranted
  }
  for (let row = 0; row < 40; row++) assert.ok(lock(row % 2 === 0 ? first : second, row))
  assert.equal(lock(second, 6), false)
  assert.deepEqual([rows.heldBy(first.owner), rows.heldBy(second.owner)], [[{ key: textOf(6), mode: forUpdate }], []])
  assert.equal([...rows.held()].length, 40)
  rows.releaseSet(first.owner, first.locks)
  assert.deepEqual([lock(second, 6), lock(second, 8)], [true, true])
})
