import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { builtinType } from '../types/registry.ts'
import type { Value } from '../types/type.ts'
import { columnStatistics } from './column-statistics.ts'

const sampled = 30_000
const [int4, text] = [23, 25]
const digest = (n: number): string => createHash('md5').update(String(n)).digest('hex')

/** Runs with a time slice that is always over. */
function analyze(oid: number, cell: (row: number) => Value) {
  let [decoded, mostInStep, steps] = [0, 0, 0]
  const valueAt = (row: number): Value => {
    decoded++
    return cell(row)
  }
  const session = { sliceSpent: true, types: { types: { type: builtinType } } }
  const run = columnStatistics(session as never, valueAt, sampled, sampled, builtinType(oid))
  for (; ; steps++) {
    const before = decoded
    const step = run.next()
    mostInStep = Math.max(mostInStep, decoded - before)
    if (step.done) return { ...step.value, decoded, mostInStep, steps }
  }
}

const columns: Record<string, [oid: number, cell: (row: number) => Value, distinct: number]> = {
  'unique integers': [int4, (row) => (row * 7919) % 100_003, -1],
  'unique texts': [text, digest, -1],
  'texts with one prefix': [text, (row) => `Ticket ${digest(row)}`, -1],
  'repeated texts': [text, (row) => digest(row % 210), 210],
}

for (const [name, [oid, cell, distinct]] of Object.entries(columns))
  test(`${name} are decoded about once, in small steps`, () => {
    const found = analyze(oid, cell)
    assert.equal(found.distinct, distinct)
    assert.ok(found.decoded < 1.1 * sampled, `${found.decoded} values`)
    assert.ok(
      found.mostInStep <= 1024 && found.steps > sampled / 300,
      `${found.mostInStep} in one of ${found.steps} steps`,
    )
    const values = Array.from({ length: sampled }, (_, row) => cell(row)).sort(builtinType(oid).compare)
    const bounds = Array.from({ length: 101 }, (_, i) => String(values[Math.floor((i * (sampled - 1)) / 100)]))
    assert.deepEqual(found.histogram, bounds)
  })

test('every value of a column with few is listed', () => {
  const found = analyze(int4, (row) => (row < 3 ? -1 : row % 150))
  assert.deepEqual([found.commonValues.length, found.commonFrequencies.at(-1), found.histogram], [151, 0.0001, []])
})

test('equal values with different spellings are one value', () => {
  const numeric = builtinType(1700)
  const found = analyze(1700, (row) => numeric.parse(`${row % 3}.${'0'.repeat(row % 4)}`, -1, undefined as never))
  assert.deepEqual([found.distinct, found.commonValues.map(Number)], [3, [0, 1, 2]])
})

test('a type without an order has distinct values, and no histogram', () => {
  const lquery = 16055
  const found = analyze(lquery, (row) => `a${row % 1000}.*`)
  assert.deepEqual([found.distinct, found.histogram], [1000, []])
})
