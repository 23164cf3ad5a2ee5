/** Transactions that begin or continue while a node is unreachable. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../../src/base/index.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import { accounts, column, send, sessions, spread, start } from './sessions.ts'

test('a cursor that is declared while a partition is unavailable sees no later write', async (t) => {
  const cluster = await start(t, accounts)
  await spread(cluster)
  const [reader, writer] = await sessions(cluster, 1, 2)
  await reader.query('begin')
  cluster.partition([1], [2, 3])
  await cluster.advance('800ms')
  await reader.query('declare c cursor for select balance from account where id = 15')
  await writer.query('update account set balance = 0 where id = 15')
  cluster.heal()
  assert.deepEqual(await column(reader, 'fetch c'), [100])
  assert.ok(probeCounts.has('uncertaintyWaitedOut'))
})

test('a leaseholder without a catalog lease serves its table only while the definition is unchanged', async (t) => {
  const cluster = await start(t, accounts)
  await cluster.splitAt('account')
  await cluster.transferPartition(1, 2)
  const [owner, reader] = await sessions(cluster, 1, 2)
  const node = (cluster.opened(2).database as Database).cluster!
  const outage = Promise.withResolvers<void>()
  const lease = node.lease.bind(node)
  node.lease = () => outage.promise.then(lease)
  node.onBroadcast('catalog', () => {})
  await cluster.advance('5s')
  assert.deepEqual(await column(reader, 'select balance from account where id = 1'), [100])
  await owner.query('alter table account drop balance')
  const read = send(reader, 'select balance from account where id = 1')
  await cluster.advance('2s')
  outage.resolve()
  assert.equal(await read.ended, '42703')
})

test('an advisory lock follows a new leader, and without one fails as an outage, not as a cancellation', async (t) => {
  const cluster = await start(t, accounts)
  const [client] = await sessions(cluster, 2)
  await cluster.advance('3s')
  cluster.pause(1)
  assert.equal(await send(client, 'select pg_try_advisory_lock(1)').ended, 'ok')
  cluster.pause(3)
  await cluster.advance('1s')
  assert.equal(await send(client, 'select pg_try_advisory_lock(2)').ended, '08006')
})
