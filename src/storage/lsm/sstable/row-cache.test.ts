import assert from 'node:assert/strict'
import { test } from 'node:test'
import { END, ROW, setKnobs, WAIT } from '../../../base/index.ts'
import { WriteSetBuilder } from '../../../encoding/index.ts'
import { SimRandom, SimWorld } from '../../../testing/index.ts'
import { openEngine } from '../lsm-engine.ts'
import { SearchKey } from '../order.ts'
import { RowCache } from './row-cache.ts'

const keyOf = (n) => Buffer.from(`key ${String(n).padStart(6, '0')}`)
const textOf = ({ slab, valueStart, valueEnd }) => Buffer.from(slab.bytes.subarray(valueStart, valueEnd)).toString()

function foundOf(text, timestamp) {
  const bytes = Buffer.from(text)
  const slab = { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) }
  return { slab, valueStart: 0, valueEnd: bytes.length, timestamp }
}

test('the row cache stays within its limit, never returns another row, and keeps results valid after eviction', (t) => {
  setKnobs({ rowCacheSegmentBytes: 1024 })
  t.after(() => setKnobs())
  const [cache, key, random] = [new RowCache(16_384), new SearchKey(), new SimRandom('row cache')]
  const results = []
  for (let i = 0; i < 50_000; i++) {
    const [file, n] = [random.below(2), random.below(random.chance(0.5) ? 10 : 2000)]
    const value = `${file} ${n} ${'x'.repeat(n % 1100)}`
    key.set(keyOf(n))
    const found = {}
    assert.equal(cache.get(file, key, n, {}), false, 'a version after the snapshot is a miss')
    if (cache.get(file, key, n + 1, found)) results.push([found, value])
    else if (cache.admits(key)) cache.add(file, key, foundOf(value, n + 1))
    assert.ok(cache.bytes <= 16_384)
  }
  assert.ok(results.length > 10_000, `${results.length} hits`)
  for (const [found, value] of results) assert.equal(textOf(found), value)
})

test('an engine caches a row at its second read, but no older version, deletion or row of a scan', async (t) => {
  setKnobs({ minRowCacheBlocks: 1 })
  t.after(() => setKnobs())
  const world = new SimWorld('row cache')
  const io = world.node(world.disk())
  await world.run(async () => {
    const engine = await openEngine({ io, directory: '/data' })
    const write = (timestamp, change) => {
      const writes = new WriteSetBuilder()
      change(writes)
      engine.apply(writes.finish(timestamp), 1, timestamp)
    }
    write(1, (writes) => [1, 2, 3].map((n) => writes.put(keyOf(n), Buffer.from('old'))))
    write(2, (writes) => [writes.put(keyOf(1), Buffer.from('new')), writes.delete(keyOf(2))])
    await engine.flush()
    /** Returns four results, each with a star if it came from the cache. */
    const reads = async (n, at, isScan = false) => {
      const results = []
      while (results.length < 4) {
        const found = Object.assign(engine.found(), { isScan })
        let step = engine.get(keyOf(n), at, found)
        for (; step === WAIT; step = engine.get(keyOf(n), at, found)) await found.ready()
        assert.ok(step === ROW || step === END)
        results.push(step === END ? 'none' : textOf(found) + (found.cachedIn === found.slab ? '*' : ''))
      }
      return results.join(' ')
    }
    assert.equal(await reads(1, 1), 'old old old old')
    assert.equal(await reads(1, 2), 'new new new* new*')
    assert.equal(await reads(1, 1), 'old old old old')
    assert.equal(await reads(2, 2), 'none none none none')
    assert.equal(await reads(3, 2, true), 'old old old old')
    write(3, (writes) => writes.put(keyOf(1), Buffer.from('newer')))
    assert.equal(await reads(1, 3), 'newer newer newer newer')
    await engine.flush()
    assert.equal(await reads(1, 3), 'newer newer newer* newer*')
    await engine.close()
  })
})
