/** Stored broker topics keep their messages, offsets and retention. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TopicStore } from '../../src/events/topics/topic-store.ts'
import { openStore } from '../../src/node/store/store.ts'
import { SimWorld } from '../../src/testing/index.ts'
import { fixtureNames, loadFixture, writeSimDisk } from './archive.ts'

for (const name of fixtureNames('topics'))
  test(`${name}: broker topics`, async () => {
    const world = new SimWorld(1)
    world.nowMicros = 3_600_000_000
    const disk = world.disk()
    writeSimDisk(disk, loadFixture(name, 'topics'))
    await world.run(async () => {
      const topics = new TopicStore((await openStore({ io: world.node(disk), directory: '/data' })).store)
      await topics.append({ name: 'changes' }, [Buffer.from('e')])
      const { offset, messages } = await topics.read({ name: 'changes' }, 0, 0, new AbortController().signal)
      assert.deepEqual([offset, Buffer.concat(messages).toString()], [2, 'cde'])
    })
  })
