/** LOCK TABLE on a node whose catalog has fallen behind. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { column, send, sessions, start } from './sessions.ts'

const schema = `create table entry (id int primary key); create table other (id int primary key);
  create view recent as select * from other; create table ledger (id int primary key) partition by range (id)`
const swap = 'create table copy (id int primary key); drop table entry; alter table copy rename to entry'
const rename = 'alter table entry rename to former; alter table other rename to entry'
const insert = 'insert into entry values (1)'

for (const [lock, migration, blocked] of [
  ['entry in share mode', swap, insert],
  ['entry in access exclusive mode', swap, insert],
  ['entry in exclusive mode nowait', rename, insert],
  ['entry in share update exclusive mode', rename, 'alter table entry add note text'],
  ['entry in access share mode nowait', swap, 'drop table entry'],
  ['recent in share mode', 'create or replace view recent as select * from entry', insert],
  ['ledger in share mode', 'alter table ledger attach partition entry default', insert],
])
  test(`LOCK TABLE ${lock} locks the table that has the name now`, async (t) => {
    const cluster = await start(t, schema)
    const [writer, locker] = await sessions(cluster, 1, 3)
    await locker.query('begin')
    cluster.partition([3], [1, 2])
    await cluster.advance('8s')
    await writer.query(migration)
    const locking = send(locker, `lock table ${lock}`)
    cluster.heal()
    assert.equal(await locking.ended, 'ok')
    const change = send(writer, blocked)
    await cluster.advance('500ms')
    const { state } = change
    await locker.query('rollback')
    assert.deepEqual([state, await change.ended], ['waiting', 'ok'])
  })

for (const [mode, migration] of [
  ['share', swap],
  ['share', rename],
  ['exclusive', rename],
  ['share', 'truncate entry'],
])
  test(`a holder in ${mode} mode that was cut off loses no row after: ${migration}`, async (t) => {
    const cluster = await start(t, schema)
    const [writer, locker] = await sessions(cluster, 1, 3)
    await locker.query(`begin; lock table entry in ${mode} mode`)
    cluster.partition([3], [1, 2])
    await writer.query(migration)
    cluster.heal()
    await cluster.advance('3s')
    await send(locker, 'create table next as select * from entry').ended
    await writer.query(insert)
    const state = await send(locker, 'drop table entry cascade; alter table next rename to entry; commit').ended
    assert.deepEqual([state, await column(locker, 'select id from entry')], ['40001', [1]])
  })

for (const [name, migration] of [
  ['recent', 'create or replace view recent as select * from entry'],
  ['entry', 'alter table other inherit entry'],
])
  test(`a holder that was cut off does not commit after: ${migration}`, async (t) => {
    const cluster = await start(t, schema)
    const [writer, locker] = await sessions(cluster, 1, 3)
    await locker.query(`begin; lock table ${name} in share mode`)
    cluster.partition([3], [1, 2])
    await writer.query(migration)
    cluster.heal()
    await cluster.advance('3s')
    assert.equal(await send(locker, `create table next as table ${name}; commit`).ended, '40001')
  })

test('a holder commits beside a new index, and after a migration of a table that it had released', async (t) => {
  const cluster = await start(t, schema)
  const [writer, locker] = await sessions(cluster, 1, 3)
  await locker.query('begin; savepoint free; lock table entry, other in share mode; rollback to free')
  await writer.query('truncate entry, other')
  await locker.query('lock table entry in share mode')
  await writer.query('create index on entry (id)')
  await locker.query(`${insert}; commit`)
  assert.deepEqual(await column(writer, 'select id from entry'), [1])
})
