import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { engineConformance, get, write } from './engine.conformance.ts'
import { MemoryEngine } from './memory.ts'
import { streamsConformance } from './streams.conformance.ts'
import { visitAll } from './visit.ts'

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })

engineConformance('memory engine', async () => new MemoryEngine())
streamsConformance('memory engine', async () => new MemoryEngine())

test('what nobody can read any more goes without being asked to', async () => {
  const engine = new MemoryEngine()
  const value = (i: number) => `${'x'.repeat(200)}${i}`
  for (let i = 1; i <= 20_000; i++) write(engine, i, { a: value(i) })
  engine.collectBefore(20_000)
  assert.equal(engine.stats().memtableEntries, 1)
  assert.equal(await get(engine, 'a', 20_000), value(20_000))
})

test('forks keep their own contents through writes, compaction and discards on either side', async () => {
  const step = fc.record({ engine: fc.nat(), action: fc.nat(5), first: fc.nat(1500), count: fc.nat(700) })
  const property = fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 20 }), async (steps) => {
    const engines = [{ engine: new MemoryEngine(), model: new Map<string, string>() }]
    let now = 0
    for (const { engine: chosen, action, first, count } of steps) {
      const { engine, model } = engines[chosen % engines.length]
      if (action === 0) engines.push({ engine: engine.fork(), model: new Map(model) })
      else if (action === 1) {
        engine.collectBefore(now)
        await engine.compact()
      } else if (action === 2) {
        await engine.discard([{ start: Buffer.from('k1'), end: Buffer.from('k2') }])
        for (const key of model.keys()) if (key.startsWith('k1')) model.delete(key)
      } else {
        const keys = Array.from({ length: count }, (_, i) => `k${first + i}`)
        const value = action === 3 ? undefined : `v${now}`
        write(engine, ++now, Object.fromEntries(keys.map((key) => [key, value])))
        for (const key of keys) value === undefined ? model.delete(key) : model.set(key, value)
      }
    }
    for (const { engine, model } of engines) {
      const found = new Map<string, string>()
      await visitAll(engine.cursor({ start: new Uint8Array(0), end: undefined }, now), (key, value) =>
        found.set(Buffer.from(key).toString(), Buffer.from(value).toString()),
      )
      assert.deepEqual(found, model)
    }
  })
  await fc.assert(property, { numRuns: 30 })
})
