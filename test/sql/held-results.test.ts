/** Without a disk, a change that may restart holds its result in statement memory. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'
import { until } from '../wait.ts'

test('a long result follows a changed primary key, within the memory limit', async () => {
  await using db = await open(':memory:')
  await db.script('create table t (id int primary key, v int); insert into t select generate_series(0, 29), 0')
  const update = "update t set v = v + 1 returning id, v, repeat('x', 300000 + id) as text"
  await using rival = await db.begin()
  await using app = await db.begin()
  await rival.query('update t set id = 30 where id = 29')
  const result = app.query(update)
  const waiters = "select from pg_stat_activity where wait_event_type = 'Lock'"
  await until('the update waits', 120_000, async () => (await db.query(waiters)).rows.length > 0)
  await rival.commit()
  assert.deepEqual(
    (await result).rows.map(({ id, v, text }) => [id, v, String(text).length]),
    [...Array(29).keys(), 30].map((id) => [id, 1, 300_000 + id]),
  )
  await app.query("set local lattice.statement_memory = '4MB'")
  await assert.rejects(app.query(update), { code: 'out_of_memory', message: /statement exceeds/ })
})
