import { strict as assert } from 'node:assert'
import { test } from 'node:test'
import { queryObjects } from 'node:v8'
import { SimRandom } from '../../../testing/index.ts'
import { addToFilter, filterBytes, filterHas, hashKey } from '../hash.ts'
import { Run, sameKeyBit } from '../run.ts'
import { BlockBuilder, openBlock } from './block.ts'
import { BlockCache } from './block-cache.ts'

function blockOf(entries: number): Run {
  const builder = new BlockBuilder()
  for (let i = 0; i < entries; i++) {
    builder.addApart(Buffer.from(`key${String(i).padStart(5, '0')}`), Buffer.alloc(20, i), 8, 7)
  }
  return openBlock(new Uint8Array(builder.finish()))
}

test('the cache stays within its budget, keeps what is used, and forgets dropped tables', () => {
  const size = blockOf(50).bytes.buffer.byteLength + 4 * 50 + 600
  const cache = new BlockCache(size * 10)
  const slots: (Run | undefined)[] = new Array(100).fill(undefined)
  cache.add(blockOf(50), slots, 0)
  for (let i = 1; i < 100; i++) {
    slots[0]!.used = true // read between any two additions
    cache.add(blockOf(50), slots, i)
    assert.ok(cache.bytes <= size * 10)
    assert.ok(slots[i] !== undefined, 'what was just added is there')
  }
  assert.ok(slots[0] !== undefined, 'what is used stays')
  assert.equal(slots.filter((block) => block !== undefined).length, 10)
  cache.drop(slots)
  assert.equal(cache.bytes, 0)
  const others: (Run | undefined)[] = new Array(30).fill(undefined)
  for (let i = 0; i < 30; i++) cache.add(blockOf(50), others, i)
  assert.equal(others.filter((block) => block !== undefined).length, 10)
})

test('a full cache replaces few blocks for those that are read once, and keeps one that is read again', () => {
  const size = blockOf(50).bytes.buffer.byteLength + 4 * 50 + 600
  const cache = new BlockCache(size * 200)
  const slots: (Run | undefined)[] = new Array(600).fill(undefined)
  const held = (from: number, to: number) => slots.slice(from, to).filter(Boolean).length
  for (let i = 0; i < 600; i++) {
    cache.offer(blockOf(50), slots, i)
    if (i === 303) slots[300]!.used = slots[301]!.used = true
    assert.ok(slots[i] !== undefined && cache.bytes <= size * 200)
  }
  assert.equal(held(300, 302), 2)
  assert.ok(held(0, 200) > 150, `${held(0, 200)} of the first blocks stayed`)
  assert.ok(held(200, 590) > 15, 'a new working set still enters')
  assert.equal(cache.bytes, size * held(0, 600))
  cache.drop(slots)
  for (let i = 0; i < 600; i++) cache.offer(blockOf(50), slots, i)
  assert.equal(cache.bytes, size * held(0, 600))
})

test('blocks of dropped tables are let go by a cache that never reaches its budget', () => {
  const cache = new BlockCache(1 << 30)
  cache.add(blockOf(50), [undefined], 0)
  for (let i = 0; i < 500; i++) {
    const slots = [undefined]
    cache.add(blockOf(5), slots, 0)
    cache.drop(slots)
  }
  assert.ok(queryObjects(Run, { format: 'count' }) < 100)
  assert.ok(cache.bytes > 0)
})

test('a block larger than the budget is served all the same', () => {
  const cache = new BlockCache(100)
  const slots: (Run | undefined)[] = [undefined, undefined]
  cache.add(blockOf(500), slots, 0)
  cache.add(blockOf(500), slots, 1)
  assert.deepEqual(
    slots.map((block) => block !== undefined),
    [false, true],
  )
})

test('a block larger than the budget is served when the others were dropped', () => {
  const cache = new BlockCache(2000)
  const dropped: (Run | undefined)[] = [undefined]
  const slots: (Run | undefined)[] = [undefined]
  cache.add(blockOf(10), dropped, 0)
  cache.drop(dropped)
  cache.add(blockOf(500), slots, 0)
  assert.ok(slots[0] !== undefined)
})

test('a run finds its lower bounds and gallops to them', () => {
  const run = blockOf(300)
  const random = new SimRandom('bounds')
  for (let n = 0; n < 2000; n++) {
    const number = random.below(320)
    const key = Buffer.from(`key${String(number).padStart(5, '0')}${random.chance(0.3) ? 'x' : ''}`)
    const view = new DataView(key.buffer, key.byteOffset, key.length)
    const expected = Math.min(300, key.length > 8 ? number + 1 : number)
    assert.equal(run.lowerBound(view, 0, key.length, Number.MAX_SAFE_INTEGER), expected)
    const from = random.below(Math.max(1, expected))
    if (from < expected) assert.equal(run.gallop(from, 300, view, 0, key.length), expected)
  }
})

test('a key whose word is its own is found at once', () => {
  const builder = new BlockBuilder()
  const at = (n: number) => Buffer.from([1, 2, 3, n >>> 8, n & 255, 9])
  for (let n = 0; n < 600; n += 3) {
    // Every tenth key has two versions.
    for (const timestamp of n % 30 === 0 ? [9, 5] : [7])
      builder.addApart(at(n), Buffer.from(`${n} at ${timestamp}`), timestamp === 5 ? 6 | sameKeyBit : 6, timestamp)
  }
  const run = openBlock(new Uint8Array(builder.finish()))
  for (let n = 0; n < 620; n++) {
    const key = at(n)
    const view = new DataView(key.buffer, key.byteOffset, key.length)
    const i = run.single(view, 0, key.length)
    assert.equal(i >= 0, n % 3 === 0 && n % 30 !== 0 && n < 600, `key ${n}`)
    if (i < 0) continue
    assert.equal(run.timestampOf(i), 7)
    assert.equal(String(Buffer.from(run.bytes.subarray(run.startOf(i) + 6, run.startOf(i + 1)))), `${n} at 7`)
  }
  assert.equal(run.single(new DataView(new ArrayBuffer(2)), 0, 2), -1, 'shorter than the prefix')
})

test('the filter knows every key, and few that were not added', () => {
  const keyAt = (n: number) => {
    const key = Buffer.alloc(16)
    key.writeUInt32BE(n, 12)
    return hashKey(new DataView(key.buffer, key.byteOffset, 16), 0, 16)
  }
  const filter = new Uint8Array(filterBytes(20_000))
  for (let n = 0; n < 20_000; n++) addToFilter(filter, keyAt(n))
  for (let n = 0; n < 20_000; n++) assert.ok(filterHas(filter, keyAt(n)))
  let false_ = 0
  for (let n = 20_000; n < 120_000; n++) if (filterHas(filter, keyAt(n))) false_++
  assert.ok(false_ < 2000, `${false_} false positives in 100,000: at most 2 %`)
})
