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
const layout = new RowLayout(0, kinds, [])
const keyCount = 900

function keyOf(time: number): Uint8Array {
  const key = new ByteWriter(16)
  key.u32(storage)
  key.u8(1)
  key.i64(time)
  key.buffer[5] ^= 0x80
  return key.copy()
}

/** Returns each entry as hex, and how many came by column. */
async function read(cursor: EngineCursor, acceptsColumns: boolean): Promise<[string[], number]> {
  const entries: string[] = []
  let columnar = 0
  const add = (bytes: Uint8Array, start: number, end: number) =>
    entries.push(Buffer.from(bytes.subarray(start, end)).toString('hex'))
  for (let step = cursor.next(100, acceptsColumns); step !== END; step = cursor.next(100, acceptsColumns)) {
    if (step === WAIT) {
      await cursor.ready()
      continue
    }
    const { count, slabs, slab, keyEnd, valueStart, valueEnd, columns } = cursor.batch
    for (let i = 0; i < count; i++)
      add(slabs[slab[i]].bytes, valueStart[i] < 0 ? keyEnd[i] : valueStart[i], valueEnd[i])
    const rows = columns?.rows()
    for (let i = 0; rows !== undefined && i < columns!.count; i++, columnar++)
      add(rows.bytes, rows.start[i] + rows.keyLength(i), rows.start[i] + rows.keyLength(i) + layout.variableStart)
  }
  cursor.close()
  return [entries, columnar]
}

for (const seed of process.env.LATTICE_SEED === undefined ? ['1', '2', '3'] : [process.env.LATTICE_SEED])
  test(`columnar blocks under late writes, collection and compaction (LATTICE_SEED=${seed})`, async () => {
    const { io, run } = simIo(1)
    const random = new SimRandom(seed)
    await run(async () => {
      // A block has 25 entries.
      const engine = await openEngine({ io, directory: '/data', blockBytes: 32, tableBytes: 2048, level0Tables: 2 })
      engine.storeColumnsOf(() => new Map([[storage, [kinds]]]))
      const model: Engine = new MemoryEngine()
      let [collected, columnar] = [1, 0]
      for (let at = 1; at <= 120; at++) {
        const set = new WriteSetBuilder()
        const [first, length] = at === 1 ? [0, keyCount] : [random.below(keyCount), random.pick([1, 1, 1, 2, 25, 60])]
        const deletes = at > 1 && random.chance(0.2)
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
        const reverse = random.chance(0.1)
        const [entries, byColumn] = await read(engine.cursor(span, snapshot, { reverse }), random.chance(0.8))
        assert.deepEqual(entries, (await read(model.cursor(span, snapshot, { reverse }), false))[0], `at ${at}`)
        columnar += byColumn
        const [key, found, expected] = [keyOf(random.below(keyCount)), engine.found(), model.found()]
        while (engine.get(key, snapshot, found) === WAIT) await found.ready()
        assert.equal(engine.get(key, snapshot, found), model.get(key, snapshot, expected))
      }
      assert.ok(columnar > keyCount)
      await engine.close()
    })
  })
