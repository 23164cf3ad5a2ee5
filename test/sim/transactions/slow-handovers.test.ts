/** Row locks survive a split and the lease transfers that follow it, also when disks and processes hesitate. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { accounts, send, session, start } from './sessions.ts'

for (const slow of [[1], [2], [2, 3], [1, 2, 3]])
  for (const phase of ['split', 'transfer'])
    test(`locks survive a ${phase} during which the disks of nodes ${slow} become slow`, async (t) => {
      const cluster = await start(t, accounts)
      const holder = await session(cluster, 3)
      await holder.query('begin; update account set balance = 0 where id in (1, 21)')
      const hesitate = () => slow.map((node) => cluster.disk(node).slow('180ms'))
      if (phase === 'split') hesitate()
      await cluster.splitAt('account', 10)
      if (phase === 'transfer') hesitate()
      await cluster.stop(1)
      assert.equal(await send(holder, 'commit').ended, 'ok')
    })

test('locks survive a transfer right after a split whose target stalls', async (t) => {
  const cluster = await start(t, accounts)
  const holder = await session(cluster, 3)
  await holder.query('begin; update account set balance = 0 where id in (1, 21)')
  await cluster.splitAt('account', 10)
  cluster.pause(2)
  const replicas = [...cluster.opened(1).opened.host.replicas.values()]
  for (const replica of replicas) replica.frozen = replica.transfer(2)
  await cluster.advance('1500ms')
  for (const replica of replicas) replica.frozen = false
  cluster.resume(2)
  assert.equal(await send(holder, 'commit').ended, 'ok')
})
