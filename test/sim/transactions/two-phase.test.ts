/** A two-phase commit that stops between its prepares and its record. Node 1 has the anchor, and node 3 is the gateway. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { replicatedSpan } from '../../../src/transaction/index.ts'
import { finish, replicaOf, storeOf } from '../replicas/replicas.ts'
import { accounts, column, send, session, sessions, spread, start } from './sessions.ts'

const transfer = 'update account set balance = balance + id - 6 where id in (1, 11)'
const never = () => new Promise<never>(() => {})
const stateAt = (cluster, leader) => storeOf(cluster, leader).machine.state(replicaOf(cluster, leader, leader - 1))

async function spreadAccounts(t) {
  const cluster = await start(t, accounts, { parallelCommits: false })
  await spread(cluster)
  await cluster.advance('2s')
  return cluster
}

/** Returns the record that the gateway is about to write, and a function that writes it. */
async function prepare(cluster, text = transfer) {
  const { resolution } = storeOf(cluster, 3)
  const write = resolution.record.bind(resolution)
  const prepared = Promise.withResolvers()
  resolution.record = (record) => new Promise(() => prepared.resolve(record))
  send(await session(cluster, 3), text)
  const record = await finish(cluster, prepared.promise)
  return { record, commit: () => finish(cluster, write(record)) }
}

for (const form of ['one entry', 'chunks'])
  test(`a read waits for a prepare in ${form}, and then sees all its rows`, async (t) => {
    const cluster = await spreadAccounts(t)
    if (form === 'chunks') storeOf(cluster, 3).largeBytes = 100
    const [byKey, byScan] = await sessions(cluster, 2, 2)
    const { commit } = await prepare(cluster, 'update account set balance = 0 where id < 20')
    await cluster.advance('20ms')
    const reads = [
      column(byKey, 'select balance from account where id = 19'),
      column(byScan, 'select max(balance) from account where id between 10 and 19'),
    ]
    await cluster.advance('50ms')
    await commit()
    assert.deepEqual(await Promise.all(reads), [[0], [0]])
  })

test('a stale read sees both sides of a transfer that only its anchor has resolved, or neither', async (t) => {
  const cluster = await spreadAccounts(t)
  const reader = await session(cluster, 3)
  await reader.query("set lattice.max_staleness = '10s'")
  storeOf(cluster, 2).leaseholder.commits.resolve = never
  await (await prepare(cluster)).commit()
  await cluster.advance('1500ms')
  const total = 'select balance + (select balance from account where id = 11) from account where id = 1'
  assert.deepEqual(await Promise.race([column(reader, total), cluster.advance('1s')]), [200])
})

test('a fence aborts a prepared transaction for good', async (t) => {
  const cluster = await spreadAccounts(t)
  const { record, commit } = await prepare(cluster)
  assert.equal(await finish(cluster, storeOf(cluster, 2).resolution.settle(record.transaction, record.anchor)), 0)
  assert.equal(await commit(), 0)
  assert.deepEqual(await column(await session(cluster, 1), 'select distinct balance from account'), [100])
})

test('the record stays until every participant has resolved', async (t) => {
  const cluster = await spreadAccounts(t)
  storeOf(cluster, 2).leaseholder.commits.resolve = never
  const { record, commit } = await prepare(cluster)
  await commit()
  await cluster.advance('500ms')
  assert.ok(stateAt(cluster, 1).records.has(record.transaction))
})

test('the prepares of a dead gateway are aborted', async (t) => {
  const cluster = await spreadAccounts(t)
  await prepare(cluster)
  await cluster.kill(3)
  await cluster.advance('15s')
  assert.equal(stateAt(cluster, 1).prepared.size + stateAt(cluster, 2).prepared.size, 0)
})

test('a split waits for a prepared transaction', async (t) => {
  const cluster = await spreadAccounts(t)
  const { commit } = await prepare(cluster)
  const splitting = cluster.splitAt('account', 11)
  await cluster.advance('200ms')
  assert.equal(storeOf(cluster, 2).host.replicas.size, 3)
  await commit()
  await splitting
  assert.deepEqual(await column(await session(cluster, 1), 'select balance from account where id = 11'), [105])
})

test('the reads of a serializable transaction are validated up to its commit timestamp', async (t) => {
  const cluster = await spreadAccounts(t)
  const [reader, writer] = await sessions(cluster, 2, 1)
  await reader.query(`begin isolation level serializable; select balance from account where id = 21; ${transfer}`)
  await writer.query('update account set balance = (select balance - 1 from account where id = 1) where id = 21')
  assert.equal(await send(reader, 'commit').ended, '40001')
})

test('a subscriber that polls during the commit gets both rows', async (t) => {
  const cluster = await spreadAccounts(t)
  const { feed } = storeOf(cluster, 1)
  const subscription = feed.subscribe({ spans: [replicatedSpan], after: await finish(cluster, feed.now()) })
  // The leaseholders buffer their recent writes from now on.
  for (let round = 0; round < 2; round++) await finish(cluster, subscription.next(50))
  const { record, commit } = await prepare(cluster)
  const polling = subscription.next(0)
  await cluster.advance('50ms')
  await commit()
  const batches = [await finish(cluster, polling), await finish(cluster, subscription.next(0))]
  const rows = batches.flatMap(({ changes }) => changes).filter(({ timestamp }) => timestamp === record.timestamp)
  assert.equal(rows.length, 2)
})
