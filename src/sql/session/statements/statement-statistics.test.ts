import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StatementStatistics } from './statement-statistics.ts'

const statement = (id: number) => ({ id, text: `select ${id}` })

test('mean and deviation are those of all calls', () => {
  const statistics = new StatementStatistics(0)
  for (const millis of [2, 4, 4, 4, 5, 5, 7, 9]) statistics.count(10, 1, statement(1), millis, 2, 100)
  const [c] = statistics
  assert.deepEqual([c.calls, c.rows, c.total, c.least, c.most, c.mean], [8, 16, 40, 2, 9, 5])
  assert.equal(Math.sqrt(c.squares / c.calls), 2)
})

test('there are never more than the most; those used least go', () => {
  const statistics = new StatementStatistics(0)
  for (let id = 1; id <= 1000; id++) {
    statistics.count(10, 1, statement(0), 1, 0, 100)
    statistics.count(10, 1, statement(id), 1, 0, 100)
    assert.ok([...statistics].length <= 100)
  }
  assert.equal([...statistics].find((c) => c.id === 0)?.calls, 1000)
  assert.ok(statistics.clearings > 50)
  statistics.reset(0, 0, 0, 5)
  assert.deepEqual([[...statistics].length, statistics.clearings, statistics.resetMicros], [0, 0, 5])
})
