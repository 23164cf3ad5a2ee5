/** A transaction outlives the crash of its leaseholder, unless another one may have had its locks. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../../src/base/index.ts'
import { accounts, column, send, session, sessions, spread, start } from './sessions.ts'

const cards = `${accounts}; create table card (id serial primary key, account int references account)`
const lockOne = 'select from account where id = 1 for update'

for (const isolation of ['read committed', 'repeatable read', 'serializable'])
  for (const fault of ['kill', 'crash'])
    test(`a transaction at ${isolation} goes on after a ${fault} of its leaseholder`, async (t) => {
      const cluster = await start(t, cards)
      const [holder, other] = await sessions(cluster, 2, 3)
      await holder.query(`begin isolation level ${isolation}; ${lockOne}; insert into card (account) values (2)`)
      await holder.query('update account set balance = balance - 10 where id between 10 and 19')
      await cluster[fault](1)
      // This lock does not conflict with the foreign key's.
      await other.query('update account set balance = 7 where id = 2')
      for (const id of [1, 2, 15])
        await assert.rejects(other.query(`select from account where id = ${id} for update nowait`), { code: '55P03' })
      await holder.query('update account set balance = balance + 100 where id = 20')
      await holder.query('commit')
      assert.deepEqual(await column(other, 'select sum(balance)::int from account'), [2907])
      assert.deepEqual(await column(other, 'select account from card for update nowait'), [2])
      assert.ok(probeCounts.get('rowLockRetaken'))
    })

for (const [name, work] of Object.entries({
  'only locks': lockOne,
  'writes three partitions': 'update account set balance = 0 where id in (1, 11, 21)',
  'has many locks': 'update account set balance = 0',
}))
  test(`a transaction that ${name} commits during the failover`, async (t) => {
    const cluster = await start(t, accounts, { validatedLocksPerRequest: 4, explicitRowLocks: 4 })
    await spread(cluster)
    const holder = await session(cluster, 2)
    await holder.query(`begin; ${work}`)
    await cluster.kill(1)
    await holder.query('commit')
    await holder.query('select from account for update nowait')
  })

for (const [holderNode, waiterNode] of [
  [2, 3],
  [3, 2],
])
  test(`a waiter at node ${waiterNode} stays behind the holder`, async (t) => {
    const cluster = await start(t, accounts)
    const [holder, ...waiters] = await sessions(cluster, holderNode, ...Array(12).fill(waiterNode))
    await holder.query('begin; update account set balance = balance * 2 where id = 1')
    const waits = waiters.map((waiter) => send(waiter, 'update account set balance = balance + 1 where id = 1'))
    await cluster.advance('100ms')
    await cluster.kill(1)
    await cluster.advance('3s')
    assert.deepEqual(new Set(waits.map(({ state }) => state)), new Set(['waiting']))
    await holder.query('commit')
    assert.deepEqual(new Set(await Promise.all(waits.map(({ ended }) => ended))), new Set(['ok']))
    assert.deepEqual(await column(holder, 'select balance from account where id = 1'), [212])
  })

test('locks follow a transfer, a split and two crashes, at a gateway without a replica', async (t) => {
  const cluster = await start(t, accounts, {}, 4)
  const replicas = await cluster.replicasOf('account')
  const holder = await session(cluster, cluster.nodes.find((node) => !replicas.includes(node))!)
  await holder.query('begin; update account set balance = 0 where id in (1, 25)')
  await cluster.transferPartition(0, replicas.find((node) => node !== 1)!)
  await cluster.splitAt('account', 20)
  for (let crashes = 0; crashes < 2; crashes++) {
    await cluster.advance('3s')
    const leader = await cluster.leaderOf('account')
    await cluster.kill(leader)
    await cluster.advance('2s')
    await cluster.restart(leader)
  }
  await holder.query('commit')
  assert.deepEqual(await column(holder, 'select id from account where balance = 0 order by id'), [1, 25])
})

/** The holder's gateway has no replica, so the others go on while it is paused. */
async function pausedHolder(t, knobs = {}) {
  const cluster = await start(t, accounts, { lockHandoverMicros: 60_000_000, ...knobs }, 4)
  const replicas = await cluster.replicasOf('account')
  const gateway = cluster.nodes.find((node) => !replicas.includes(node))!
  const [holder, other] = await sessions(cluster, gateway, replicas.find((node) => node !== 1)!)
  await holder.query(`begin; ${lockOne}; update account set balance = 0 where id = 1`)
  cluster.pause(gateway)
  const fails = async () => {
    cluster.resume(gateway)
    await assert.rejects(holder.query('commit'), { code: '40001' })
  }
  return { cluster, other, replicas, fails }
}

test('a lock is lost if the new leader has granted it', async (t) => {
  const { cluster, other, fails } = await pausedHolder(t)
  await cluster.kill(1)
  await other.query(lockOne)
  await fails()
})

for (const maxUnpagedBytes of [0, 1 << 18])
  test(`a lock is lost if a bulk set with ${maxUnpagedBytes} unpaged bytes has had it`, async (t) => {
    const { cluster, other, fails } = await pausedHolder(t, {
      explicitRowLocks: 2,
      maxHandedOverLocks: 4,
      maxUnpagedBytes,
    })
    await cluster.kill(1)
    await other.query('select from account order by id desc for update')
    await fails()
  })

test('a lock is lost if a leader in between has granted it', async (t) => {
  const { cluster, other, replicas, fails } = await pausedHolder(t)
  await cluster.kill(1)
  await other.query(lockOne)
  const leader = await cluster.leaderOf('account')
  await cluster.transferPartition(0, replicas.find((node) => node !== 1 && node !== leader)!)
  await fails()
})

test('a lock is lost if the former leader has granted it', async (t) => {
  const { cluster, other, fails } = await pausedHolder(t)
  await other.query(lockOne)
  assert.ok(probeCounts.get('abandonedLocksFenced'))
  await cluster.kill(1)
  await other.query('update account set balance = 1 where id = 2')
  await fails()
})

test('a lock that has moved with its lease ends with its transaction', async (t) => {
  const cluster = await start(t, accounts)
  const [holder, other] = await sessions(cluster, 1, 3)
  for (const to of [2, 3, 1, 3, 2]) {
    await holder.query(`begin; ${lockOne}`)
    await cluster.transferLeader('account', to)
    await holder.query('rollback')
    await cluster.advance('30ms')
    await other.query(`${lockOne} nowait`)
  }
})
