/** Sessions run on the worker threads of a follower in a cluster of three. */

import assert from 'node:assert/strict'
import { after, before, type TestContext, test } from 'node:test'
import { open } from '../../../src/client/index.ts'
import { Mirror } from '../../../src/node/threads/mirror.ts'
import { firstKey } from '../../../src/replication/index.ts'
import { PgServer } from '../../../src/wire/index.ts'
import { startGateway } from '../../clients/cluster-server.ts'
import { holdsWithin } from '../../wait.ts'
import { accounts, connectTo, stopAutomaticAnalyze } from './sessions.ts'
import { testSharedBehaviour } from './shared-behaviour.ts'

const server = await startGateway('follower', 2)
const [leader] = server.nodes
const leaderServer = await PgServer.start({ io: leader.io, database: leader.database, host: server.host, port: 0 })
after(() => leaderServer.stop(0).then(() => server.close()))
const pool = server.opened.workers!
const { host } = server.opened.opened

const connect = (t: TestContext) => connectTo(t, server.url, pool)
const connectToLeader = (t: TestContext) => connectTo(t, server.url.replace(/:\d+/, `:${leaderServer.port}`), pool)

/** Unlike `until`, an error of `step` fails the test at once. */
async function repeatUntil(what: string, step: () => Promise<boolean>): Promise<void> {
  assert.ok(
    await holdsWithin(60_000, step),
    `waited for ${what}; node 1 leads: ${leader.opened.host.replicaFor(firstKey)!.serving}`,
  )
}

const readUntilQuiet = (read: () => Promise<unknown>): Promise<void> =>
  repeatUntil('a quiet snapshot', () => read().then(() => pool.sessions.signals.quietSerial % 2 === 1))

// The balancer would move the lease to the busy gateway, which then never gets a read lease again.
before(async () => {
  await using db = await open(server.url)
  for (const name of ['split', 'rebalance']) await db.query(`alter system set lattice.auto_${name} = off`)
  await stopAutomaticAnalyze(server.url)
})

/** Returns the fewest calls to the ordering thread of several runs. The first ones may lack a read lease. */
async function callsOf(t: TestContext, run: () => Promise<unknown>): Promise<string[]> {
  const spies = (['relay', 'commit', 'commitOptimistic'] as const).map((name) => t.mock.method(Mirror.prototype, name))
  const runs: string[][] = []
  await repeatUntil('ten runs under a read lease', async () => {
    for (const { mock } of spies) mock.resetCalls()
    await run()
    const [relayed, commits, optimistic] = spies.map(({ mock }) => mock.calls)
    const names = relayed.map((one) => one.arguments[0].call[0])
    names.push(...commits.map(() => 'commit'), ...optimistic.map(() => 'optimistic'))
    if (host.readLeases.from(1) !== undefined) runs.push(names)
    return runs.length === 10
  })
  for (const { mock } of spies) mock.restore()
  return runs.sort((a, b) => a.length - b.length)[0]
}

test('reads make no call to the ordering thread while no write is undecided', async (t) => {
  const a = await connect(t)
  const table = await accounts(a)
  assert.deepEqual(await callsOf(t, () => a.value(`select sum(balance) from ${table}`)), [])
})

/** Returns once workers have a quiet snapshot, which then outlasts the test unless it is withdrawn. */
async function holdQuietSnapshot(t: TestContext, read: () => Promise<unknown>): Promise<void> {
  const { signals } = pool.sessions
  const show = signals.showQuietSnapshot.bind(signals)
  show(undefined)
  const { mock } = t.mock.method(signals, 'showQuietSnapshot', (found) =>
    show(found && { ...found, untilMicros: Infinity }),
  )
  t.after(() => {
    mock.restore()
    show(undefined)
  })
  await readUntilQuiet(read)
}

test('a write on another node ends the quiet snapshot', async (t) => {
  const [a, b] = [await connect(t), await connectToLeader(t)]
  const table = await accounts(a)
  const total = () => a.value(`select sum(balance)::int from ${table}`)
  await holdQuietSnapshot(t, total)
  // Other events also withdraw the snapshot, such as a revoked read lease. One of them can hide a write that does not.
  for (let id = 1; id <= 5; id++) {
    await readUntilQuiet(total)
    await b.value(`update ${table} set balance = 0 where id = ${id}`)
    assert.equal(await total(), 1000 - 100 * id)
  }
})

test('the quiet snapshot ends with its read lease', async (t) => {
  const [a, b] = [await connect(t), await connectToLeader(t)]
  const table = await accounts(a)
  const total = () => a.value(`select sum(balance)::int from ${table}`)
  await readUntilQuiet(total)
  const { mock } = t.mock.method(host.replicaFor(firstKey)!, 'step', () => {})
  await b.value(`update ${table} set balance = 0 where id = 1`)
  assert.equal(await total(), 900)
  mock.restore()
})

test('other short statements make one call to the ordering thread, and scans one for each batch', async (t) => {
  pool.sessions.signals.showQuietSnapshot(undefined)
  t.mock.method(pool.cluster!, 'searchQuietSnapshot', () => {})
  const a = await connect(t)
  const table = await accounts(a, 500)
  const calls = (text: string) => callsOf(t, () => a.value(text))
  assert.deepEqual(await calls(`select balance from ${table} where id = 7`), ['get'])
  assert.deepEqual(await calls(`select sum(balance) from ${table} where id < 400`), new Array(4).fill('next'))
  assert.deepEqual(await calls(`select count(*) from ${table} x join ${table} y on y.id = x.balance`), ['next', 'next'])
  assert.deepEqual(await calls(`update ${table} set balance = 1 where id = 7`), ['optimistic'])
  const block = async () => {
    for (const text of ['begin', `update ${table} set balance = 1 where id = 8`, 'commit']) await a.value(text)
  }
  assert.deepEqual(await callsOf(t, block), ['getLocked', 'commit'])
})

test('a worker sees a commit that its node has not applied', async (t) => {
  const [a, b] = [await connect(t), await connectToLeader(t)]
  const table = await accounts(a)
  const total = () => a.value(`select sum(balance)::int from ${table}`)
  await callsOf(t, total)
  const stall = Promise.withResolvers<void>()
  Object.defineProperty(host.engine, 'stalled', { value: true, configurable: true })
  t.mock.method(host.engine, 'unstalled', () => stall.promise)
  t.after(() => {
    Reflect.deleteProperty(host.engine, 'stalled')
    stall.resolve()
  })
  await b.value(`update ${table} set balance = 0 where id = 1`)
  // The first read looks for a quiet snapshot.
  for (let i = 0; i < 2; i++) assert.equal(await total(), 900)
})

test("a worker's REPEATABLE READ transaction keeps one snapshot at the ordering thread", async (t) => {
  const [a, b] = [await connect(t), await connectToLeader(t)]
  const table = await accounts(a)
  const { signals } = pool.sessions
  signals.showQuietSnapshot(undefined)
  t.mock.method(signals, 'showQuietSnapshot', () => {})
  await a.value('begin isolation level repeatable read')
  for (const id of [1, 2, 3]) {
    assert.equal(await a.value(`select balance from ${table} where id = ${id}`), 100)
    await b.value(`update ${table} set balance = 0 where id = ${id + 1}`)
  }
})

test('an optimistic write runs again if its row has changed', async (t) => {
  const [a, b] = [await connect(t), await connectToLeader(t)]
  const table = await accounts(a)
  const { commitOptimistic } = Mirror.prototype
  t.mock.method(Mirror.prototype, 'commitOptimistic', async function (this: Mirror, ...given: never[]) {
    await b.value(`update ${table} set balance = balance + 10 where id = 1`)
    return commitOptimistic.apply(this, given)
  })
  // The first conflict starts the statement over. The leaseholder resolves the later ones.
  for (const balance of [111, 122, 133])
    assert.equal(await a.value(`update ${table} set balance = balance + 1 where id = $1 returning balance`, 1), balance)
})

test('a statement waits for a row lock without leaving its worker', async (t) => {
  const [a, b] = [await connect(t), await connectToLeader(t)]
  const table = await accounts(a)
  await b.value('begin')
  await b.value(`update ${table} set balance = 1 where id = 1`)
  await a.value("set lock_timeout = '10ms'")
  await assert.rejects(a.value(`delete from ${table} where id = 1`), { code: '55P03' })
  await a.value('reset lock_timeout')
  await a.onWorkers()
  await a.value('begin')
  const waiting = a.value(`update ${table} set balance = balance + 1 where id = 1 returning balance`)
  await b.until('select exists (select from pg_locks where not granted)')
  await (await connect(t)).until(`select wait_event_type = 'Lock' from pg_stat_activity where pid = ${a.pid}`)
  await b.value('commit')
  assert.equal(await waiting, 2)
  await a.value('commit')
  assert.equal(await a.onWorkers(), 3)
})

test('a duplicate key is reported by the worker', async (t) => {
  const a = await connect(t)
  const table = await accounts(a)
  await a.onWorkers()
  await assert.rejects(a.value(`insert into ${table} values (1, 0)`), { code: '23505' })
  assert.equal(await a.onWorkers(), 1)
})

test('the schema fence stops a worker whose table lock DDL has missed', async (t) => {
  const [a, b] = [await connect(t), await connectToLeader(t)]
  const table = await accounts(a)
  await a.value('begin')
  await a.value(`insert into ${table} values (11, 500)`)
  pool.database.sessions.get(a.pid)!.onWorker!.slot.clearLocks()
  await b.value(`alter table ${table} add check (balance < 200)`)
  await assert.rejects(a.value('commit'), { code: '40001' })
})

for (const next of ['select 1', 'update % set balance = 7 where id = 2', 'create temp table leaves ()'])
  test(`a worker's foreign key check outlives an index on the other table: ${next}`, async (t) => {
    const [a, b] = [await connect(t), await connectToLeader(t)]
    const table = await accounts(a)
    await a.value(`create table ${table}_notes (id int primary key, account int references ${table})`)
    await a.value(`table ${table}_notes`)
    await a.onWorkers()
    await a.value('begin')
    await a.value(`insert into ${table}_notes values (1, 1)`)
    assert.ok(pool.database.sessions.get(a.pid)!.onWorker)
    await b.value(`create index on ${table} (balance)`)
    await a.value(next.replace('%', table))
    await a.value('commit')
    assert.equal(await b.value(`select account from ${table}_notes`), 1)
  })

test('a worker uses no table without the catalog lease', async (t) => {
  const a = await connect(t)
  const table = await accounts(a)
  const { signals } = pool.sessions
  signals.showCatalogLease(0)
  t.mock.method(signals, 'showCatalogLease', () => {})
  t.after(() => {
    t.mock.restoreAll()
    return pool.database.sync!.renew()
  })
  await a.onWorkers()
  assert.equal(await a.value(`select balance from ${table} where id = 1`), 100)
  assert.equal(await a.onWorkers(), 0)
})

test('all threads of a node draw sequence values and row ids in order', async (t) => {
  const sessions = [await connect(t), await connect(t)]
  const [a, b] = sessions
  await a.value('create table drawn (id serial, n int)')
  const insert = 'insert into drawn (n) values ($1) returning id'
  await a.onWorkers()
  for (let n = 1; n <= 150; n++) assert.equal(await sessions[n % 2].value(insert, n), n)
  assert.ok((await a.onWorkers()) + (await b.onWorkers()) > 100)
  assert.equal(await b.value("select currval('drawn_id_seq')::int"), 149)
  assert.equal(await a.value('select array_agg(n) = array(select generate_series(1, 150)) from drawn'), true)
  await (await connectToLeader(t)).value("select setval('drawn_id_seq', 1000)")
  assert.equal(await a.value(insert, 0), 1001)
  await a.value('alter sequence drawn_id_seq restart 5000')
  for (const id of [5000, 5001, 5002]) assert.equal(await b.value(insert, 0), id)
})

testSharedBehaviour(connect, pool)
