import assert from 'node:assert/strict'
import { test } from 'node:test'
import { storageIds } from '../../base/index.ts'
import { openStore } from '../../node/store/store.ts'
import { simIo } from '../../testing/index.ts'
import { storageEnd } from '../../transaction/index.ts'
import { TopicStore } from './topic-store.ts'

const topic = { name: 'changes' }
const { signal } = new AbortController()

test('retention removes the oldest messages by size and by age, and deletion leaves no keys', async () => {
  const { io, run } = simIo(1)
  await run(async () => {
    const { store } = await openStore({ io, directory: '/data' })
    const topics = new TopicStore(store)
    await topics.open('changes', 10_000, 3500)
    for (let i = 0; i < 20; i++) await topics.append(topic, [new Uint8Array(1000).fill(i)])
    const page = await topics.read(topic, 0, 0, signal)
    assert.deepEqual([page.offset, page.messages.map((bytes) => bytes[0])], [17, [17, 18, 19]])
    assert.deepEqual(await topics.read(topic, 20, 11_000, signal), { offset: 20, messages: [] })
    await topics.append(topic, [Uint8Array.of(20)])
    assert.equal((await topics.describe('changes')).first, 20)
    await topics.delete('changes')
    const span = { start: storageEnd(storageIds.topics - 1), end: storageEnd(storageIds.topics) }
    await store.scan(span, () => assert.fail('a key is left'))
  })
})

test('an acknowledged append survives a power cut', async () => {
  const { io, world, disk, run } = simIo(1)
  await run(async () => {
    const before = new TopicStore((await openStore({ io, directory: '/data' })).store)
    await before.open('changes', 10_000, 1 << 20)
    await before.append(topic, [Uint8Array.of(7)])
    io.crash()
    const after = new TopicStore((await openStore({ io: world.node(disk), directory: '/data' })).store)
    assert.deepEqual((await after.read(topic, 0, 0, signal)).messages, [Uint8Array.of(7)])
  })
})
