import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Admin } from '@platformatic/kafka'
import { conformanceSuite, roundTrip, securitySuite } from './server-suite.ts'

conformanceSuite('kafka', ({ server, connect }) => {
  test('a topic has the settings of its URL, and subscriptions create no consumer group', async (t) => {
    await roundTrip(await connect(`${server().url}&group=shop&replicas=1&retentionBytes=5000000`))
    const admin = new Admin({ clientId: 'test', bootstrapBrokers: [new URL(server().url).host] })
    t.after(() => admin.close())
    assert.equal((await admin.listGroups()).size, 0)
    const resource = { resourceType: 2, resourceName: 'shop-echo' } as const
    const [{ configs }] = await admin.describeConfigs({ resources: [resource] })
    const settings = Object.fromEntries(configs.map(({ name, value }) => [name, value]))
    assert.deepEqual([settings['retention.ms'], settings['retention.bytes']], ['60000', '5000000'])
    await assert.rejects(roundTrip(await connect(`${server().url}&replicas=3`)), /replication factor/i)
  })
})

securitySuite('kafka', ({ server, connect }) => {
  test('SASL defaults to PLAIN', async () => roundTrip(await connect(server().url.replace(/&sasl=.*/, ''))))
})
