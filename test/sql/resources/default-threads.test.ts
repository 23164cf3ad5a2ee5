/** The threads that a server starts by itself change no result. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { knobs } from '../../../src/base/index.ts'
import { open } from '../../../src/client/index.ts'
import { createPool } from '../../../src/client/pg.ts'
import { withKnobs } from '../../knobs/configurations.ts'
import { until } from '../../wait.ts'
import { contend, eagerMoves, memory } from './eager-moves.ts'
import { reached, server } from './server.ts'

test('a moved query has its session, its snapshot and its errors', async (t) => {
  await using s = await server(eagerMoves, { memory })
  await s.admin.query(`create role app login; create type mood as enum ('ok', 'sad');
    create table t with (autovacuum_enabled = false) as select n, n % 4 tenant, n / 7.0 part, 'sad'::mood m, jsonb_build_object('n', n) doc from generate_series(1, 3000) n;
    grant all on t to app; alter table t enable row level security; create policy own on t using (tenant = current_setting('app.tenant')::int);
    create function same(int) returns int stable language plpgsql as 'begin return $1; end'`)
  const app = await s.connect('app')
  contend(t)
  await app.query("begin isolation level repeatable read; set local app.tenant = 1; set local timezone = 'Asia/Tokyo'")
  await until('a thread', 120_000, () => reached('movedQueries', () => app.query('select sum(n) from t')))
  await s.admin.query('delete from t where n > 2000')
  const compare = async (text, values?) => {
    const run = () =>
      app
        .query('savepoint s')
        .then(() => app.rows(text, values))
        .catch((error) => app.query('rollback to s').then(() => error.code))
    await app.query('set local max_parallel_workers_per_gather = 0')
    const expected = await run()
    await app.query('reset max_parallel_workers_per_gather')
    let moved = 0
    const returned = await reached(
      'movedQueryReturned',
      async () => (moved = await reached('movedQueries', async () => assert.deepEqual(await run(), expected))),
    )
    return ['stayed', 'moved', 'returned'][moved + returned]
  }
  assert.equal(
    await compare('select *, t, now()::text, current_user from t where n > $1 order by part desc', [5]),
    'moved',
  )
  assert.equal(await compare("select count(*), array_agg(m), 'x' from t where part > 1.5"), 'moved')
  assert.equal(
    await compare(`select sum(n) from t where n not in (${Array.from({ length: 40 }, (_, i) => i)})`),
    'moved',
  )
  assert.equal(await compare('select sum(1 / (n - 2997)) from t'), 'returned')
  assert.equal(await compare('select sum(same(n)) from t'), 'moved')
  assert.equal(await withKnobs({ ...knobs, movedQueries: false }, () => compare('select sum(n) from t')), 'stayed')
  await app.query('insert into t values (0, 1)')
  assert.equal(await compare('select count(n), min(n) from t'), 'stayed')
  await app.query('rollback; set app.tenant = 1')

  const [worker] = s.database.threads.pool.workers
  const endless = app.one('select sum(a.n # b.n # c.n # d.n) from t a, t b, t c, t d')
  await until('the move', 60_000, () => worker.grants.size === 1)
  await s.admin.query('select pg_cancel_backend($1)', [app.processID])
  assert.deepEqual([await endless, worker.grants.size], ['57014', 0])
  t.mock.method(worker.calls, 'call', () => {
    worker.terminate()
    return worker.ended.then(() => Object.getPrototypeOf(worker.calls).call.call(worker.calls, 'pullQuery', ''))
  })
  assert.equal(await app.one('select max(n) from t'), 1997)
})

test('a long query of createPool moves, although its session has commit tokens', async (t) => {
  await using s = await server(eagerMoves, { memory })
  await s.admin.query('create table t with (autovacuum_enabled = false) as select generate_series(1, 3000) n')
  await using db = await open(`postgres://lattice@127.0.0.1:${s.admin.port}/lattice`)
  const pool = createPool(db)
  const app = await pool.connect()
  const token = async () => (await app.query('show lattice.commit_token')).rows[0]['lattice.commit_token']
  const report = async () =>
    assert.deepEqual((await app.query('select sum(n) from t where n > $1', [0])).rows, [{ sum: '4501500' }])
  contend(t)
  await until('a thread', 120_000, () => reached('movedQueries', report))
  const first = await token()
  await app.query('insert into t values (0)')
  for (const command of ['begin', 'commit']) {
    await app.query(command)
    assert.equal(
      await reached('movedQueryReturned', async () => assert.equal(await reached('movedQueries', report), 1)),
      0,
    )
  }
  assert.equal((await app.query('select lattice_commit_outcome($1) as done', [first])).rows[0].done, true)
  app.release()
  await pool.end()
})

test('sessions spread to workers and return, in the middle of their transactions', async () => {
  await using s = await server({ minSpreadCores: 0, saturatedShare: 0 }, { memory })
  const { threads } = s.database
  await s.admin.query(
    'create table account (id int primary key, balance int); insert into account select generate_series(0, 5), 0',
  )
  const clients = await Promise.all(Array.from({ length: 6 }, () => s.connect()))
  await until('the threads', 120_000, () => threads.round !== 0)
  const spread = () => threads.pool.workers.flatMap((worker) => [...worker.spread.values()])
  const deposits = async (client, id) => {
    await client.query(`set app.id = ${id}`)
    for (let i = 1; i <= 60; i++) {
      await client.query('begin')
      assert.equal(
        await client.one('update account set balance = balance + 1 where id = $1 returning balance', [id], 'deposit'),
        i,
      )
      if (i % 10 === id) for (const session of spread()) session.leave()
      else threads.round++
      assert.equal(
        await client.one("select current_setting('app.id')::int + balance from account where id = $1", [id]),
        id + i,
      )
      await client.query('commit')
    }
  }
  assert.ok((await reached('sessionGathered', () => Promise.all(clients.map(deposits)))) > 6)
  threads.round++
  for (const client of clients) assert.equal(await client.one('select sum(balance) from account'), '360')
  assert.equal((await clients[0].rows("select repeat('x', 1000) from generate_series(1, 3000)")).length, 3000)
  assert.equal(await clients[0].one('select length($1)', ['x'.repeat(2 << 20)]), 2 << 20)
  await until('the statistics', 60_000, () => threads.requests > 20)
  for (const [id, client] of clients.entries())
    await client.query('begin').then(() => client.query('delete from account where id = $1', [id]))
  await s.admin.query('select pg_terminate_backend($1)', [clients[0].processID])
  for (const client of clients.slice(1)) client.connection.stream.destroy()
  assert.equal((await s.admin.query('delete from account')).rowCount, 6)
  await until('the sessions to end', 60_000, () => s.database.sessions.size === 1 && spread().length <= 1)
})
