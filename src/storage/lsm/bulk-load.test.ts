/** Large commits share the engine with each other and with small writes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { knobs } from '../../base/index.ts'
import { WriteSetBuilder } from '../../encoding/index.ts'
import { sleep } from '../../io/index.ts'
import { simIo } from '../../testing/index.ts'
import { span, write } from '../engine.conformance.ts'
import { buildSegment, joinSegments } from './compaction/build.ts'
import { openEngine } from './lsm-engine.ts'

const options = { directory: '/data', memtableBytes: 40_000, level0Tables: 2, stallTables: 6 }
const loadAll = (engine, parts, timestamp) => Array.fromAsync(engine.load(parts, timestamp, () => false))

async function segmentOf(io, engine, prefix) {
  const set = new WriteSetBuilder()
  for (let i = 100; i < 400; i++) set.put(Buffer.from(prefix + i), Buffer.alloc(100))
  const format = await engine.segmentFormat(span(prefix), { bytes: 1e9, entries: 1 })
  return io.tasks.cpu(buildSegment, { writeSet: set.finish(0), format })
}

test('loads take turns', async () => {
  const { io, run } = simIo(1)
  await run(async () => {
    const engine = await openEngine({ io, ...options })
    let [active, most] = [0, 0]
    async function* slowly(prefix) {
      yield await segmentOf(io, engine, prefix)
      most = Math.max(most, ++active)
      await sleep(io.tasks, 1000)
      active--
    }
    await Promise.all([1, 2, 3, 4, 5].map((n) => loadAll(engine, slowly(`rows${n}`), n)))
    assert.equal(most, knobs.maxConcurrentLoads)
    await engine.close()
  })
})

test('loads wait for a slow compaction before they stall other writes', async () => {
  const { io, run } = simIo(1)
  await run(async () => {
    const engine = await openEngine({ io, ...options })
    write(engine, 1, { rows200: 'old' })
    const segment = await segmentOf(io, engine, 'rows')
    const cpu = io.tasks.cpu.bind(io.tasks)
    io.tasks.cpu = (job, ...rest) => sleep(io.tasks, job === joinSegments ? 0 : 5000).then(() => cpu(job, ...rest))
    for (let timestamp = 2; timestamp < 20; timestamp++) {
      assert.deepEqual(await loadAll(engine, [segment], timestamp), [])
      assert.equal(engine.stalled, false)
    }
    await engine.close()
  })
})
