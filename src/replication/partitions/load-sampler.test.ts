import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LoadSampler } from './load-sampler.ts'

/** Commits that write `keysOf(row)` for rows in a scattered order. */
function splitOf(keysOf) {
  const sampler = new LoadSampler(() => {})
  for (let second = 1; second <= 6; second++) {
    for (let i = 0; i < 1000; i++) sampler.noteCommit(1, keysOf(String((i * 7919) % 1000).padStart(3, '0')))
    sampler.measure(second * 1e6, (second - 1) * 1e6)
  }
  return sampler.split
}

test('a split that would divide commits is straddled, in whatever order they write their tables', () => {
  assert.equal(splitOf((row) => [`b${row}`]).straddled, false)
  assert.equal(splitOf((row) => [`b${row}`, 'c']).straddled, true)
  assert.equal(splitOf((row) => [`b${row}`, 'a']).straddled, true)
  assert.equal(splitOf((row) => [`b${row}`, 'c', `b${row}x`]).straddled, true)
})
