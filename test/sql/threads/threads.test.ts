/** Sessions behave the same on worker threads, and ordinary statements stay there. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, type TestContext, test } from 'node:test'
import pg from 'pg'
import { LentSession } from '../../../src/node/threads/lent-session.ts'
import { sequenceKey } from '../../../src/sql/execute/sequences.ts'
import { latestValue, transact } from '../../../src/transaction/index.ts'
import { startOurs } from '../../clients/server.ts'

const server = await startOurs(undefined, 2)
after(() => server.close())
const pool = server.opened.workers!

async function connect(t: TestContext) {
  const client = new pg.Client(server.url)
  client.on('error', () => {})
  await client.connect()
  t.after(() => client.end())
  const rows = async (text: string, ...values: unknown[]) =>
    (await client.query({ text, values, rowMode: 'array' })).rows
  const value = async (text: string, ...values: unknown[]) => (await rows(text, ...values))[0]?.[0]
  const { processID: pid } = client as unknown as { processID: number }
  return {
    client,
    rows,
    value,
    pid,
    /** Repeats a query until it returns true. */
    async until(text: string): Promise<void> {
      while ((await value(text)) !== true);
    },
    /** Returns how many requests workers have run since the last call. */
    async onWorkers(): Promise<number> {
      await value('select count(*) from pg_class')
      const { requests } = pool
      pool.requests = 0
      return requests
    },
  }
}

let tables = 0
async function accounts(session: { value(text: string): Promise<unknown> }, count = 10): Promise<string> {
  const name = `account${++tables}`
  await session.value(`create table ${name} (id int primary key, balance int check (balance >= 0))`)
  await session.value(`insert into ${name} select generate_series(1, ${count}), 100`)
  return name
}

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

test('a statement that leaves midway takes effect once', async (t) => {
  const a = await connect(t)
  const table = await accounts(a, 100)
  await a.value('begin')
  await a.value(`update ${table} set balance = balance + 1 where id = 1`)
  assert.equal((await a.rows(`update ${table} set balance = balance + 1 returning id`)).length, 100)
  await a.value('commit')
  assert.equal(await a.value(`select sum(balance)::int from ${table}`), 10_101)
})

/** Runs other work just before the next commit of a worker reaches the ordering thread. */
function beforeNextCommit(work: () => Promise<unknown>): void {
  const { commit } = LentSession.prototype
  LentSession.prototype.commit = async function (...given) {
    LentSession.prototype.commit = commit
    await work()
    return commit.apply(this, given)
  }
}

test('a statement that assumed its locks runs again if its row has changed or is held', async (t) => {
  const [a, b] = [await connect(t), await connect(t)]
  const table = await accounts(a)
  const add = (amount: number) => `update ${table} set balance = balance + ${amount} where id = $1 returning balance`
  beforeNextCommit(() => b.value(add(10), 1))
  assert.equal(await a.value(add(1), 1), 111)
  await b.value('begin')
  await b.value(add(500), 2)
  await a.value("set lock_timeout = '10ms'")
  for (const amount of [1, -200]) await assert.rejects(a.value(add(amount), 2), { code: '55P03' })
  await b.value('commit')
  await assert.rejects(a.value(add(-700), 2), { code: '23514' })
})

test('assumed locks keep unique and foreign keys', async (t) => {
  const [a, b] = [await connect(t), await connect(t)]
  await a.value('create table parent (id int primary key, name text unique)')
  await a.value('create table child (id int primary key, parent int references parent)')
  await a.value("insert into parent values (1, 'a'), (2, 'b')")
  await b.value("set lock_timeout = '10s'")
  beforeNextCommit(() => b.value("insert into parent values (4, 'c')"))
  await assert.rejects(a.value("insert into parent values (3, 'c')"), { code: '23505' })
  beforeNextCommit(() => b.value('delete from parent where id = 1'))
  await assert.rejects(a.value('insert into child values (1, 1)'), { code: '23503' })
  // The child does not change its parent's row, so only a real lock keeps it out.
  const { commit } = LentSession.prototype
  beforeNextCommit(() => b.value('insert into child values (2, 2)'))
  await a.value('delete from parent where id = 2').catch(() => {})
  LentSession.prototype.commit = commit
  assert.equal(await a.value('select count(*)::int from child where parent not in (select id from parent)'), 0)
})

test('workers draw from sequences and row ids without gaps or repeats', async (t) => {
  const sessions = [await connect(t), await connect(t)]
  const [a, b] = sessions
  await a.value('create table drawn (id serial, n int check (n >= 0))')
  const insert = 'insert into drawn (n) values ($1) returning id'
  await a.onWorkers()
  for (let n = 1; n <= 150; n++) assert.equal(await sessions[n % 2].value(insert, n), n)
  assert.ok((await a.onWorkers()) + (await b.onWorkers()) > 100)
  assert.deepEqual(await b.rows("select currval('drawn_id_seq')::int, lastval()::int"), [[149, 149]])
  await assert.rejects(a.value(insert, -1), { code: '23514' })
  await a.value('insert into drawn (n) select generate_series(1, 49)')
  assert.equal(await a.value('select last_value::int from drawn_id_seq'), 200)
  await a.value('alter sequence drawn_id_seq increment 10 maxvalue 5000')
  for (let id = 210; id < 300; id += 10) assert.equal(await b.value(insert, 0), id)
  await a.value("select setval('drawn_id_seq', 1000)")
  await Promise.all(
    sessions.map(async ({ value }) => {
      for (let i = 0; i < 100; i++) await value(insert, 0)
    }),
  )
  assert.deepEqual(await a.rows('select count(*)::int, count(distinct id)::int from drawn'), [[408, 408]])
  const storage = Number(await a.value("select relfilenode from pg_class where relname = 'drawn_id_seq'"))
  const logged = await transact(pool.database.store, (tx) => latestValue(tx, sequenceKey(storage)))
  assert.ok(Number.parseInt(Buffer.from(logged!).toString(), 10) >= Number(await a.value('select max(id) from drawn')))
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

test('a snapshot on a worker holds back garbage collection', async (t) => {
  const [a, b] = [await connect(t), await connect(t)]
  const table = await accounts(a)
  await a.value('begin isolation level repeatable read')
  await a.value(`select count(*) from ${table}`)
  const snapshot = pool.store.visible
  await b.value(`update ${table} set balance = 0`)
  assert.ok(pool.sessions.oldestSnapshot() <= snapshot)
  await b.value(`vacuum ${table}`)
  assert.equal(await a.value(`select sum(balance)::int from ${table}`), 1000)
  await a.value('commit')
  assert.equal(pool.sessions.oldestSnapshot(), Number.POSITIVE_INFINITY)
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
  const [[notification]] = await Promise.all([once(a.client, 'notification'), b.value("select pg_notify('news', 'x')")])
  assert.equal(notification.payload, 'x')
})

const endless = 'select count(*) from generate_series(1, 1e12::bigint)'
const isRunning = (pid: number) =>
  `select query = '${endless}' and state = 'active' from pg_stat_activity where pid = ${pid}`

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

test('a heavy query is divided among the workers', async (t) => {
  const a = await connect(t)
  const table = await accounts(a, 100_000)
  await a.value(`analyze ${table}`)
  const query = `select id % 3, count(*)::int, sum(id) from ${table} group by 1 order by 1`
  const plan = async () => (await a.rows(`explain analyze ${query}`)).join('\n')
  assert.match(await plan(), /Workers Planned: 2.*Worker 1: rows=3.*Worker 2: rows=3/s)
  await a.rows(query)
  await a.value(`delete from ${table} where id in (3, 99999)`)
  const rows = await a.rows(query)
  await a.value('begin')
  await a.value(`delete from ${table} where id = 6`)
  assert.equal((await a.rows(query))[0][1], rows[0][1] - 1)
  await a.value('rollback')
  await a.value('set max_parallel_workers_per_gather = 0')
  assert.doesNotMatch(await plan(), /Gather/)
  assert.deepEqual(rows, await a.rows(query))
})

test('the death of a worker ends only its sessions, and releases their locks', async (t) => {
  while (pool.workers.some(({ sockets }) => sockets.size > 0)) await pool.store.io.tasks.yield()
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
  while (pool.workers[0] === first) await b.value('select 1')
  await pool.workers[0].started
  const c = await connect(t)
  assert.deepEqual(await c.rows(`select balance from ${table} where id < 3 order by id`), [[101], [0]])
  assert.equal(pool.workers[0].sockets.size, 1)
})
