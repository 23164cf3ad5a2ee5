/** Scans over deleted keys and old versions: their results equal the model's, and their work does not grow with history. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scaled } from '../../../test/scale.ts'
import { END, WAIT } from '../../base/index.ts'
import { SimRandom, simIo } from '../../testing/index.ts'
import { buildTables, drain, scan, span, write } from '../engine.conformance.ts'
import type { EngineCursor } from '../engine.ts'
import { MemoryEngine } from '../memory.ts'
import { type LsmEngine, openEngine } from './lsm-engine.ts'
import type { LsmOptions } from './lsm-options.ts'

const key = (prefix: string, n: number) => `${prefix}${String(n).padStart(6, '0')}`

async function withEngine<T>(seed: number, options: Partial<LsmOptions>, use: (engine: LsmEngine) => Promise<T>) {
  const sim = simIo(seed)
  return sim.run(async () => {
    const engine = await openEngine({ io: sim.io, directory: '/data', ...options })
    const result = await use(engine)
    await engine.close()
    return result
  })
}

/** Returns the rows of a whole scan, and the versions that it stepped over. */
async function measure(engine: LsmEngine, at: number, reverse: boolean) {
  const before = engine.reads.versionsSkipped
  const rows = await scan(engine, span(''), at, { reverse })
  return { rows, skipped: engine.reads.versionsSkipped - before }
}

for (const reverse of [false, true]) {
  const direction = reverse ? 'backwards' : 'forwards'

  test(`a queue's scans skip as few versions late as early, ${direction}`, () =>
    withEngine(1, { blockBytes: 1024 }, async (engine) => {
      const jobs = 12_000
      const skipped = [0, 0, 0, 0]
      let now = 0
      for (let job = 0; job < jobs; job++) {
        // Two states share the index, so one is appended to in the middle of the dead keys. Every 50th job runs long.
        write(engine, ++now, { [key('new', job)]: 'job' })
        write(engine, ++now, { [key('new', job)]: undefined, [key('active', job)]: 'job' })
        const finished = job % 50 === 0 ? job - 500 : job
        if (finished >= 0) write(engine, ++now, { [key('active', finished)]: undefined })
        if (job % 1000 === 999) await engine.flush()
        if (job % 10 !== 0) continue
        const result = await measure(engine, now, reverse)
        assert.equal(result.rows.length, Math.min(10, Math.floor(job / 50) + 1))
        skipped[Math.floor((4 * job) / jobs)] += result.skipped
      }
      const perScan = skipped.map((sum) => Math.round(sum / (jobs / 40)))
      assert.ok(perScan[3] < 1.5 * perScan[1] && perScan[3] < 3000, `of ${4 * jobs} versions: ${perScan}`)
    }))

  test(`a purged range is stepped through once, also when its tombstones lie above its rows, ${direction}`, () =>
    withEngine(1, {}, async (engine) => {
      const rows = (value?: string) =>
        Object.fromEntries(Array.from({ length: 50_000 }, (_, i) => [key('k', i), value]))
      write(engine, 1, { ...rows('row'), a: 'first', z: 'last' })
      await engine.flush()
      write(engine, 2, rows())
      for (const flush of [false, true]) {
        if (flush) await engine.flush()
        await measure(engine, 2, reverse)
        const second = await measure(engine, 2, reverse)
        assert.equal(second.rows.length, 2)
        assert.ok(second.skipped < 1000, `${second.skipped} versions`)
      }
      assert.equal((await measure(engine, 1, reverse)).rows.length, 50_002)
    }))

  test(`the first scan of a purged range yields every few thousand keys, ${direction}`, () =>
    withEngine(1, {}, async (engine) => {
      const deleted = Array.from({ length: 50_000 }, (_, i) => [key('k', i), undefined])
      write(engine, 1, { ...Object.fromEntries(deleted), a: 'first', z: 'last' })
      const cursor = engine.cursor(span(''), 1, { reverse })
      let [rows, waits] = [0, 0]
      for (let step = cursor.next(); step !== END; step = cursor.next()) {
        if (step !== WAIT) rows += cursor.batch.count
        else {
          waits++
          await cursor.ready()
        }
      }
      cursor.close()
      assert.equal(rows, 2)
      assert.ok(waits > 10 && waits < 40, `${waits} waits`)
    }))

  test(`a scan seeks past the old versions of counters, ${direction}`, () =>
    withEngine(1, { blockBytes: 1024 }, async (engine) => {
      for (let now = 1; now <= 20_000; now++) write(engine, now, { a: `${now}`, b: `${now}` })
      for (const flush of [false, true]) {
        if (flush) await engine.flush()
        const { rows, skipped } = await measure(engine, 20_000, reverse)
        assert.deepEqual(rows.sort(), ['a=20000@20000', 'b=20000@20000'])
        assert.ok(skipped < 500, `${skipped} versions`)
        assert.deepEqual((await measure(engine, 7000, reverse)).rows.sort(), ['a=7000@7000', 'b=7000@7000'])
      }
    }))
}

async function compareWithModel(seed: number, engine: LsmEngine): Promise<void> {
  const random = new SimRandom(String(seed))
  const model = new MemoryEngine()
  const keys = 400
  const open: { cursor: EngineCursor; expected: string[] }[] = []
  let now = 0
  const range = () => {
    const first = random.below(keys)
    return Array.from({ length: 1 + random.below(random.pick([3, 200])) }, (_, i) => key('k', first + i))
  }
  const both = (entries: Record<string, string | undefined>) => {
    now++
    for (const one of [engine, model]) write(one, now, entries)
  }
  const ingest = async (entries: Record<string, string>, excised: ReturnType<typeof span>[]) => {
    now++
    for (const one of [engine, model])
      await one.ingest(await buildTables(one, now, entries), excised, { stream: 1, index: one.applied(1) + 1 })
  }
  for (let step = 0; step < 300; step++) {
    const action = random.below(40)
    const some = range()
    const where = random.below(2) === 0 ? span('') : span(some[0], some.at(-1))
    const at = Math.max(model.collectedBefore, now - random.below(random.pick([1, 10])))
    const options = { reverse: random.below(2) === 0 }
    if (action < 8) both(Object.fromEntries(some.map((k) => [k, undefined])))
    else if (action < 10) both(Object.fromEntries(some.map((k) => [k, 'row'])))
    else if (action < 14) both({ [some[0]]: 'single' })
    else if (action < 15) for (let i = 0; i < 100; i++) both({ [some[0]]: `${i}` })
    else if (action < 17) await engine.flush()
    else if (action < 18) await ingest({ [some[0]]: 'ingested' }, [])
    else if (action < 19) await ingest({}, [span(some[0], some.at(-1))])
    else if (action < 20) {
      for (const one of [engine, model]) one.collectBefore(at)
      await engine.compact()
    } else if (action < 22) {
      // The cursor is read later, and must see its snapshot whatever happens until then.
      open.push({ cursor: engine.cursor(where, at, options), expected: await scan(model, where, at, options) })
    } else if (action < 23)
      for (const { cursor, expected } of open.splice(0)) assert.deepEqual(await drain(cursor), expected)
    else
      assert.deepEqual(
        await scan(engine, where, at, options, random.pick([1, 1024])),
        await scan(model, where, at, options),
      )
  }
  for (const { cursor } of open) cursor.close()
}

test('scans equal the model under random deletions, writes, ingestion and collection', async () => {
  const first = Number(process.env.SEED ?? 1)
  for (let seed = first; seed < first + Number(process.env.SEEDS ?? scaled(4, 12)); seed++) {
    const options = { memtableBytes: [40_000, 300_000, 1 << 20][seed % 3], tableBytes: 4000, blockBytes: 200 }
    await withEngine(seed, options, (engine) => compareWithModel(seed, engine)).catch((cause) => {
      throw new Error(`replay: SEED=${seed} SEEDS=1 node --test src/storage/lsm/dead-spans.test.ts`, { cause })
    })
  }
})
