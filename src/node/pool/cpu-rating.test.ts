import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rateCpu } from './cpu-rating.ts'

/** A clock on which run `n` takes `micros(n)`. */
function clockOf(micros: (run: number) => number) {
  let reads = 0
  let now = 0
  return { monotonicMicros: () => (reads++ % 2 === 0 ? now : (now += micros(reads / 2 - 1))) }
}

test('the first rating of a preempted process equals that of an undisturbed one', () => {
  const undisturbed = rateCpu(clockOf(() => 128))
  assert.equal(undisturbed, 400)
  for (let clean = 0; clean < 20; clean++)
    assert.equal(rateCpu(clockOf((run) => (run === clean ? 128 : 20_000))), undisturbed)
})

test('a slow core rates lower in proportion, but never as unmeasured', () => {
  assert.equal(rateCpu(clockOf(() => 1_280)), 40)
  assert.equal(rateCpu(clockOf(() => 10_000_000)), 1)
})

test('a simulated clock gives no rating', () => {
  assert.equal(rateCpu(clockOf(() => 0)), 0)
})
