/** The `consistency` option on embedded, remote and simulated clients. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeIo } from '../../io/node/index.ts'
import { openDatabase } from '../../node/database.ts'
import { consistencyLevels } from '../../replication/quorum/index.ts'
import { simCluster } from '../../testing/index.ts'
import { PgServer } from '../../wire/index.ts'
import type { Client, Consistency, Queryable } from '../client.ts'
import { EmbeddedChannel } from '../connection/embedded-channel.ts'
import { open } from '../open/open.ts'

const current = `select current_setting('lattice.consistency') as level`

async function level(db: Queryable, consistency?: Consistency): Promise<string> {
  return (await db.query(current, [], { consistency })).rows[0].level
}

async function neverLeaks(db: Client): Promise<void> {
  const one = { consistency: 'one' } as const
  for (const wanted of consistencyLevels) assert.equal(await level(db, wanted), wanted)
  assert.equal(await level(db), 'quorum')
  const mixed = [undefined, 'one', 'all', undefined, 'two', undefined] as const
  for (const wanted of [mixed, mixed.toReversed()])
    assert.deepEqual(
      await Promise.all(wanted.map((each) => level(db, each))),
      wanted.map((each) => each ?? 'quorum'),
    )
  await assert.rejects(db.query('select 1 / 0', [], one), { code: 'division_by_zero' })
  assert.equal(await db.transaction(level), 'quorum')
  await db.query(`select set_config('app.name', 'x', false)`, [], one)
  assert.equal(await level(db), 'quorum')
  for await (const row of db.cursor(current, [], one)) assert.equal(row.level, 'one')

  await db.query(`set lattice.consistency = 'two'`)
  assert.deepEqual([await level(db, 'one'), await level(db)], ['one', 'two'])
  await db.transaction(
    async (tx) => {
      assert.deepEqual([await level(tx), await level(tx, 'one'), await level(tx, 'two')], ['all', 'one', 'two'])
      await assert.rejects(tx.savepoint(() => tx.query('select 1 / 0', [], one)))
      assert.deepEqual([await level(tx), await level(tx, 'one')], ['all', 'one'])
    },
    { consistency: 'all', isolation: 'serializable' },
  )
  assert.deepEqual([await level(db), await level(db, 'one')], ['two', 'one'])

  await db.query('begin', [], one)
  assert.equal(await level(db), 'two')
  await db.query(`set local lattice.consistency = 'all'`)
  await db.query('savepoint s', [], one)
  assert.equal(await level(db, 'one'), 'one')
  await db.query('rollback to s')
  assert.deepEqual([await level(db, 'one'), await level(db), await level(db, 'one')], ['one', 'all', 'one'])
  await db.query('rollback')
  assert.deepEqual([await level(db, 'one'), await level(db)], ['one', 'two'])

  const bad = { consistency: `one'; --` as Consistency }
  const calls = [
    () => db.query(current, [], bad),
    () => db.cursor(current, [], bad).next(),
    () => db.bulkInsert('t', [], bad),
    () => db.begin(bad),
    () => db.transaction(level, bad),
  ]
  for (const call of calls) await assert.rejects(call, { code: 'invalid_parameter_value', message: /"consistency"/ })
}

test('a level applies to its call only: embedded', async () => {
  await using db = await open(':memory:')
  await neverLeaks(db)
})

test('a level applies to its call only: remote', async (t) => {
  const io = nodeIo({ logLevel: 'silent' })
  const opened = await openDatabase({ io, directory: undefined })
  const server = await PgServer.start({ io, database: opened.database, host: '127.0.0.1', port: 0 })
  t.after(async () => {
    await server.stop(0)
    await opened.close()
    await io.stop()
  })
  await using db = await open(`postgres://lattice@127.0.0.1:${server.port}/lattice`)
  await neverLeaks(db)
})

test('a level applies to its call only: simulated, where it decides whether a call succeeds', async () => {
  await using cluster = await simCluster()
  await neverLeaks(cluster.connect(1))
  const [db, other] = [cluster.connect(1), cluster.connect(1)]
  await db.script('create table q (id int primary key) with (replication = quorum); insert into q values (1)')
  await other.query(`set application_name = 'other'`)
  await cluster.advance('2s')
  for (const node of [2, 3]) await cluster.crash(node)
  await cluster.advance('5s')
  const one = { consistency: 'one' } as const
  await db.query('insert into q values (2)', [], one)
  await assert.rejects(other.query('table q'), { sqlstate: '08006' })
  await db.bulkInsert('q', [{ id: 3 }], one)
  await db.transaction((tx) => tx.query('insert into q values (4)'), one)
  await db.transaction((tx) => tx.query('insert into q values (5)', [], one))
  await assert.rejects(db.query('table q'), { sqlstate: '08006' })
  await db.transaction(async (tx) => {
    let rows = 0
    for await (const _ of tx.cursor('table q', [], { ...one, batchRows: 2 })) {
      assert.equal(await level(tx), 'quorum')
      rows++
    }
    assert.equal(rows, 5)
  })
})

test('only a change of level costs a round trip', async (t) => {
  await using db = await open(':memory:')
  const sent = [t.mock.method(EmbeddedChannel.prototype, 'query'), t.mock.method(EmbeddedChannel.prototype, 'script')]
  const roundTrips = async (call: () => Promise<unknown>): Promise<number> => {
    for (const { mock } of sent) mock.resetCalls()
    await call()
    return sent[0].mock.callCount() + sent[1].mock.callCount()
  }
  const counts: number[] = []
  for (const wanted of [undefined, 'one', 'one', 'all', undefined, undefined] as const)
    counts.push(await roundTrips(() => level(db, wanted)))
  assert.deepEqual(counts, [1, 2, 1, 2, 2, 1])
  assert.equal(await roundTrips(() => db.transaction(level, { consistency: 'one' })), 3)
})
