/** Queued transactions: timeouts, cancellation, locks, and an embedded database in its host. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../../src/client/index.ts'
import { until } from '../../wait.ts'
import { reached, server } from './server.ts'

test('a queued transaction honours its timeouts and cancellation, and an open one goes on', async () => {
  await using s = await server({ turnBudgetMicros: 0 })
  await s.admin.query(`create table t (n int); grant all on t to public; create role hasty login; create role patient login;
    alter role hasty set lattice.admission_timeout = 1; alter role patient set lattice.admission_timeout = '1h'`)
  const [hasty, timed, cancelled, inBlock] = await Promise.all(
    ['hasty', 'patient', 'patient', 'patient'].map(s.connect),
  )
  await timed.query('set statement_timeout = 200')
  await inBlock.query('begin')
  // A backlog that never ends for these roles.
  const { scheduler } = s.io
  const admit = scheduler.admit.bind(scheduler)
  let queued = 0
  scheduler.admit = (task, admitted) => admit(task, task.share === scheduler.shareOf(10) ? admitted : () => queued++)
  const insert = 'insert into t values (1)'
  await assert.rejects(hasty.query(insert), { code: '53000', detail: /lattice.admission_timeout/ })
  assert.equal(await hasty.one('insert into t values ($1)', [1]), '53000')
  assert.equal(await timed.one(insert), '57014')
  queued = 0
  const waiting = cancelled.one(insert)
  await until('the queue', 60_000, () => queued === 1)
  await s.admin.query('select pg_cancel_backend($1)', [cancelled.processID])
  assert.equal(await waiting, '57014')
  await inBlock.query('insert into t values (2); commit')
  scheduler.admit = admit
  assert.deepEqual(await cancelled.rows('select n from t'), [[2]])
  assert.equal(await s.admin.one("select rejected from lattice_role_usage where role = 'hasty'"), '2')
})

test('queueing never deadlocks with locks', async () => {
  await using s = await server({ turnBudgetMicros: 0 })
  await s.admin.query('create table t as select 0 n')
  const steps = [
    'select pg_advisory_lock(1)',
    'begin',
    'update t set n = n + 1',
    'commit',
    'select pg_advisory_unlock(1)',
  ]
  const client = async () => {
    const own = await s.connect()
    for (const sql of steps) await own.query(sql)
  }
  // A session that holds the lock does not queue again.
  assert.equal(await reached('transactionQueued', () => Promise.all(Array.from({ length: 40 }, client))), 40)
  assert.equal(await s.admin.one('select n from t'), 40)
})

test('a full turn defers the statements of open transactions, which all run', async () => {
  await using s = await server({ turnBudgetMicros: 0, maxTurnMicros: 0 })
  await s.admin.query('create table t as select 0 n')
  const clients = await Promise.all(Array.from({ length: 30 }, () => s.connect()))
  await Promise.all(clients.map((client) => client.query('begin')))
  const [{ scheduler }, before] = [s.io, s.io.scheduler.onTurn]
  const ranIn = new Set<number>()
  let turn = 0
  scheduler.onTurn = () => {
    turn++
    before()
  }
  for (const session of s.database.sessions.values()) {
    const script = session.script.bind(session)
    session.script = (text) => {
      ranIn.add(turn)
      return script(text)
    }
  }
  await Promise.all(clients.map((client) => client.query('select 1')))
  assert.equal(ranIn.size, clients.length)
  const finish = async (client, i) => {
    await client.query('update t set n = n + $1', [1])
    if (i % 3 === 0) assert.equal(await client.one('select 1 / 0'), '22012')
    await client.query(i % 3 === 1 ? 'rollback' : 'commit')
  }
  assert.equal(await reached('statementDeferred', () => Promise.all(clients.map(finish))), 70)
  assert.equal(await s.admin.one('select n from t'), 10)
})

test("a loop of embedded queries lets the host's event loop turn", async () => {
  await using db = await open(':memory:')
  await using tx = await db.begin()
  for (const client of [db, tx]) {
    await client.query('select 1')
    let hasTurned = false
    setImmediate(() => (hasTurned = true))
    for (let i = 0; i < 100_000 && !hasTurned; i++) await client.query('select 1')
    assert.ok(hasTurned)
  }
})
