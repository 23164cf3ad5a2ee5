/** Sessions behave the same on worker threads, and ordinary statements stay there. */
import assert from 'node:assert/strict'
import { after, before, type TestContext, test } from 'node:test'
import { Mirror } from '../../../src/node/threads/mirror.ts'
import { sequenceKey } from '../../../src/sql/execute/sequences.ts'
import { latestValue, transact } from '../../../src/transaction/index.ts'
import { startOurs } from '../../clients/server.ts'
import { accounts, connectTo, stopAutomaticAnalyze } from './sessions.ts'
import { testSharedBehaviour } from './shared-behaviour.ts'

const server = await startOurs(undefined, 2)
before(() => stopAutomaticAnalyze(server.url))
after(() => server.close())
const pool = server.opened.workers!

const connect = (t: TestContext) => connectTo(t, server.url, pool)

/** Runs other work just before the next lock request of a worker reaches the ordering thread. */
function beforeNextLock(work: () => Promise<unknown>): void {
  const { lockRow } = Mirror.prototype
  Mirror.prototype.lockRow = async function (...given) {
    Mirror.prototype.lockRow = lockRow
    await work()
    return lockRow.apply(this, given)
  }
}

test('a statement on a worker sees the change that precedes its lock, and waits for a held row', async (t) => {
  const [a, b] = [await connect(t), await connect(t)]
  const table = await accounts(a)
  const add = (amount: number) => `update ${table} set balance = balance + ${amount} where id = $1 returning balance`
  beforeNextLock(() => b.value(add(10), 1))
  assert.equal(await a.value(add(1), 1), 111)
  await b.value('begin')
  await b.value(add(500), 2)
  await a.value("set lock_timeout = '10ms'")
  for (const amount of [1, -200]) await assert.rejects(a.value(add(amount), 2), { code: '55P03' })
  await b.value('commit')
  await assert.rejects(a.value(add(-700), 2), { code: '23514' })
})

test('the locks of a worker keep unique and foreign keys', async (t) => {
  const [a, b] = [await connect(t), await connect(t)]
  await a.value('create table parent (id int primary key, name text unique)')
  await a.value('create table child (id int primary key, parent int references parent)')
  await a.value("insert into parent values (1, 'a'), (2, 'b')")
  beforeNextLock(() => b.value("insert into parent values (4, 'c')"))
  await assert.rejects(a.value("insert into parent values (3, 'c')"), { code: '23505' })
  beforeNextLock(() => b.value('delete from parent where id = 1'))
  await assert.rejects(a.value('insert into child values (1, 1)'), { code: '23503' })
  beforeNextLock(() => b.value('insert into child values (2, 2)'))
  await assert.rejects(a.value('delete from parent where id = 2'), { code: '23503' })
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

testSharedBehaviour(connect, pool)
