/** A window operator keeps its place when its time slice ends. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { knobs } from '../../src/base/index.ts'
import { open } from '../../src/client/index.ts'
import { Execution } from '../../src/sql/execute/execution.ts'

test('a window that yields within a row, after a result that fills the batch, returns every row', async (t) => {
  await using db = await open(':memory:')
  t.mock.getter(Execution.prototype, 'spent', () => true)
  const { rows } = await db.query(
    `select count(large)::int, max(total)::int from (
       select first_value(case when n = 1 then repeat('x', $1) end) over whole as large, sum(n) over whole as total
       from generate_series(1, 2000) n
       window whole as (order by n rows between unbounded preceding and unbounded following)) w`,
    [2 * knobs.maxBatchValueBytes],
  )
  assert.deepEqual(rows, [{ count: 2000, max: 2_001_000 }])
})
