/** An engine that stores columns against one that keeps rows in memory, at the edges of blocks. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { END, WAIT } from '../../../base/index.ts'
import { ByteWriter, type ColumnKind, RowLayout, WriteSetBuilder } from '../../../encoding/index.ts'
import { SimRandom, simIo } from '../../../testing/index.ts'
import type { Engine, EngineCursor } from '../../engine.ts'
import { MemoryEngine } from '../../memory.ts'
import { openEngine } from '../lsm-engine.ts'

const storage = 20_000
const kinds: ColumnKind[] = ['timestamp', 'i32']
/** The engine does not know the last one. */
const layouts = [0, 1, 2].map((id) => new RowLayout(id, kinds, []))
const keyCount = 900

function keyOf(time: number): Uint8Array {
  const key = new ByteWriter(16)
  key.u32(storage)
  key.u8(1)
  key.i64(time)
  key.buffer[5] ^= 0x80
  return key.copy()
}

const hex = (bytes: Uint8Array, start: number, end: number): string =>
  Buffer.from(bytes.subarray(start, end)).toString('hex')

/** Returns each entry as text, and how many came by column. @param accepts asked before each batch */
async function read(cursor: EngineCursor, accepts = () => false, limit = 100): Promise<[string[], number]> {
  const entries: string[] = []
  let columnar = 0
  for (;;) {
    const acceptsColumns = accepts()
    const step = cursor.next(limit, acceptsColumns)
    if (step === END) break
    if (step === WAIT) {
      await cursor.ready()
      continue
    }
    const { count, slabs, slab, keyStart, keyEnd, valueStart, valueEnd, timestamps } = cursor.batch
    assert.ok(count <= limit)
    for (let i = 0; i < count; i++) {
      const { bytes, columns } = slabs[slab[i]]
      assert.ok(acceptsColumns || columns === undefined)
      if (columns !== undefined) columnar++
      const tuple = columns?.tuple(valueStart[i]) ?? { slab: slabs[slab[i]], start: valueStart[i], end: valueEnd[i] }
      const value = tuple.start < 0 ? 'deleted' : hex(tuple.slab.bytes, tuple.start, tuple.end)
      entries.push(`${hex(bytes, keyStart[i], keyEnd[i])} ${timestamps[i]} ${value}`)
    }
  }
  cursor.close()
  return [entries, columnar]
}

async function get(engine: Engine, key: Uint8Array, at: number): Promise<string | undefined> {
  const found = engine.found()
  let step = engine.get(key, at, found)
  for (; step === WAIT; step = engine.get(key, at, found)) await found.ready()
  return step === END ? undefined : hex(found.slab.bytes, found.valueStart, found.valueEnd)
}

for (const seed of process.env.LATTICE_SEED === undefined ? ['1', '2', '3'] : [process.env.LATTICE_SEED])
  test(`column blocks under late writes, collection and compaction (LATTICE_SEED=${seed})`, async () => {
    const { io, run } = simIo(1)
    const random = new SimRandom(seed)
    await run(async () => {
      const blockBytes = [800, 4096, 700][Number(seed) % 3 || 0]
      const engine = await openEngine({ io, directory: '/data', blockBytes, tableBytes: 2048, level0Tables: 2 })
      const shape = { layouts: [kinds, kinds], isTimeSeries: random.chance(0.5) }
      // Some files have row blocks.
      let storesColumns = true
      engine.storeColumnsOf(() => (storesColumns ? shape : undefined))
      const model: Engine = new MemoryEngine()
      let [collected, columnar] = [1, 0]
      for (let at = 1; at <= 120; at++) {
        const set = new WriteSetBuilder()
        const [first, length] = at === 1 ? [0, keyCount] : [random.below(keyCount), random.pick([1, 1, 1, 2, 25, 60])]
        const deletes = at > 1 && random.chance(0.2)
        const layout = at > 1 && random.chance(0.2) ? random.pick(layouts) : layouts[0]
        storesColumns = at === 1 || random.chance(0.8)
        for (let time = first; time < first + length; time++) {
          const row = new ByteWriter(16)
          layout.write([time, at], row)
          if (deletes) set.delete(keyOf(time))
          else set.put(keyOf(time), row.bytes)
        }
        for (const one of [engine, model]) one.apply(Uint8Array.from(set.finish(at)), 1, at)
        if (random.chance(0.4)) await engine.flush()
        if (random.chance(0.2)) engine.collectBefore((collected = random.between(collected, at)))
        if (random.chance(0.2)) await engine.compact()
        const from = random.pick([0, random.below(keyCount)])
        const span = { start: keyOf(from), end: keyOf(from + random.pick([keyCount, random.below(200)])) }
        const snapshot = random.pick([at, random.between(collected, at)])
        const options = { reverse: random.chance(0.3), deletions: random.chance(0.2), fillCache: random.chance(0.5) }
        const [entries, byColumn] = await read(
          engine.cursor(span, snapshot, options),
          () => random.chance(0.8),
          random.pick([7, 100, 1024]),
        )
        const [expected] = await read(model.cursor(span, snapshot, options))
        // Compaction drops old tombstones.
        const kept = (entry: string): boolean => !entry.endsWith('deleted') || Number(entry.split(' ')[1]) > collected
        assert.deepEqual(entries.filter(kept), expected.filter(kept), `at ${at}`)
        columnar += byColumn
        const key = keyOf(random.below(keyCount))
        assert.equal(await get(engine, key, snapshot), await get(model, key, snapshot))
        if (at % 10 !== 0) continue
        const recent = async (one: Engine) =>
          (await read(one.versions(span)))[0].filter((entry) => Number(entry.split(' ')[1]) > collected)
        assert.deepEqual(await recent(engine), await recent(model))
      }
      assert.ok(columnar > keyCount)
      await engine.close()
    })
  })
