import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Tasks } from '../../../io/index.ts'
import { Arenas } from './arenas.ts'

test('arenas are used again, and let go when nobody has needed one for a while', () => {
  const timers = new Set<() => void>()
  const after = (_ms: number, callback: () => void) => {
    timers.add(callback)
    return { cancel: () => void timers.delete(callback) }
  }
  const arenas = new Arenas({ after } as unknown as Tasks, 1024, 2)
  const [first, second, third] = [arenas.take(0), arenas.take(0), arenas.take(0)]
  for (const arena of [first, second, third]) arenas.giveBack(arena)
  assert.equal(arenas.take(0), first)
  assert.equal(timers.size, 0)
  arenas.giveBack(first)
  assert.equal(timers.size, 1)
  for (const callback of timers) callback()
  assert.ok(![first, second, third].includes(arenas.take(0)))

  arenas.giveBack(second)
  arenas.close()
  arenas.giveBack(third)
  assert.equal(timers.size, 0)
})
