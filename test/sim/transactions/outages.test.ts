/** Transactions that begin or continue while a node is unreachable. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../../src/base/index.ts'
import { accounts, column, sessions, spread, start } from './sessions.ts'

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
