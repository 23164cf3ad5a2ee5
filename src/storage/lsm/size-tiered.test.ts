/** Size-tiered compaction under sustained overwrites, in simulation: long merges with flushes arriving during them. */
import { strict as assert } from 'node:assert'
import { test } from 'node:test'
import { simIo } from '../../testing/index.ts'
import { scan, span, write } from '../engine.conformance.ts'
import { MemoryEngine } from '../memory.ts'
import { openEngine } from './lsm-engine.ts'

test('size-tiered compaction keeps every row and bounds the space under sustained writes', async () => {
  const sim = simIo(7)
  await sim.run(async () => {
    const { io } = sim
    const sizes = { tableBytes: 1000, blockBytes: 300, level0Tables: 2, stallTables: 4, memtableBytes: 40_000 }
    const engine = await openEngine({ io, directory: '/data', compaction: 'size-tiered', codecs: ['none'], ...sizes })
    const model = new MemoryEngine()
    const rounds = 200
    for (let now = 1; now <= rounds; now++) {
      const entries: Record<string, string | undefined> = {}
      for (let i = 0; i < 30; i++) entries[`key${io.random.below(1500)}`] = i === 0 ? undefined : `${now}`.padEnd(40)
      write(engine, now, entries, 1, now)
      write(model, now, entries, 1, now)
      engine.collectBefore(now)
      await engine.flush()
      await engine.unstalled()
    }
    const rows = await scan(model, span(''), rounds)
    assert.deepEqual(await scan(engine, span(''), rounds), rows)
    assert.ok(engine.estimate(span('')).entries < 2.5 * rows.length, 'overwritten rows are collected')
    await engine.close()
  })
})
