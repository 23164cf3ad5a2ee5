import assert from 'node:assert/strict'
import { test } from 'node:test'
import { advisoryLockLost } from '../../../src/sql/session/transaction/advisory-locks.ts'
import { checkErrors } from './errors.ts'

/** The fault lasts from second 10 to second 12. */
function isExplained(
  fault: string,
  sqlstate: string,
  fromSeconds: number,
  toSeconds: number,
  retentionMs = 9_000,
): boolean {
  const error = { index: 0, sqlstate, description: '', invokedMicros: fromSeconds * 1e6, failedMicros: toSeconds * 1e6 }
  return checkErrors([error], [{ fault, startMicros: 10e6, endMicros: 12e6 }], retentionMs).length === 0
}

test('a fault explains errors of operations that overlap it or its recovery', () => {
  assert.ok(isExplained('crash', '40001', 1, 30))
  assert.ok(isExplained('crash', '40001', 13, 14))
  assert.ok(!isExplained('crash', '40001', 1, 9))
  assert.ok(!isExplained('crash', '40001', 20, 21))
})

test('a fault explains only the errors that it can cause', () => {
  assert.ok(isExplained('fillDisk', '53100', 11, 11))
  assert.ok(!isExplained('crash', '53100', 11, 11))
  assert.ok(!isExplained('crash', '23505', 11, 11))
})

test('a fault explains 57P01 only for a lost advisory lock', () => {
  const { message } = advisoryLockLost()
  const error = { index: 0, sqlstate: '57P01', description: message, invokedMicros: 11e6, failedMicros: 13e6 }
  assert.deepEqual(checkErrors([error], [{ fault: 'stall', startMicros: 10e6, endMicros: 12e6 }]), [])
  assert.equal(checkErrors([error], []).length, 1)
  assert.ok(!isExplained('stall', '57P01', 11, 13))
})

test('a fault explains 72000 only if it spans the time between announcing a snapshot and collecting it', () => {
  assert.ok(isExplained('stall', '72000', 3, 20))
  assert.ok(!isExplained('stall', '72000', 3, 20, 60_000))
  assert.ok(!isExplained('stall', '72000', 1, 20))
  assert.ok(!isExplained('stall', '72000', 9, 20))
})
