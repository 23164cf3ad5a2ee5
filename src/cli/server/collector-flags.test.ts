import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { divideMemory } from '../../base/index.ts'
import { missingCollectorFlags } from './collector-flags.ts'

const launched = readFileSync('bin/node-flags', 'utf8').split(/\s+/)

test('a server with the default configuration starts with all of its flags', () => {
  assert.deepEqual(missingCollectorFlags(100, divideMemory(2 ** 33, false), launched), [])
})

test('another configuration needs one restart', () => {
  const budget = divideMemory(2 ** 30, true)
  const missing = missingCollectorFlags(100, budget, launched)
  assert.deepEqual(missing, [
    '--heap-growing-percent=0',
    '--flush-bytecode',
    '--max-semi-space-size=16',
    '--no-memory-pool',
    '--liftoff-only',
  ])
  assert.deepEqual(missingCollectorFlags(100, budget, [...launched, ...missing]), [])
})
