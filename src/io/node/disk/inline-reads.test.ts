import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineReads } from './inline-reads.ts'

/** Tries a read every 0.1 ms for ten seconds. */
function simulate(readMs: (nowMs: number) => number) {
  let now = 0
  const reads = new InlineReads(() => now)
  const counts = { blockedMs: 0, refused: 0, lastRefusal: 0 }
  for (; now < 10_000; now += 0.1) {
    const ms = reads.run(() => {
      const spent = readMs(now)
      now += spent
      return spent
    })
    counts.blockedMs += ms ?? 0
    if (ms !== undefined) continue
    counts.refused++
    counts.lastRefusal = now
  }
  return counts
}

test('reads from the page cache all run inline', () => {
  assert.equal(simulate(() => 0.01).refused, 0)
})

test('reads from a device block the event loop for a fiftieth of the time', () => {
  for (const ms of [0.1, 1, 10]) assert.ok(simulate(() => ms).blockedMs < 215, `${ms} ms per read`)
})

test('reads run inline again once they are fast', () => {
  const { refused, lastRefusal } = simulate((now) => (now < 5000 ? 1 : 0.01))
  assert.ok(refused > 0 && lastRefusal < 5100)
})
