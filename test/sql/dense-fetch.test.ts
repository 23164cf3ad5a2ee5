/** An index scan reads neighbouring rows with one cursor, and returns what a sequential scan does. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LsmEngine } from '../../src/storage/lsm/lsm-engine.ts'
import { column, session, start } from '../sim/transactions/sessions.ts'

const schema = `create table t (id int primary key, at int, kind int, note text);
  insert into t select i, i, i % 9, repeat('x', case i % 700 when 0 then 99999 else 3 end) from generate_series(1, 4000) i;
  alter table t add later int default 7; create index on t (at) include (kind); create index on t (kind); analyze t`

test('rows that an index finds', async (t) => {
  const db = await session(await start(t, schema, {}, 1), 1)
  const rows = (rest: string) => column(db, `select concat_ws(' ', id, ctid, length(note), later) from t where ${rest}`)
  const { mock } = t.mock.method(LsmEngine.prototype, 'get')
  await db.query('begin; set enable_seqscan = off')
  for (const direction of ['asc', 'desc']) {
    mock.resetCalls()
    assert.equal((await rows(`at > 0 order by at ${direction}`)).length, 4000)
    assert.ok(mock.callCount() > 0 && mock.callCount() < 200, `${mock.callCount()} searches`)
  }
  mock.restore()
  for (const change of [
    'delete from t where id % 5 = 0',
    'update t set later = 1, at = -at where at > 2000 and kind = 2',
    'commit',
  ]) {
    await db.query(change)
    for (const rest of ['at# > 9 order by at#', 'at# < 3500 order by at# desc', 'kind# = 4 order by id + 0'])
      assert.deepEqual(await rows(rest.replaceAll('#', '')), await rows(rest.replaceAll('#', ' + 0')), rest)
  }
})

test('rows that an inverted index finds', async (t) => {
  const db = await session(await start(t, `${schema}; create index on t using gin ((array[kind % 2]))`, {}, 1), 1)
  const rows = (where: string) =>
    column(db, `select concat_ws(' ', id, ctid, xmin, length(note), later) from t where ${where} order by id + 0`)
  const { mock } = t.mock.method(LsmEngine.prototype, 'get')
  await db.query('begin; set enable_seqscan = off')
  assert.equal((await rows('array[kind % 2] @> array[0]')).length, 2222)
  assert.ok(mock.callCount() < 300, `${mock.callCount()} searches`)
  mock.restore()
  for (const change of [
    'delete from t where id % 5 = 0',
    'update t set kind = 1 where array[kind % 2] @> array[0] and at > 3000',
    'commit',
  ]) {
    await db.query(change)
    assert.deepEqual(await rows('array[kind % 2] @> array[0]'), await rows('kind % 2 = 0'))
  }
})
