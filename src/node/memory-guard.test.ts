import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryGuard } from './memory-guard.ts'

/** Checks a process with a budget of 1,000 bytes once. */
function check({ garbage = 0, live = 0, resident = 0, young = 0, noteExcess = (_bytes) => {}, isExplicit = true }) {
  const events: string[] = []
  const session = (name: string, used: number) => ({
    task: { usedMicros: 1, isLong: true },
    memory: { used },
    cancel: () => events.push(`${name} failed`),
  })
  const collectGarbage = () => {
    events.push('collected')
    garbage = 0
  }
  new MemoryGuard({
    io: {
      clock: { monotonicMicros: () => 1e6 },
      tasks: { heapBytes: 1e6 },
      machine: {
        footprint: () => ({ heapBytes: live + garbage, bufferBytes: 0 }),
        residentBytes: () => resident,
        youngBytes: () => young,
      },
      threads: { collectGarbage },
    },
    store: { budget: { isExplicit, total: 1000 } },
    sessions: new Set([session('small', 10), session('large', 300)]),
    memory: { exhausted() {}, noteExcess },
    plans: { shrinkTo() {} },
  }).check()
  return events.join(', ')
}

test('a process tolerates less garbage the further it is over its budget', () => {
  for (const [resident, garbage, expected] of [
    [850, 400, ''],
    [950, 90, ''],
    [950, 110, 'collected'],
    [1100, 30, ''],
    [1100, 40, 'collected'],
  ])
    assert.equal(check({ resident, garbage }), expected, `${garbage} of ${resident}`)
  assert.equal(check({ resident: 5000, garbage: 400, isExplicit: false }), '')
})

test('young garbage forces no collection, and an excess shrinks the cache', (t) => {
  const noteExcess = t.mock.fn()
  assert.equal(check({ resident: 1100, garbage: 60, young: 32, noteExcess }), '')
  assert.deepEqual(noteExcess.mock.calls[0].arguments, [150])
})

test('the largest statement fails only if live objects take half of the budget', () => {
  assert.equal(check({ resident: 1100, live: 490, garbage: 200 }), 'collected')
  assert.equal(check({ resident: 1100, live: 510, garbage: 200 }), 'collected, large failed')
})
