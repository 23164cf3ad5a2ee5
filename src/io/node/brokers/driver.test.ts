import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseBrokerUrl } from './broker-url.ts'
import { CallScope } from './call-scope.ts'
import { type Driver, openBroker } from './driver.ts'

test('each reconnection starts at the next host, since the last one may lack the stream', async () => {
  const url = parseBrokerUrl('amqp://127.0.0.1:1,127.0.0.1:2,127.0.0.1:3')
  const tried: number[] = []
  const driver: Driver = {
    classify: () => undefined,
    async connect(_scope, { port }) {
      tried.push(port)
      if (port === 2) throw new Error('refused')
      return () => Promise.reject(new Error('the stream does not have a running replica on the local node'))
    },
  }
  const rotation = { next: 0 }
  for (let i = 0; i < 3; i++) {
    const broker = await openBroker(driver, new CallScope(url, driver.classify), rotation)
    await assert.rejects(broker.topic('t', 1000), /running replica/)
    await broker.close()
  }
  assert.deepEqual(tried, [1, 2, 3, 1])
})
