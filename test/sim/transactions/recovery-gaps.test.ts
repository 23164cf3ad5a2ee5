/** Work that meets a sleeping replica or a starting node. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DbError } from '../../../src/base/index.ts'
import { serviceAdvisory } from '../../../src/cluster/index.ts'
import { Resolution } from '../../../src/transaction/partitions/recovery/resolution.ts'
import { accounts, column, session, spread, start } from './sessions.ts'

test('a commit record is deleted although its replica has fallen asleep', async (t) => {
  const cluster = await start(t, accounts, { replicaIdleRounds: 1 })
  await spread(cluster)
  const app = await session(cluster, 2)
  const records = () =>
    cluster.nodes.flatMap((node) => {
      const { host, store } = cluster.opened(node).opened
      return [...host.replicas.values()].flatMap((replica) => [...store.machine.state(replica).records.keys()])
    })
  const { mock } = t.mock.method(Resolution.prototype, 'finish', async () => {})
  await app.query('update account set balance = 1')
  await cluster.advance('10s')
  assert.ok(records().length > 0)
  mock.restore()
  await cluster.advance('10s')
  assert.deepEqual(records(), [])
})

test('an advisory lock waits for a leader that is still starting', async (t) => {
  const cluster = await start(t, accounts)
  const app = await session(cluster, 2)
  const { transport } = cluster.opened(2).opened.host
  const request = transport.request.bind(transport)
  let refusals = 2
  t.mock.method(transport, 'request', (node, service, ...rest) =>
    service === serviceAdvisory && refusals-- > 0
      ? Promise.reject(new DbError('feature_not_supported', 'no such service'))
      : request(node, service, ...rest),
  )
  assert.deepEqual(await column(app, 'select pg_try_advisory_lock(1)'), [true])
  assert.ok(refusals < 0)
})
