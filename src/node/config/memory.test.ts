import assert from 'node:assert/strict'
import { test } from 'node:test'
import { arenasPerBudget, divideMemory } from '../../base/index.ts'
import { serverBudget } from './memory.ts'

const mib = 2 ** 20

function defaultOf(limitMiB: number, isContained: boolean, stores = 1): [number, boolean] {
  const io = { machine: { memory: () => ({ memoryLimitBytes: limitMiB * mib, isContained }) } }
  const { total, isExplicit } = serverBudget(io, {}, stores)
  return [total / mib, isExplicit]
}

test("a container's limit sets a server's budget, which is then enforced", () => {
  assert.deepEqual(defaultOf(256, true), [256, true])
  assert.deepEqual(defaultOf(1024, true), [1024, true])
  assert.deepEqual(defaultOf(8192, true), [6144, true])
  assert.deepEqual(defaultOf(1024, true, 2), [512, true])
  assert.deepEqual(defaultOf(200, true), [256, false])
  assert.deepEqual(defaultOf(3072, false), [1024, false])
})

test('every budget has space for each part, and the parts add up', () => {
  for (let total = 256 * mib; total < 2 ** 36; total = Math.floor(total * 1.05)) {
    const { cache, memtable, transactions, queries, runtime } = divideMemory(total, true)
    assert.ok(Math.min(cache, 4 * memtable, transactions, queries) >= 8 * mib, `${total}`)
    assert.equal(cache + arenasPerBudget * memtable + transactions + queries + runtime, total)
  }
})
