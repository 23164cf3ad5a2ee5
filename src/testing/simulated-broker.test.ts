import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Topic } from '../io/index.ts'
import { SimulatedBroker, simCluster, simIo } from './index.ts'

const numbered = (count: number) => Array.from({ length: count }, (_, i) => Uint8Array.of(i))
const stored = (broker: SimulatedBroker) => broker.messages('changes').map(({ bytes }) => bytes[0])

function withTopic<T>(body: (broker: SimulatedBroker, topic: Topic, solo: ReturnType<typeof simIo>) => Promise<T>) {
  const solo = simIo(1)
  const broker = new SimulatedBroker(solo.world)
  return solo.run(async () =>
    body(broker, await (await broker.connector(solo.io).connect()).topic('changes', 1e9), solo),
  )
}

const pause = ({ world }: ReturnType<typeof simIo>) => new Promise<void>((done) => world.schedule(1e6, done))

test('duplicates, reordering and loss are seeded', async () => {
  const run = () =>
    withTopic(async (broker, topic, solo) => {
      Object.assign(broker, { duplicate: 0.2, reorder: 0.2, loss: 0.2 })
      await topic.publish(numbered(100))
      await pause(solo)
      return stored(broker)
    })
  const log = await run()
  assert.deepEqual(await run(), log)
  assert.ok(new Set(log).size < Math.min(100, log.length))
  assert.ok(log.some((value, i) => value < log[i - 1]))
})

test('a lost tail fails connections and reuses offsets', () =>
  withTopic(async (broker, topic) => {
    broker.retainedMessages = 4
    await topic.publish(numbered(5))
    broker.loseTail(2)
    await assert.rejects(topic.publish(numbered(1)), { code: 'connection_failure' })
    broker.inject('changes', Uint8Array.of(9))
    assert.deepEqual(stored(broker), [1, 2, 9])
    assert.equal(broker.messages('changes')[2].offset, 3)
  }))

test('back-pressure holds a publish, and a lost acknowledgement still appends it', () =>
  withTopic(async (broker, topic, solo) => {
    broker.block()
    broker.lostAcknowledgement = 1
    const publishing = topic.publish(numbered(1))
    await pause(solo)
    assert.deepEqual(stored(broker), [])
    broker.unblock()
    await assert.rejects(publishing, { code: 'connection_failure' })
    assert.deepEqual(stored(broker), [0])
  }))

test('a dead node receives nothing', () =>
  withTopic(async (broker, topic, solo) => {
    let settled = false
    void (await topic.subscribe('first')).next().finally(() => {
      settled = true
    })
    solo.io.kill()
    broker.inject('changes', Uint8Array.of(1))
    broker.stop()
    await pause(solo)
    assert.equal(settled, false)
  }))

test('clusters in one world share the clock and no data', async () => {
  await using office = await simCluster({ nodes: 1 })
  await office.connect(1).query('create table t (id int)')
  {
    await using shop = await simCluster({ nodes: 2, beside: office })
    await assert.rejects(shop.connect(2).query('table t'), { code: 'undefined_table' })
    assert.equal(shop.now, office.now)
  }
  await office.connect(1).query('table t')
})
