/** LOCK TABLE on a node whose catalog has fallen behind. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { send, sessions, start } from './sessions.ts'

for (const mode of ['share', 'access exclusive'])
  test(`a lock in ${mode} mode is taken on the table that has the name now`, async (t) => {
    const cluster = await start(t, 'create table entry (id int primary key)')
    const [writer, locker] = await sessions(cluster, 1, 3)
    await locker.query('begin')
    cluster.partition([3], [1, 2])
    await cluster.advance('8s')
    await writer.query('create table copy (id int primary key); drop table entry; alter table copy rename to entry')
    const locking = send(locker, `lock table entry in ${mode} mode`)
    cluster.heal()
    assert.equal(await locking.ended, 'ok')
    const insert = send(writer, 'insert into entry values (1)')
    await cluster.advance('500ms')
    const { state } = insert
    await locker.query('rollback')
    assert.deepEqual([state, await insert.ended], ['waiting', 'ok'])
  })
