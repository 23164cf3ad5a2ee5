import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simIo } from '../../../testing/index.ts'
import { scan, span, write } from '../../engine.conformance.ts'
import { openEngine } from '../lsm-engine.ts'
import { pickExcised } from './pick-excised.ts'

const key = (row: number) => `rows${String(row).padStart(4, '0')}`
const rows = (from: number, to: number) => span(key(from), key(to))
const all = span('rows', 'rowt')

/** Runs a body on a store of one SSTable, with 4,000 rows of a kilobyte. */
async function withStore(compaction, level, body) {
  const sim = simIo(1)
  await sim.run(async () => {
    const open = () => openEngine({ io: sim.io, directory: '/data', compaction, codecs: ['none'] })
    const engine = await open()
    write(engine, 1, Object.fromEntries(Array.from({ length: 4000 }, (_, row) => [key(row), `${row}`.padEnd(1000)])))
    await engine.flush()
    if (level !== 'level 0') await engine.compact()
    assert.equal(engine.sstables().length, 1)
    const reopened = await body(engine, open)
    await (reopened ?? engine).close()
  })
}

for (const compaction of ['leveled', 'size-tiered'] as const) {
  for (const level of ['level 0', 'a deeper level']) {
    test(`${compaction}, ${level}: an idle store frees the space of discarded spans`, () =>
      withStore(compaction, level, async (engine, open) => {
        const before = engine.stats().fileBytes
        const kept = [...(await scan(engine, rows(500, 1000), 1)), ...(await scan(engine, rows(3000, 3500), 1))]
        await engine.discard([rows(0, 500), rows(1000, 3000), rows(3500, 4000)])
        await engine.compactionsDone()
        assert.equal(Math.round((100 * engine.stats().fileBytes) / before), 25, 'percent of the bytes are left')
        await engine.close()
        const reopened = await open()
        assert.deepEqual(await scan(reopened, all, 1), kept)
        return reopened
      }))

    test(`${compaction}, ${level}: spans that are discarded one by one cost three times their bytes at most`, () =>
      withStore(compaction, level, async (engine) => {
        const before = engine.stats()
        for (let row = 0; row < 3900; row += 100) {
          await engine.discard([rows(row, row + 100)])
          await engine.compactionsDone()
          if (row === 800) assert.equal(engine.stats().bytesCompacted, before.bytesCompacted)
        }
        const after = engine.stats()
        assert.ok(after.fileBytes < before.fileBytes / 10, `${after.fileBytes} bytes are left`)
        assert.ok(after.bytesCompacted - before.bytesCompacted <= 3 * before.fileBytes, 'too much was rewritten')
      }))
  }

  test(`${compaction}: a rewrite for space keeps the tombstones that hide older rows`, () =>
    withStore(compaction, 'a deeper level', async (engine) => {
      const filler = Array.from({ length: 4000 }, (_, row) => [`temp${row}`, `${row}`.padEnd(1000)])
      write(engine, 2, { [key(7)]: undefined, [key(8)]: 'new', ...Object.fromEntries(filler) })
      await engine.flush()
      const expected = await scan(engine, all, 2)
      const before = engine.stats().fileBytes
      engine.collectBefore(2)
      await engine.discard([span('temp')])
      await engine.compactionsDone()
      assert.equal(Math.round((100 * engine.stats().fileBytes) / before), 50, 'percent of the bytes are left')
      assert.deepEqual(await scan(engine, all, 2), expected)
      assert.equal(expected.length, 3999)
    }))
}

/** Describes an SSTable that a discard has narrowed to half of its file. */
const halfExcised = (bytes: number, state = {}) => ({
  meta: { start: key(0), end: key(1) },
  visibleBytes: bytes / 2,
  file: { index: { count: 1 }, bytesOfBlocks: () => bytes, damagedBlocks: new Set(), ...state },
})

for (const level of [0, 1]) {
  const pickAmong = (...tables) => pickExcised(level === 0 ? [tables, []] : [[], tables])?.upper

  test(`level ${level}: a rewrite for space frees at least 256 KiB`, () => {
    const table = halfExcised(512 << 10)
    assert.deepEqual(pickAmong(table), [table.meta])
    assert.equal(pickAmong(halfExcised((512 << 10) - 2)), undefined)
  })

  test(`level ${level}: cold and damaged files are not rewritten for space`, () => {
    assert.notEqual(pickAmong(halfExcised(1 << 20)), undefined)
    assert.equal(pickAmong(halfExcised(1 << 20, { coldObject: 'object' })), undefined)
    assert.equal(pickAmong(halfExcised(1 << 20, { damagedBlocks: new Set([0]) })), undefined)
  })
}
