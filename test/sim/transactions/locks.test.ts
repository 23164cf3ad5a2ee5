/** Locks hold through changes of the cluster, or their holder fails. A wait ends only by the user's timeout. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../../src/base/index.ts'
import { Membership } from '../../../src/cluster/membership.ts'
import { commitOperation } from '../../../src/transaction/partitions/routing.ts'
import { scaled } from '../../scale.ts'
import { accounts, column, send, session, sessions, spread, start } from './sessions.ts'

for (const [name, arrive] of Object.entries({
  restarted: (cluster) => cluster.restart(3).then(() => 3),
  new: (cluster) => cluster.add(),
}))
  test(`a ${name} node waits for a table lock`, async (t) => {
    const cluster = await start(t, accounts)
    const migration = await session(cluster, 2)
    await migration.query('begin; lock account; create table copy as table account')
    const insert = send(await session(cluster, await arrive(cluster)), 'insert into account values (99, 0)')
    await cluster.advance('2s')
    assert.equal(insert.state, 'waiting')
    await migration.query('drop table account; alter table copy rename to account; commit')
    assert.equal(await insert.ended, 'ok')
    assert.deepEqual(await column(migration, 'select max(id) from account'), [99])
  })

for (const work of ['create table copy as table account', 'select sum(balance) from account'])
  test(`a write that missed a table lock fails its holder: ${work}`, async (t) => {
    const cluster = await start(t, accounts)
    const [holder, writer] = await sessions(cluster, 2, 3)
    cluster.pause(3)
    await holder.query(`begin; lock account in share mode; ${work}`)
    cluster.heal()
    await cluster.advance('2s')
    cluster.opened(3).opened.store.forgetNode(2)
    await writer.query('insert into account values (99, 0)')
    await assert.rejects(holder.query('commit'), { code: '40001' })
  })

for (const [change, code] of [
  ['create unique index on account (gated(id + balance))', '23505'],
  ['alter table account add check (gated(id) >= 0)', '23514'],
])
  test(`a command sees a write that missed its table lock and followed its scan: ${change}`, async (t) => {
    const gated = `create function gated(n int) returns int immutable language plpgsql
      as $$ begin perform pg_advisory_xact_lock_shared(1); return n; end $$`
    const cluster = await start(t, `${accounts}; ${gated}`)
    const [gate, migration, writer] = await sessions(cluster, 1, 2, 3)
    await gate.query('select pg_advisory_lock(1)')
    const changed = send(migration, change)
    await cluster.advance('2s')
    cluster.opened(3).opened.store.forgetNode(2)
    await writer.query('insert into account values (-1, 101)')
    await gate.query('select pg_advisory_unlock(1)')
    assert.equal(await changed.ended, code)
  })

for (const change of [
  'create index on account (balance)',
  'alter table account add check (balance > 0)',
  'truncate account',
])
  test(`the schema fence rejects a commit that DDL has overtaken: ${change}`, async (t) => {
    const cluster = await start(t, accounts)
    const [migration, writer] = await sessions(cluster, 2, 3)
    await writer.query('begin; insert into account values (99, 0)')
    const { routing } = cluster.opened(3).opened.store
    const ask = routing.ask.bind(routing)
    const arrives = Promise.withResolvers<void>()
    t.mock.method(routing, 'ask', (op, ...rest) =>
      op === commitOperation ? arrives.promise.then(() => ask(op, ...rest)) : ask(op, ...rest),
    )
    const commit = send(writer, 'commit')
    await cluster.advance('20ms')
    // The writer's node misses the table lock. A pause would also cost the writer its row lock.
    t.mock.method(cluster.opened(2).opened.store.tableLocks, 'acquire', async () => undefined)
    await migration.query(change)
    arrives.resolve()
    assert.equal(await commit.ended, '40001')
    assert.deepEqual(await column(migration, 'select id from account where id = 99'), [])
  })

test('a savepoint releases its table locks on every node, and keeps the earlier ones', async (t) => {
  const cluster = await start(t, 'create table a (); create table b (); create table c ()')
  const [holder, reader, other] = await sessions(cluster, 2, 3, 1)
  await reader.query('begin; table c')
  await holder.query("begin; set lock_timeout = '1s'; lock a; savepoint s; lock b")
  for (const option of ['nowait', '']) {
    await assert.rejects(holder.query(`lock c ${option}`), { code: '55P03' })
    await holder.query('rollback to s')
  }
  await other.query("set lock_timeout = '1s'")
  await other.query('table b; table c')
  await assert.rejects(other.query('table a'), { code: '55P03' })
})

test('waits for table, row and advisory locks outlast every timeout between nodes', async (t) => {
  const cluster = await start(t, `${accounts}; create table other ()`)
  const [holder, ...waiters] = await sessions(cluster, 2, 3, 3, 3)
  await holder.query('begin; table other; select pg_advisory_xact_lock(1) from account for update')
  const waits = ['alter table other add n int', 'delete from account where id = 1', 'select pg_advisory_lock(1)'].map(
    (text, i) => send(waiters[i], text),
  )
  await cluster.advance('130s')
  assert.deepEqual(
    waits.map(({ state }) => state),
    ['waiting', 'waiting', 'waiting'],
  )
  await holder.query('commit')
  for (const { ended } of waits) assert.equal(await ended, 'ok')
})

test('a lock on a parent’s key survives lease moves and splits', async (t) => {
  const cluster = await start(t, `${accounts}; create table card (account int references account)`)
  const [child, other] = await sessions(cluster, 2, 3)
  await child.query('begin; insert into card values (25)')
  for (const change of [
    () => cluster.transferPartition(0, 3),
    () => spread(cluster),
    () => cluster.transferPartition(2, 1),
  ]) {
    await other.query('update account set balance = balance + 1')
    await change()
    await assert.rejects(other.query('select from account where id = 25 for update nowait'), { code: '55P03' })
  }
  await child.query('commit')
})

test('a transaction that only locks commits after a lease move, and fails once another has had its lock', async (t) => {
  const cluster = await start(t, accounts)
  const holder = await session(cluster, 2)
  const lock = 'begin; select from account where id = 1 for update'
  await holder.query(lock)
  await cluster.transferPartition(0, 3)
  await holder.query(`commit; ${lock}`)
  cluster.pause(2)
  await cluster.advance('20s')
  await cluster.connect(1).query('select from account where id = 1 for update')
  cluster.resume(2)
  await assert.rejects(holder.query('commit'), { code: '40001' })
})

test('at a node without a replica, an UPDATE ignores an uncommitted insert', async (t) => {
  const cluster = await start(t, accounts, {}, 4)
  const replicas = await cluster.replicasOf('account')
  const [inserter, updater] = await sessions(
    cluster,
    1,
    cluster.nodes.find((node) => !replicas.includes(node)),
  )
  await inserter.query('begin; insert into account values (99, 0)')
  await updater.query("set lock_timeout = '1s'; begin")
  assert.equal((await updater.query('update account set balance = 1 where id = 99')).rowCount, 0)
})

test('a session ends if another one had its advisory lock while its node stalled', async (t) => {
  const cluster = await start(t, '')
  const [holder, other] = await sessions(cluster, 2, 3)
  await holder.query('select pg_advisory_lock(7)')
  await cluster.transferPartition(0, 3)
  assert.deepEqual(await column(other, 'select pg_try_advisory_lock(7)'), [false])
  await holder.query('select')
  cluster.pause(2)
  await other.query('select pg_advisory_lock(7); select pg_advisory_unlock(7)')
  cluster.heal()
  await cluster.advance('5s')
  assert.notEqual(await send(holder, 'select').ended, 'ok')
})

const minutes = scaled(6, 360)

test(`a transaction stays open for ${minutes} minutes, with splits and a rolling restart of the other nodes`, async (t) => {
  const cluster = await start(
    t,
    `${accounts}; create table card (id serial primary key, account int references account); create table rate ()`,
  )
  const [long, other] = await sessions(cluster, 2, 2)
  await long.query(
    'begin; create table made (id int primary key); lock rate; insert into card select generate_series(1000, 3000)',
  )
  const changes = [
    () => cluster.splitAt('account', 10),
    () => cluster.splitAt('card', 2),
    () => cluster.restart(1),
    () => cluster.restart(3),
    () => cluster.transferPartition(2, 3),
    () => cluster.restart(3),
  ]
  for (const [i, change] of changes.entries()) {
    await long.query(
      `insert into card (account) values (${20 + i}); insert into made values (${i}); delete from account where id = ${i}`,
    )
    await other.query('update account set balance = balance + 1 where id >= 20')
    for (let minute = 0; minute < minutes / changes.length; minute++) await cluster.advance('1m')
    await change()
  }
  await long.query('commit')
  assert.deepEqual(await column(other, 'select count(*)::int from card, made'), [2007 * 6])
})

test('a release reaches a lock that has moved with its lease', async (t) => {
  const cluster = await start(t, accounts)
  const [holder, other] = await sessions(cluster, 2, 3)
  const lock = 'select from account where id = 1 for update nowait'
  for (const [i, micros] of [0, 200, 500, 1000, 2000, 4000, 500_000].entries()) {
    await holder.query(`begin; savepoint s; ${lock}`)
    const moved = cluster.transferPartition(0, i % 2 === 0 ? 3 : 1)
    await cluster.advance(micros / 1000)
    await holder.query('rollback to s')
    await moved
    await cluster.advance('1s')
    await other.query(lock)
    await holder.query('commit')
  }
  assert.ok(probeCounts.has('releaseRepeated'))
})

test('a released lock that a lease brings along causes no deadlock', async (t) => {
  const cluster = await start(t, accounts)
  await cluster.splitAt('account', 10)
  await cluster.transferPartition(0, 3)
  const [holder, other] = await sessions(cluster, 2, 3)
  const lock = (id: number) => `select from account where id = ${id} for update`
  cluster.slow(1, 3, '20ms')
  for (const waitsEarly of [true, false])
    for (const ms of [1, 10, 30, 50]) {
      await cluster.transferPartition(1, 1)
      await other.query(`begin; ${lock(1)}`)
      await holder.query(`begin; savepoint s; ${lock(20)}`)
      const moved = cluster.transferPartition(1, 3)
      await cluster.advance(ms)
      await holder.query('rollback to s')
      if (!waitsEarly) await moved
      const waiting = send(holder, `${lock(1)}; commit`)
      await moved
      await cluster.advance('5ms')
      await other.query(`${lock(20)}; commit`)
      assert.equal(await waiting.ended, 'ok')
    }
})

test('a released lock is free on every node when the request ends', async (t) => {
  const cluster = await start(t, '')
  const [holder, rival] = await sessions(cluster, 2, 3)
  cluster.slow(1, 2, '20ms')
  const isFreeNow = async () => (await rival.query('select pg_try_advisory_xact_lock(1) as free')).rows[0].free
  for (const [take, release] of [
    ['select pg_advisory_lock(1)', 'select pg_advisory_unlock(1)'],
    ['select pg_advisory_lock_shared(1)', 'select pg_advisory_unlock_all()'],
    ['select pg_advisory_lock(1)', 'discard all'],
    ['begin; select pg_advisory_xact_lock(1)', 'commit'],
    ['begin; select pg_advisory_xact_lock(1)', 'rollback'],
    ['begin; savepoint s; select pg_advisory_xact_lock(1)', 'rollback to s'],
  ]) {
    await holder.query(take)
    assert.equal(await isFreeNow(), false, take)
    await holder.query(release)
    assert.equal(await isFreeNow(), true, release)
  }
})

test('late news of a restart releases only the advisory locks of the earlier incarnation', async (t) => {
  const subscriptions = t.mock.method(Membership.prototype, 'onChange').mock
  const cluster = await start(t, accounts)
  const { membership } = cluster.opened(1).opened
  const [holder, rival] = await sessions(cluster, 3, 2)
  await holder.query('select pg_advisory_lock(1)')
  const previous = { ...membership.members.find(({ nodeId }) => nodeId === 3) }
  await cluster.crash(3)
  await cluster.restart(3)
  await (await session(cluster, 3)).query('select pg_advisory_lock(2)')
  await cluster.advance('1s')
  const member = membership.members.find(({ nodeId }) => nodeId === 3)
  assert.ok(member.incarnation > previous.incarnation)
  for (const call of subscriptions.calls) if (call.this === membership) call.arguments[0](member, previous)
  assert.deepEqual(await column(rival, 'select pg_try_advisory_lock(k) from unnest(array[2, 1]) k'), [false, true])
})
