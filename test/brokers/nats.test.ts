import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect as connectNats } from '@nats-io/transport-node'
import { managerOf } from '../../src/io/node/brokers/nats.ts'
import { until } from '../wait.ts'
import { conformanceSuite, roundTrip, securitySuite } from './server-suite.ts'

conformanceSuite('nats', ({ server, connect }) => {
  test('a stream has the settings of its URL, and closing removes its consumers', async (t) => {
    const broker = await connect(`${server().url}&group=shop&retentionBytes=5000000`)
    await roundTrip(broker)
    const admin = await connectNats({ servers: new URL(server().url).host })
    t.after(() => admin.close())
    const { streams } = await managerOf(admin)
    const { config, state } = await streams.info('shop-echo')
    assert.deepEqual([config.max_age, config.max_bytes, state.consumer_count], [60e9, 5_000_000, 1])
    await broker.close()
    await until('no consumer is left', 15_000, async () => (await streams.info('shop-echo')).state.consumer_count === 0)
  })
})

securitySuite('nats')
