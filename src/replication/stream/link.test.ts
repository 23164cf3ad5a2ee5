import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../io/index.ts'
import { BatchSize } from '../../io/transfer.ts'
import { SimWorld } from '../../testing/sim-world.ts'
import { Link } from './link.ts'
import { Scope } from './scope.ts'

/** Returns the duration of each call to the broker for a message of 3 MB. */
async function publishAt(bitsPerSecond) {
  const [world, calls] = [new SimWorld(1), []]
  const io = world.node(world.disk())
  const topic = {
    maxMessageBytes: 1_000_000,
    subscribe: async () => ({ next: () => new Promise(() => {}) }),
    publish(frames) {
      calls.push((Buffer.concat(frames).length * 8000) / bitsPerSecond)
      return sleep(io.tasks, calls.at(-1))
    },
  }
  await world.run(async () => {
    const link = await Link.open(new Scope(io), { connect: async () => ({ topic: async () => topic }) }, 1, {})
    await link.publish('shop', [new Uint8Array(3_000_000)])
  })
  return calls
}

test('a backlog crosses a slow link in short calls, and a fast one in few', async () => {
  assert.ok(Math.max(...(await publishAt(300_000))) < 2000)
  assert.ok((await publishAt(1e9)).length <= 5)
})

test('planted: a batch size that ignores the link outlasts the broker timeout', async (t) => {
  t.mock.method(BatchSize.prototype, 'note', function () {
    this.bytes *= 4
  })
  assert.ok(Math.max(...(await publishAt(300_000))) > 15_000)
})
