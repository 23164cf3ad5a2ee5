/** Data that is read once neither stays in SSTables nor displaces the cache. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { maxTimestamp } from '../../base/index.ts'
import { simIo } from '../../testing/index.ts'
import { scan, span, write } from '../engine.conformance.ts'
import { openEngine } from './lsm-engine.ts'
import { BlockCache } from './sstable/block-cache.ts'
import { TableFile } from './sstable/table-file.ts'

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

for (const [kind, value] of Object.entries({
  compressible: () => 'v'.repeat(600_000),
  incompressible: (i: number) => createHash('shake128', { outputLength: 450_000 }).update(`${i}`).digest('base64'),
}))
  test(`a scan reads few blocks of large ${kind} values ahead`, async (t) => {
    const sim = simIo(1)
    await sim.run(async () => {
      const engine = await openEngine({ io: sim.io, directory: '/data', cacheBytes: 1 << 20, memtableBytes: 64 << 20 })
      const rows = Array.from({ length: 70 }, (_, i) => [`rows${10 + i}`, value(i)])
      write(engine, 1, Object.fromEntries(rows))
      await engine.flush()
      const [read, opened] = (['readStored', 'openUncached'] as const).map(
        (name) => t.mock.method(TableFile.prototype, name).mock,
      )
      for (const reverse of [false, true]) {
        const found = await scan(engine, span('rows'), maxTimestamp, { reverse })
        assert.equal(found.length, rows.length)
      }
      assert.ok(opened.callCount() > 20)
      for (const { result } of opened.calls) assert.ok(result.filter(Boolean).length <= 4)
      for (const { result } of read.calls) assert.ok((await result).bytes.length < 2.1e6)
      await engine.close()
    })
  })
