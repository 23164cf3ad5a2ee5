/** A loop at a gateway takes its row locks without round trips, and they exclude and wait as any others. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { probeCounts, setKnobs } from '../../../src/base/index.ts'
import type { Client } from '../../../src/client/index.ts'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'
import { Routing, unlockSpanOperation } from '../../../src/transaction/partitions/routing.ts'
import { gateway } from './placement.ts'

async function start(
  t: TestContext,
  knobs: Parameters<typeof setKnobs>[0] = {},
): Promise<[SimCluster, Client, Client]> {
  setKnobs(knobs)
  t.after(() => setKnobs())
  const cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m', localities: Array(3).fill('region=one') })
  t.after(() => cluster[Symbol.asyncDispose]())
  const db = cluster.connect(gateway)
  for (const name of ['auto_split', 'auto_rebalance']) await db.query(`alter system set lattice.${name} = off`)
  await db.script(`create table t (id int primary key, n int, code int unique);
    insert into t select g, 0, g from generate_series(1, 2000) g`)
  await cluster.advance('5s')
  probeCounts.clear()
  return [cluster, db, cluster.connect(2)]
}

const loop = (from: number, to: number, body: string): string =>
  `do $$ begin for i in ${from}..${to} loop ${body}; end loop; end $$`
const increment = 'update t set n = n + 1 where id = i'

async function one(db: Pick<Client, 'query'>, sql: string): Promise<unknown> {
  return Object.values((await db.query(sql)).rows[0])[0]
}

const unlocked = 'select count(*)::int from (select from t for update skip locked) s'

test('a loop makes few requests, and holds exactly the locks of its rows', async (t) => {
  const [, db, other] = await start(t)
  const asked = t.mock.method(Routing.prototype, 'ask').mock
  for (const [body, locked] of [
    [increment, 1500],
    ['insert into t values (-i, 0, -i)', 0],
    ['begin insert into t values (i, 0, -i); exception when unique_violation then null; end', 0],
    ['perform from t where id = i for key share; delete from t where id = i', 1500],
  ] as const) {
    await using tx = await db.begin()
    asked.resetCalls()
    await tx.query(loop(1, 1500, body))
    assert.ok(asked.callCount() < 150, `${asked.callCount()} requests: ${body}`)
    assert.equal(await one(other, unlocked), 2000 - locked)
    await tx.commit()
    await db.script('delete from t; insert into t select g, 0, g from generate_series(1, 2000) g')
  }
})

test('a loop waits for a row that another transaction deletes, and then inserts it', async (t) => {
  const [cluster, db, other] = await start(t)
  await using deleter = await other.begin()
  await deleter.query('delete from t where id = 500')
  const inserted = db.query(
    loop(1, 600, 'begin insert into t values (i, 7, -i); exception when unique_violation then null; end'),
  )
  await cluster.advance('2s')
  await deleter.commit()
  await inserted
  assert.equal(await one(db, 'select sum(n)::int from t'), 7)
})

test('loops, single updates and appends beside each other lose nothing', async (t) => {
  const [cluster, db, other] = await start(t, { spanLockRequests: 2, maxSpanLockRows: 16 })
  const loops = Promise.all([
    db.query(loop(1, 1000, `${increment}; insert into t values (2000 + 2 * i, 1, -2 * i)`)),
    cluster.connect(gateway).query(loop(1001, 2000, increment)),
  ])
  for (let i = 0; i < 10; i++) {
    await cluster.advance('20ms')
    await other.query('update t set n = n + 1 where id = $1', [2000 - i])
  }
  await other.query('insert into t select 10000 + g, 1, null from generate_series(1, 1500) g')
  await loops
  assert.equal(await one(db, 'select sum(n)::int from t'), 4510)
  assert.ok(probeCounts.has('spanLock'))
})

test('locks under a span lock outlive a lease transfer, a split and a crash of the leaseholder', async (t) => {
  const [cluster, db, other] = await start(t, { spanLockMs: 200 })
  const disruptions = [() => cluster.transferLeader('t', 2), () => cluster.splitAt('t', 1000), () => cluster.crash(2)]
  for (const [round, disrupt] of disruptions.entries()) {
    await using tx = await db.begin()
    probeCounts.clear()
    await tx.query(loop(1, 300, increment))
    assert.ok(probeCounts.has('spanLock'))
    await disrupt()
    assert.equal(await one(round < 2 ? other : cluster.connect(1), unlocked), 1700)
    await tx.commit()
    await cluster.advance('5s')
  }
  assert.ok(probeCounts.has('spanLockLost'))
  assert.equal(await one(db, 'select sum(n)::int from t'), 900)
})

test('a commit without writes or row locks releases its span lock without waiting', async (t) => {
  const [, db, other] = await start(t, { spanLockMs: 60_000 })
  await using tx = await db.begin()
  await tx.query('savepoint s')
  await tx.query(loop(1, 300, increment))
  await tx.query('rollback to s')
  assert.ok(probeCounts.has('spanLock'))
  const asked = t.mock.method(Routing.prototype, 'ask').mock
  await tx.commit()
  assert.ok(asked.calls.every((call) => call.arguments[0] !== unlockSpanOperation))
  await other.script("set lock_timeout = '1s'; update t set n = n + 1")
  assert.equal(await one(db, 'select sum(n)::int from t'), 2000)
})

test('the right side of a split grants span locks at once', async (t) => {
  const [cluster, db] = await start(t)
  await cluster.splitAt('t', 1000)
  await db.query(loop(1001, 1300, increment))
  assert.ok(probeCounts.has('spanLock'))
})

test('the span lock of a crashed gateway ends', async (t) => {
  const [cluster, db, other] = await start(t, { spanLockMs: 5000 })
  const tx = await db.begin()
  await tx.query(loop(1, 300, increment))
  await cluster.crash(gateway)
  const began = cluster.now
  await other.query('update t set n = 1 where id = 2000')
  assert.ok(cluster.now - began < 3000)
  assert.equal(await one(other, unlocked), 2000)
})
