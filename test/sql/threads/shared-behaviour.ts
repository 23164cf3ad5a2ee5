/** Tests of sessions on worker threads that hold on a standalone node and in a cluster. */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { knobs, setKnobs } from '../../../src/base/index.ts'
import type { ThreadPool } from '../../../src/node/threads/thread-pool.ts'
import { until } from '../../wait.ts'
import { accounts, type connectTo } from './sessions.ts'

const endless = 'select count(*) from generate_series(1, 1e12::bigint)'
const isRunning = (pid: number) =>
  `select query = '${endless}' and state = 'active' from pg_stat_activity where pid = ${pid}`

export function testSharedBehaviour(connect: (t: TestContext) => ReturnType<typeof connectTo>, pool: ThreadPool) {
  test('reads, writes and commits run on a worker', async (t) => {
    const a = await connect(t)
    const table = await accounts(a)
    await a.onWorkers()
    await a.value('begin')
    assert.equal(await a.value(`select balance from ${table} where id = $1`, 1), 100)
    assert.equal(await a.value(`update ${table} set balance = balance - $1 where id = 1 returning balance`, 30), 70)
    await a.value(`insert into ${table} values (11, 30)`)
    await a.value(`delete from ${table} where id = 2`)
    await a.value('commit')
    await a.value(`update ${table} set balance = 0 where id = 3`)
    await assert.rejects(a.value(`select 1 / balance from ${table} where id = 3`), { code: '22012' })
    assert.equal(await a.value(`select sum(balance)::int from ${table}`), 800)
    assert.equal(await a.onWorkers(), 9)
  })

  test('the batch writer locks exactly its rows, whether they are few or many', async (t) => {
    const [a, b] = [await connect(t), await connect(t)]
    const table = await accounts(a, 3000)
    await a.value(`analyze ${table}`)
    const few = `update ${table} set balance = balance + 1 where id % 500 = 0`
    await a.value(few)
    await a.value('begin')
    await a.value(few)
    await assert.rejects(b.value(`select from ${table} where id = 3000 for update nowait`), { code: '55P03' })
    await b.value(`update ${table} set balance = 0 where id = 2999`)
    await a.value(`update ${table} set balance = balance + 1`)
    await a.value('commit')
    assert.equal(await a.value(`select sum(balance)::int from ${table}`), 3000 * 101 + 12 - 100)
  })

  test('a query that locks after a long result can still leave the worker', async (t) => {
    const a = await connect(t)
    const table = await accounts(a)
    await a.value(`insert into ${table} select i, 0 from generate_series(101, 130) i`)
    await a.value('begin')
    const locked = `select id::text from (select id from ${table} for update) l`
    const first = await a.value(`select repeat('x', 200000) from ${table} union all ${locked}`)
    assert.equal(first.length, 200_000)
    await a.value('commit')
  })

  test('a transaction keeps its writes, locks, snapshot and clock when it leaves the worker', async (t) => {
    const [a, b] = [await connect(t), await connect(t)]
    const table = await accounts(a)
    await a.value('begin isolation level repeatable read')
    const began = await a.value('select now()::text')
    await a.value(`update ${table} set balance = 1 where id = 1`)
    await b.value(`update ${table} set balance = 2 where id = 2`)
    await a.value('savepoint s')
    assert.deepEqual(await a.rows(`select balance from ${table} where id < 3 order by id`), [[1], [100]])
    assert.equal(await a.value('select now()::text'), began)
    await assert.rejects(b.value(`select from ${table} where id = 1 for update nowait`), { code: '55P03' })
    await assert.rejects(a.value(`update ${table} set balance = 3 where id = 2`), { code: '40001' })
    await a.value('rollback to s')
    await a.value('commit')
    assert.deepEqual(await b.rows(`select balance from ${table} where id < 3 order by id`), [[1], [2]])
  })

  test('a snapshot leaves the worker after any number of schema changes', async (t) => {
    const before = { ...knobs }
    setKnobs({ ...before, recentCatalogs: 2 })
    t.after(() => setKnobs(before))
    const [a, b] = [await connect(t), await connect(t)]
    const table = await accounts(a)
    await a.value('set enable_seqscan = off')
    await a.value('begin isolation level repeatable read')
    await a.value(`select from ${table} where id = 1`)
    for (let i = 0; i < 4; i++) await b.value(`create index on ${table} (balance)`)
    const count = `select count(*)::int from ${table} where balance = 100`
    assert.equal(await a.value(count), 10)
    await a.value('savepoint s')
    assert.equal(await a.value(count), 10)
  })

  test('a writer with a long response leaves the worker before the client has any of it', async (t) => {
    const a = await connect(t)
    const table = await accounts(a, 20)
    const long = "id, repeat('x', 400000 + id)"
    await a.value('begin')
    assert.equal((await a.rows(`update ${table} set balance = balance + 1 returning ${long}`)).length, 20)
    await a.value('commit')
    assert.equal((await a.rows(`insert into ${table} select generate_series(21, 40), 1 returning ${long}`)).length, 20)
    assert.equal(await a.value(`select sum(balance)::int from ${table}`), 2040)
  })

  test('a statement that leaves midway takes effect once', async (t) => {
    const a = await connect(t)
    const table = await accounts(a, 100)
    await a.value('begin')
    await a.value(`update ${table} set balance = balance + 1 where id = 1`)
    assert.equal((await a.rows(`update ${table} set balance = balance + 1 returning id`)).length, 100)
    await a.value('commit')
    assert.equal(await a.value(`select sum(balance)::int from ${table}`), 10_101)
  })

  test('serializable transactions on two threads do not skew', async (t) => {
    const [a, b] = [await connect(t), await connect(t)]
    const table = await accounts(a, 2)
    for (const [i, session] of [a, b].entries()) {
      await session.value('begin isolation level serializable')
      await session.value(`select sum(balance) from ${table}`)
      await session.value(`update ${table} set balance = 0 where id = $1`, i + 1)
    }
    await a.value('commit')
    await assert.rejects(b.value('commit'), { code: '40001' })
  })

  test('DDL waits for the table lock of a reader on a worker', async (t) => {
    const [a, b] = [await connect(t), await connect(t)]
    const table = await accounts(a)
    await a.value('begin')
    await a.value(`select count(*) from ${table}`)
    await b.value("set lock_timeout = '10ms'")
    await assert.rejects(b.value(`truncate ${table}`), { code: '55P03' })
    assert.deepEqual(await b.rows(`select pid, mode from pg_locks where relation = '${table}'::regclass`), [
      [a.pid, 'AccessShareLock'],
    ])
    await a.value('commit')
    await b.value('reset lock_timeout')
    await b.value(`alter table ${table} add note text default 'new'`)
    assert.deepEqual(await a.rows(`select * from ${table} where id = 1`), [[1, 100, 'new']])
  })

  test('a reader on a worker waits for DDL', async (t) => {
    const [a, b] = [await connect(t), await connect(t)]
    const table = await accounts(a)
    await a.value("set lock_timeout = '10ms'")
    await b.value('begin')
    await b.value(`lock table ${table}`)
    await assert.rejects(a.value(`select count(*) from ${table}`), { code: '55P03' })
  })

  test('concurrent transfers keep their total, and each read sees it', async (t) => {
    const sessions = [await connect(t), await connect(t), await connect(t), await connect(t)]
    const table = await accounts(sessions[0], 6)
    await Promise.all(
      sessions.map(async ({ value }, k) => {
        for (let i = 0; i < 100; i++) {
          const [low, amount] = [1 + ((i * (k + 1)) % 5), i % 2 === 0 ? 1 : -1]
          await value('begin')
          await value(`update ${table} set balance = balance - $2 where id = $1`, low, amount)
          await value(`update ${table} set balance = balance + $2 where id = $1`, low + 1, amount)
          await value('commit')
          assert.equal(await value(`select sum(balance)::int from ${table}`), 600)
        }
      }),
    )
  })

  test('settings, roles, temporary tables and notifications follow the session', async (t) => {
    const [a, b] = [await connect(t), await connect(t)]
    const table = await accounts(a)
    await a.value("set timezone = 'Asia/Tokyo'")
    assert.equal(await a.value("select '2020-01-01 00:00Z'::timestamptz::text"), '2020-01-01 09:00:00+09')
    await b.value('create role threads_guest')
    await b.value(`grant select on ${table} to threads_guest`)
    await a.value('set role threads_guest')
    assert.equal(await a.value(`select count(*)::int from ${table}`), 10)
    await b.value(`revoke select on ${table} from threads_guest`)
    await assert.rejects(a.value(`select count(*)::int from ${table}`), { code: '42501' })
    await a.value('reset role')
    await a.value(`create temporary table ${table} as select 7 as balance`)
    assert.equal(await a.value(`select balance from ${table}`), 7)
    await a.value('listen news')
    const [[notification]] = await Promise.all([
      once(a.client, 'notification'),
      b.value("select pg_notify('news', 'x')"),
    ])
    assert.equal(notification.payload, 'x')
  })

  test('a runaway statement on a worker is listed, cancelled, timed out and terminated', async (t) => {
    const [a, b] = [await connect(t), await connect(t)]
    for (const [stop, code] of [
      ['pg_cancel_backend', '57014'],
      ['pg_terminate_backend', '57P01'],
    ]) {
      await a.value("set statement_timeout = '5ms'")
      await assert.rejects(a.value(endless), { code: '57014' })
      await a.value('reset statement_timeout')
      const stopped = assert.rejects(a.value(endless), { code })
      await b.until(isRunning(a.pid))
      await b.value(`select ${stop}(${a.pid})`)
      await stopped
    }
  })

  test('the death of a worker ends only its sessions, and releases their locks', async (t) => {
    await until('the end of earlier sessions', 60_000, () => pool.workers.every(({ sockets }) => sockets.size === 0))
    const [a, b] = [await connect(t), await connect(t)]
    const table = await accounts(b)
    for (const [i, { value }] of [a, b].entries()) {
      await value('begin')
      await value(`update ${table} set balance = 0 where id = $1`, i + 1)
    }
    const [first] = pool.workers
    first.terminate()
    await first.ended
    await assert.rejects(a.value('commit'))
    await b.value(`update ${table} set balance = balance + 1 where id = 1`)
    await b.value('commit')
    await until('a new worker', 60_000, () => pool.workers[0] !== first)
    await pool.workers[0].started
    const c = await connect(t)
    assert.deepEqual(await c.rows(`select balance from ${table} where id < 3 order by id`), [[101], [0]])
    assert.equal(pool.workers[0].sockets.size, 1)
  })
}
