import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { divideMemory } from '../../base/index.ts'
import { missingCollectorFlags, missingNurseryFlag } from './collector-flags.ts'

const launched = readFileSync('bin/node-flags', 'utf8').split(/\s+/)

test('a server with the default configuration starts with all of its flags', () => {
  assert.deepEqual(missingCollectorFlags(100, divideMemory(2 ** 33, false), launched), [])
})

test('another configuration needs one restart', () => {
  const budget = divideMemory(2 ** 30, true)
  const missing = missingCollectorFlags(100, budget, launched)
  assert.deepEqual(missing, ['--heap-growing-percent=0', '--flush-bytecode'])
  assert.deepEqual(missingCollectorFlags(100, budget, [...launched, ...missing]), [])
})

test('the young generation follows the data, or a chosen budget', () => {
  const size = (total: number, isExplicit: boolean, stored: number) =>
    missingNurseryFlag(100, divideMemory(total, isExplicit), stored, launched)[0]?.split('=')[1]
  assert.deepEqual([size(2 ** 36, false, 2 ** 20), size(2 ** 33, false, 2 ** 30)], [undefined, '64'])
  assert.deepEqual(
    [2 ** 29, 2 ** 30, 2 ** 33].map((total) => size(total, true, 0)),
    ['8', '32', '64'],
  )
})
