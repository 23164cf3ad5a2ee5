import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'

test('filters that are derived from an OR keep the rows of every arm', async () => {
  await using db = await open(':memory:')
  await db.script(`create table a as select i as id, i % 10 as x from generate_series(0, 99) i;
    create table b as select i as id, i / 10 as y from generate_series(0, 99) i; analyze`)
  const query = (last: string) =>
    `select a.id from a, b where (a.id = b.id and x = 1 and y = 2) or (a.id = b.id and ${last}) order by 1`
  const run = async (sql: string) => (await db.query(sql, [], { arrays: true })).rows.flat()
  assert.deepEqual(await run(query('x = 3 and y = 4')), [21, 43])
  assert.deepEqual(await run(query('y = 4')), [21, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49])
  const plan = (await run(`explain ${query('x = 3 and y = 4')}`)).join('\n')
  assert.match(plan, /Hash Cond/)
  assert.match(plan, /Seq Scan on a.*\n.*Filter: .*x = 1.* OR .*x = 3/)
})
