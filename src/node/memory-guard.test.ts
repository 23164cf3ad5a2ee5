import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryGuard } from './memory-guard.ts'

/** A process with a budget of 1,200 bytes, so its high mark is 1,100 and its low mark 1,000. */
function guarded({
  other = 0,
  live = 0,
  garbage = 0,
  young = 0,
  cache = 0,
  isExplicit = true,
  running = 2,
  isOpen = true,
}) {
  const events: string[] = []
  const timers: (() => void)[] = []
  let [evicted, now] = [0, 1e6]
  const session = (name: string, used: number) => ({
    task: { usedMicros: 1, isLong: true },
    memory: { used },
    cancel: () => events.push(`${name} failed`),
  })
  const residentBytes = () => other + live + garbage + young + cache + evicted
  const database = {
    io: {
      clock: { monotonicMicros: () => now },
      tasks: { heapBytes: 1e6, after: (_ms: number, callback: () => void) => timers.push(callback) },
      machine: {
        footprint: () => ({ heapBytes: live + garbage + young, bufferBytes: cache + evicted }),
        residentBytes,
        releaseMemory() {
          young = 0
          return residentBytes()
        },
      },
      threads: {
        collectGarbage() {
          events.push('collected')
          garbage = evicted = 0
        },
      },
    },
    sessions: new Set([session('large', 300), session('small', 10)].slice(0, running)),
    memory: {
      get isScarce() {
        return cache === 0
      },
      exhausted() {},
      noteExcess(bytes: number) {
        evicted = Math.max(0, Math.min(cache, bytes))
        cache -= evicted
        if (evicted > 0) events.push(`evicted ${evicted}`)
      },
    },
    plans: { shrinkTo() {} },
  }
  const guard = new MemoryGuard(database.io, { isExplicit, total: 1200 })
  if (isOpen) guard.attach(database)
  /** Adds garbage, and runs the timer 100 ms later. Returns whether there was one. */
  const tick = (bytes: number): boolean => {
    garbage += bytes
    now += 100_000
    return timers.splice(0).map((timer) => timer()).length > 0
  }
  return { guard, events, tick }
}

function check(process: Parameters<typeof guarded>[0]): string {
  const { guard, events } = guarded(process)
  guard.check()
  return events.join(', ')
}

test('a process collects its whole heap before it reaches its budget, unless young garbage is enough', () => {
  assert.equal(check({ other: 690, garbage: 400 }), '')
  assert.equal(check({ other: 710, garbage: 400 }), 'collected')
  assert.equal(check({ other: 710, garbage: 200, young: 200 }), '')
  assert.equal(check({ other: 5000, garbage: 400, isExplicit: false }), '')
})

test('a process collects garbage while it recovers its database', () => {
  assert.equal(check({ other: 100, live: 700, garbage: 400, isOpen: false }), 'collected')
})

test('the cache gives up the bytes by which a collection misses the low mark', () => {
  assert.equal(check({ other: 700, cache: 380, garbage: 50 }), 'collected, evicted 80')
})

test('a large allocation displaces garbage and the cache, or else is refused', () => {
  const { guard, events } = guarded({ other: 700, cache: 200, garbage: 100 })
  assert.equal(guard.makeRoom(100), true)
  assert.deepEqual(events, [])
  assert.equal(guard.makeRoom(400), true)
  assert.deepEqual(events, ['collected', 'evicted 200', 'collected'])
  assert.equal(guard.makeRoom(500), false)
})

test('the largest statement fails if live objects take half of the budget', () => {
  assert.equal(check({ other: 400, live: 590, garbage: 200 }), 'collected')
  assert.equal(check({ other: 400, live: 610, garbage: 200 }), 'collected, large failed')
})

test('a process that grows near its budget is watched without turns of the scheduler, until it stops growing', () => {
  const { guard, events, tick } = guarded({ other: 900 })
  guard.check()
  assert.deepEqual([tick(100), tick(50), events], [true, true, []])
  assert.deepEqual([tick(100), events], [true, ['collected']])
  assert.deepEqual([tick(0), tick(0), tick(0), tick(0)], [true, true, true, false])
})

test('a process that stays close to its budget collects after less growth', () => {
  const { guard, events, tick } = guarded({ other: 1160, running: 1 })
  guard.check()
  events.length = 0
  assert.deepEqual([tick(8), events], [true, []])
  assert.deepEqual([tick(8), events[0]], [true, 'collected'])
})

test('the largest of several statements fails if nothing else brings the process below its high mark', () => {
  assert.match(check({ other: 1110 }), /large failed$/)
  assert.doesNotMatch(check({ other: 1110, running: 1 }), /failed/)
  assert.doesNotMatch(check({ other: 1050, cache: 60 }), /failed/)
})
