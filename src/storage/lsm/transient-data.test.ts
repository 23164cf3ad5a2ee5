/** Data that is read once neither stays in SSTables nor displaces the cache. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { maxTimestamp } from '../../base/index.ts'
import { simIo } from '../../testing/index.ts'
import { scan, span, write } from '../engine.conformance.ts'
import { openEngine } from './lsm-engine.ts'
import { BlockCache } from './sstable/block-cache.ts'

test('a deleted chunk is dropped at once, and a deleted row stays for its readers', async () => {
  const sim = simIo(1)
  await sim.run(async () => {
    const engine = await openEngine({ io: sim.io, directory: '/data' })
    const [chunk, row] = ['\0\0\0\0\x01a key C12345678', '\0\0\0\x20\x01a key C12345678']
    write(engine, 1, { [chunk]: 'x'.repeat(100_000), [row]: 'kept' })
    await engine.flush()
    write(engine, 2, { [chunk]: undefined, [row]: undefined })
    await engine.flush()
    await engine.compact()
    assert.ok(engine.stats().fileBytes < 10_000)
    assert.match(String(await scan(engine, span('\0'), 1)), /^[^x]*kept[^x]*$/)
    assert.deepEqual(await scan(engine, span('\0'), maxTimestamp), [])
    await engine.close()
  })
})

test('a scan in many pages adds few blocks to a full cache', async (t) => {
  const sim = simIo(1)
  await sim.run(async () => {
    const engine = await openEngine({ io: sim.io, directory: '/data', cacheBytes: 4 << 20 })
    const pages = Array.from({ length: 24 }, (_, i) => `rows${10 + i}`)
    for (const [at, page] of pages.entries())
      write(
        engine,
        at + 1,
        Object.fromEntries(Array.from({ length: 256 }, (_, i) => [`${page}.${i}`, 'v'.repeat(4096)])),
      )
    await engine.flush()
    const { mock } = t.mock.method(BlockCache.prototype, 'add')
    for (const page of pages) assert.equal((await scan(engine, span(page, `${page}/`), maxTimestamp)).length, 256)
    assert.ok(mock.callCount() < (24 * 64) / 3, `${mock.callCount()} blocks were added`)
    await engine.close()
  })
})
