import assert from 'node:assert/strict'
import { test } from 'node:test'
import { maxTimestamp } from '../../../base/index.ts'
import { simIo } from '../../../testing/index.ts'
import { scan, span, write } from '../../engine.conformance.ts'
import { MemoryEngine } from '../../memory.ts'
import { openEngine } from '../lsm-engine.ts'

test('a compaction rewrites only the tables that get new keys', async () => {
  const sim = simIo(1)
  await sim.run(async () => {
    const options = { io: sim.io, directory: '/data', codecs: ['none'], tableBytes: 20_000, blockBytes: 1000 }
    const [engine, model] = [await openEngine(options), new MemoryEngine()]
    let now = 0
    const compact = async (entries: Record<string, string | undefined>): Promise<number> => {
      const before = engine.stats().bytesCompacted
      now++
      for (const one of [engine, model]) write(one, now, entries, 1, now)
      await engine.flush()
      await engine.compact()
      return engine.stats().bytesCompacted - before
    }
    await compact(Object.fromEntries(Array.from({ length: 4000 }, (_, i) => [`key${1000 + i}`, 'v'.repeat(100)])))
    // It cuts the flushed table into small ones.
    assert.ok((await compact({ key1000: 'cut' })) > 400_000)
    const bytes = await compact({ a: 'before all', key3000: 'changed', key3001: undefined, z: 'after all' })
    assert.ok(bytes > 0 && bytes < 80_000, `${bytes} bytes`)
    await engine.close()
    const reopened = await openEngine(options)
    assert.deepEqual(await scan(reopened, span(''), maxTimestamp), await scan(model, span(''), maxTimestamp))
    await reopened.close()
  })
})
