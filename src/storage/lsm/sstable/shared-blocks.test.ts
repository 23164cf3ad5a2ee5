/** Threads read the shared block cache in place, so a segment may be reused only when no view of it is left. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { nodeThreads } from '../../../io/node/node-threads.ts'
import { SharedBlocks } from './shared-blocks.ts'

const blockOf = (n: number) => Buffer.alloc(5000 + ((n * 997) % 9000), `block ${n}.`)

function twoThreads() {
  const memory = SharedBlocks.allocate(1 << 20, 2)
  const threads = [0, 1].map((thread) => new SharedBlocks(memory, thread, nodeThreads))
  /** Adds a block through the first thread, which may have to wait for both to collect garbage. */
  async function put(n: number): Promise<void> {
    for (let round = 0; threads[0].put(1, n, blockOf(n)) === undefined; round++) {
      assert.ok(round < 50, 'no segment becomes free')
      await setImmediate()
      for (const thread of threads) thread.maintain(() => {})
    }
  }
  return { memory, reader: threads[1], put }
}

test('a block that is still read is never overwritten, and the others make space', async () => {
  const { reader, put } = twoThreads()
  const kept = new Map<number, Uint8Array>()
  for (let n = 0; n < 260; n++) {
    await put(n)
    assert.deepEqual(reader.get(1, n), blockOf(n))
    if (n % 70 === 0) kept.set(n, reader.get(1, n)!.subarray(7))
    const earlier = (n * 31) % (n + 1)
    assert.deepEqual(reader.get(1, earlier) ?? blockOf(earlier), blockOf(earlier))
  }
  for (const [n, bytes] of kept) assert.deepEqual(bytes, blockOf(n).subarray(7), `block ${n}`)
  assert.equal(reader.get(1, 30), undefined)
})

test('a thread that replaces a dead one frees its pins', async () => {
  const { memory, reader, put } = twoThreads()
  await put(0)
  assert.ok(reader.get(1, 0))
  assert.equal(memory.pins[1], 1)
  assert.ok(new SharedBlocks(memory, 1, nodeThreads))
  assert.equal(memory.pins[1], 0)
})
