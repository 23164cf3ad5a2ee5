import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode, encode } from './conformance.ts'
import { conformanceSuite, securitySuite } from './server-suite.ts'

conformanceSuite('rabbitmq', ({ server, connect }) => {
  test('a memory alarm holds publishers and lets subscribers read', async () => {
    const topic = await (await connect(server().url)).topic('changes', 60_000)
    await topic.publish(encode('before'))
    await server().setAlarm!(true)
    let acknowledged = false
    const publishing = topic.publish(encode('held')).then(() => (acknowledged = true))
    const subscription = await topic.subscribe('first')
    try {
      assert.deepEqual([decode(await subscription.next()), acknowledged], [['before'], false])
    } finally {
      await server().setAlarm!(false)
    }
    await publishing
    assert.deepEqual(decode(await subscription.next()), ['held'])
  })
})

securitySuite('rabbitmq', ({ server, connect }) => {
  test('a forbidden virtual host is rejected', () =>
    assert.rejects(connect(server().url.replace('?', '/other?')), { code: 'insufficient_privilege' }))
})
