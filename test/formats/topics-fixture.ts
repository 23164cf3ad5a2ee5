/** Writes the fixture of broker topics alone: `node test/formats/topics-fixture.ts NAME`. */
import assert from 'node:assert/strict'
import { TopicStore } from '../../src/events/topics/topic-store.ts'
import { openStore } from '../../src/node/store/store.ts'
import { simIo } from '../../src/testing/index.ts'
import { readSimDisk, saveFixture } from './archive.ts'

const [name] = process.argv.slice(2)
assert.ok(name, 'usage: node test/formats/topics-fixture.ts NAME')
const { io, disk, run } = simIo(1)
await run(async () => {
  const topics = new TopicStore((await openStore({ io, directory: '/data' })).store)
  await topics.open('changes', 86_400_000, 200)
  for (const text of ['a', 'b', 'c', 'd']) await topics.append({ name: 'changes' }, [Buffer.from(text)])
})
saveFixture(name, 'topics', readSimDisk(disk))
