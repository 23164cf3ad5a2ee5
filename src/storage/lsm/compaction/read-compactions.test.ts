import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setKnobs } from '../../../base/index.ts'
import { sleep } from '../../../io/index.ts'
import { simIo } from '../../../testing/index.ts'
import { scan, span, write } from '../../engine.conformance.ts'
import { openEngine } from '../lsm-engine.ts'
import { Source } from '../source.ts'

for (const compaction of ['leveled', 'size-tiered'] as const)
  test(`${compaction}: repeated scans of updated rows stop merging sorted runs`, async (t) => {
    setKnobs({ readCompactionKeys: 100 })
    t.after(() => setKnobs())
    const { mock } = t.mock.method(Source.prototype, 'skipKey')
    const sim = simIo(1)
    await sim.run(async () => {
      const engine = await openEngine({ io: sim.io, directory: '/data', compaction })
      const rows = (at: number) => scan(engine, span('rows'), at)
      const snapshots: unknown[] = []
      for (const at of [1, 2, 3]) {
        write(engine, at, Object.fromEntries(Array.from({ length: 600 / at }, (_, i) => [`rows${i * at}`, `v${at}`])))
        if (at < 3) await engine.flush()
        if (at === 1) await engine.compact()
        snapshots.push(await rows(at))
      }
      const shadowed: number[] = []
      for (let i = 0; i < 12; i++) {
        await sleep(sim.io.tasks, 1000)
        mock.resetCalls()
        assert.deepEqual(await rows(3), snapshots[2])
        shadowed.push(mock.callCount())
      }
      assert.deepEqual([shadowed[0], shadowed[11]], [500, 0], String(shadowed))
      assert.deepEqual([await rows(1), await rows(2), await rows(3)], snapshots)
      await engine.close()
    })
  })
