import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { nodeIo } from '../../io/node/index.ts'
import { engineConformance, scan, span, write } from '../engine.conformance.ts'
import { streamsConformance } from '../streams.conformance.ts'
import type { CompactionStrategy } from './compaction/strategy.ts'
import { openEngine } from './lsm-engine.ts'

const home = mkdtempSync(join(tmpdir(), 'lattice-lsm-'))
const io = nodeIo({ logLevel: 'error' })
after(async () => {
  await io.stop()
  rmSync(home, { recursive: true })
})

let count = 0
const open = () => openEngine({ io, directory: join(home, String(++count)), memtableBytes: 1 << 20 })
const openSmall = (compaction: CompactionStrategy = 'leveled') =>
  openEngine({
    io,
    compaction,
    directory: join(home, String(++count)),
    memtableBytes: 1 << 16,
    tableBytes: 8 << 10,
    blockBytes: 512,
    baseBytes: 32 << 10,
    codecs: ['lz4', 'none', 'zstd'],
  })
engineConformance('LSM engine', open)
engineConformance('LSM engine of small parts', openSmall)
engineConformance('size-tiered LSM engine', () => openSmall('size-tiered'))
streamsConformance('size-tiered LSM engine', () => openSmall('size-tiered'))
streamsConformance('LSM engine', open)
streamsConformance('LSM engine of small parts', openSmall)

test('a cursor that does not fill the cache reads the same rows', async () => {
  const engine = await openSmall()
  for (let round = 1; round <= 6; round++) {
    const keys = Array.from({ length: 500 }, (_, i) => `key ${1000 + i * round}`)
    write(engine, round, Object.fromEntries(keys.map((key) => [key, `${key} ${round}`.repeat(5)])))
    await engine.flush()
  }
  const cached = engine.stats().blockCacheBytes
  const forwards = await scan(engine, span(''), 5, { fillCache: false })
  const backwards = await scan(engine, span(''), 5, { fillCache: false, reverse: true })
  const sought = await scan(engine, span(''), 5, { fillCache: false }, 100, 'key 2000')
  assert.ok(engine.stats().blockCacheBytes <= cached)
  assert.deepEqual(forwards, await scan(engine, span(''), 5))
  assert.deepEqual(backwards, forwards.toReversed())
  assert.deepEqual(sought, await scan(engine, span(''), 5, {}, 100, 'key 2000'))
  assert.ok(engine.stats().blockCacheBytes > cached)
  await engine.close()
})
