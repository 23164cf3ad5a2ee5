/** Sessions that run on a gateway's worker threads are relayed too. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setKnobs } from '../../../src/base/index.ts'
import { RemoteChannel } from '../../../src/client/connection/remote-channel.ts'
import { SessionRelays } from '../../../src/node/relay/session-relays.ts'
import { PgServer } from '../../../src/wire/index.ts'
import { parseConnectionString } from '../../../src/wire/pg-client/connection-string.ts'
import { SimNodes } from '../swarm/sim-nodes.ts'

const port = 7434

test('contended sessions leave their worker threads for the leaseholder, and come back with their state', async (t) => {
  setKnobs({ affinityTransactions: 8, relayIdleMs: 500 })
  t.after(() => setKnobs())
  const cluster = new SimNodes('1', { count: 3, threads: 2 })
  await cluster.world.run(async () => {
    await cluster.start()
    const admin = cluster.nodes[0].client!
    await admin.query('alter system set lattice.auto_rebalance = off')
    await admin.script('create table counter (id int primary key, n int); insert into counter values (1, 0)')
    const channels: RemoteChannel[] = []
    for (const { io, host, opened } of cluster.nodes) {
      const { database, workers } = opened!
      const server = await PgServer.start({ io, database, host, port, insecure: true, workers: () => workers })
      SessionRelays.start(opened!, server)
      const address = parseConnectionString(`postgres://lattice@${host}:${port}/lattice?sslmode=disable`)
      for (const _ of [1, 2])
        channels.push(
          await RemoteChannel.connect(io, { ...address, parameters: new Map([['application_name', 'app']]) }),
        )
    }
    const nodes = async (): Promise<unknown> =>
      (
        await admin.sql`select count(distinct node_id)::int as n from lattice_cluster_activity where application_name = 'app'`
      )[0].n
    const pay = async (channel: RemoteChannel): Promise<void> => {
      for (let i = 0; i < 20; i++)
        for (const text of ['begin', 'update counter set n = n + 1 where id = 1', 'commit'])
          await channel.query(text, [], true)
      await channel.script("set app.tenant = '7'")
    }
    await Promise.all(channels.map(pay))
    assert.equal(await nodes(), 1)
    await cluster.sleep(2_000)
    assert.equal(await nodes(), 3)
    for (const channel of [...channels, ...channels])
      assert.deepEqual((await channel.query("select n, current_setting('app.tenant') from counter", [], true)).rows, [
        [120, '7'],
      ])
  })
})
