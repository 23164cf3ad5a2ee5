/** CREATE STATISTICS makes the planner expect as many rows and groups as there are, where columns have to do with each other. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'

test('rows that are expected of columns that depend on each other', async () => {
  const db = await open(':memory:')
  try {
    await db.query('create table address (zip int, city int, state int, floor int)')
    await db.query(
      'insert into address select i % 1000, i % 1000 / 10, i % 1000 / 100, i % 7 from generate_series(1, 20000) i',
    )
    const expected = async (query: string) => {
      const { rows } = await db.query(`explain ${query}`)
      return Number(/rows=(\d+)/.exec(String(Object.values(rows[0] as object)[0]))![1])
    }
    const equal = 'select from address where city = 42 and state = 4'
    const groups = 'select count(*) from address group by city, state'
    const ranges = 'select from address where city < 10 and state > 5'
    await db.query('analyze address')
    assert.deepEqual([await expected(equal), await expected(groups)], [20, 1000])

    await db.query('create statistics known (ndistinct, dependencies) on city, state from address')
    await db.query('analyze address')
    // In truth 200 and 100.
    assert.deepEqual([await expected(equal), await expected(groups)], [200, 100])
    assert.ok((await expected(ranges)) > 100)

    await db.query('drop statistics known')
    await db.query('create statistics common (mcv) on city, state from address')
    await db.query('analyze address')
    assert.deepEqual([await expected(equal), await expected(ranges)], [200, 1])
    assert.equal(await expected('select from address where city = 42 and state = 5 and floor = 1'), 1)
  } finally {
    await db.close()
  }
})

test('a range of an expression with two unknown ends keeps 0.5 % of the rows, as in PostgreSQL', async () => {
  await using db = await open(':memory:')
  await db.query('create table spans as select generate_series(1, 2000) n')
  await db.query('analyze spans')
  const { rows } = await db.query('explain select * from spans where abs(n) >= $1 and abs(n) < $2', [5, 9])
  assert.match(rows[0]['QUERY PLAN'], / rows=10 /)
})
