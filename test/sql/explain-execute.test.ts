/** EXPLAIN shows, and ANALYZE runs, what EXECUTE would run, with its values. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../src/client/index.ts'

test('EXPLAIN EXECUTE', async () => {
  await using db = await open(':memory:')
  await db.query('create table t (id int primary key, v text)')
  await db.query(`insert into t select i, 'v' || i from generate_series(1, 500) i`)
  await db.query('prepare one (int) as select v from t where id = $1')
  const lines = async (text: string) => (await db.query(text)).rows.map((row) => String(Object.values(row)[0]))
  assert.deepEqual(await lines('explain (costs off) execute one (5)'), [
    'Index Scan using t_pkey on t',
    '  Index Cond: (id = $1)',
  ])
  assert.match((await lines('explain analyze execute one (5)'))[0], /actual .*rows=1 /)
  assert.match((await lines('explain analyze execute one (501)'))[0], /actual .*rows=0 /)
  await assert.rejects(db.query('explain execute other (1)'), { sqlstate: '26000' })
  await assert.rejects(db.query('explain execute one'), { sqlstate: '42601' })
})

test('EXPLAIN takes bind parameters', async () => {
  await using db = await open(':memory:')
  await db.script('create table t (id int primary key); insert into t select generate_series(1, 500)')
  const first = async (id: number) => (await db.sql`explain analyze select from t where id = ${id}`)[0]['QUERY PLAN']
  assert.match(await first(5), /^Index Scan .*actual .*rows=1 /)
  assert.match(await first(501), /actual .*rows=0 /)
})
