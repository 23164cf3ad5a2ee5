import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withoutUsed } from './unused-ids.ts'

test('a range loses the identifiers that the recovered data uses, and others stay whole', () => {
  const ranges = [
    { first: 20_000, end: 1_000_000 },
    { first: 2_000_000, end: 2_000_010 },
    { first: 3_000_000, end: 3_000_010 },
  ]
  assert.deepEqual(withoutUsed(ranges, new Set([16_384, 21_000, 20_500, 900_000, 3_000_001])), [
    { first: 25_096, end: 895_904 },
    ranges[1],
  ])
})
