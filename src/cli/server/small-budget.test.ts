/** The allocator's settings under a small memory budget. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withSmallAllocator } from './small-budget.ts'

const settings = (mmap, trim, arenas) => ({
  LATTICE_DEFAULT_ARENAS: '8',
  MALLOC_MMAP_THRESHOLD_: mmap,
  MALLOC_TRIM_THRESHOLD_: trim,
  MALLOC_ARENA_MAX: arenas,
})

test("a small budget replaces the launcher's malloc settings, and keeps the user's", () => {
  assert.deepEqual(withSmallAllocator(settings('1048576', '4194304', '8'), 2 ** 30), settings('131072', '1048576', '2'))
  assert.deepEqual(withSmallAllocator(settings('65536', undefined, '3'), 2 ** 28), settings('65536', '1048576', '3'))
})
