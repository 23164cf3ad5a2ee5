/** Random operations, restarts and failed writes on the MVCC layer, compared with the memory engine. SEED=n replays. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspectBackend } from '../../src/storage/adapters/inspect-backend.ts'
import type { KeyValueStore } from '../../src/storage/adapters/key-value-store.ts'
import { MvccEngine } from '../../src/storage/adapters/mvcc-engine.ts'
import type { BackendName } from '../../src/storage/adapters/open-store.ts'
import { backends } from '../../src/storage/adapters/open-store.ts'
import { VersionStore } from '../../src/storage/adapters/version-store.ts'
import { diskFull } from '../../src/storage/ballast.ts'
import { buildTables, changed, drain, get, scan, span, versions, write } from '../../src/storage/engine.conformance.ts'
import { MemoryEngine } from '../../src/storage/index.ts'
import { scaled } from '../scale.ts'
import { adapters } from './bindings.ts'
import { io, newDirectory, openAdapter } from './open-engine.ts'

type Wrap = (backend: KeyValueStore) => KeyValueStore

function openWrapped(name: BackendName, directory: string, wrap: Wrap): MvccEngine {
  const backend = backends[name]()({ io, directory: `${directory}/store`, cacheBytes: 1 << 20, readOnly: false })
  return new MvccEngine(name, new VersionStore(wrap(backend), directory), { io, memtableBytes: 1 << 20 })
}

async function compare(name: BackendName, seed: number, wrap: Wrap = (backend) => backend, steps = 250): Promise<void> {
  let word = seed
  const below = (n: number) => {
    word = (Math.imul(word, 1_664_525) + 1_013_904_223) >>> 0
    return (word >>> 8) % n
  }
  // The lengths straddle the first and second chunk boundaries of long keys.
  const key = () =>
    ['a', 'a\0', 'tab1', 'tab2'][below(4)] +
    'k'.repeat([0, 0, 1855, 1871, 3749][below(5)] + below(4)) +
    ['', '\0', 'z'][below(3)]
  const someSpan = () => {
    const [start, end] = [key(), key()].sort()
    return below(4) === 0 ? span('') : span(start, end)
  }
  const directory = newDirectory()
  const model = new MemoryEngine()
  let engine = openWrapped(name, directory, wrap)
  try {
    for (let now = 1; now <= steps; now++) {
      const entries = Object.fromEntries(Array.from({ length: 6 }, () => [key(), below(4) ? `v${now}` : undefined]))
      for (const one of [engine, model]) write(one, now, { ...entries, tab1hot: `${now}` })
      const where = someSpan()
      const at = now - below(now - engine.collectedBefore + 1)
      const reverse = below(2) === 0
      const expected = await scan(model, where, at, { reverse })
      // It must survive whatever happens next, including the collection of its timestamp.
      const cursor = engine.cursor(where, at, { reverse })
      const action = below(20)
      if (action < 4) await engine.flush()
      else if (action < 6) {
        engine.collectBefore(now - below(40))
        await engine.flush()
        await engine.compact()
      } else if (action === 6) {
        const replaced = someSpan()
        const position = { stream: 1, index: engine.applied(1) + 1 }
        for (const one of [engine, model])
          await one.ingest(await buildTables(one, now, { [`z${now}`]: 'x' }), [replaced], position)
        await engine.compact()
      }
      assert.deepEqual(await drain(cursor, 1 + below(9)), expected)
      if (action === 7) {
        await engine.flush()
        await buildTables(engine, now, { tab1: 'never ingested' })
        await engine.close()
        engine = openWrapped(name, directory, wrap)
        assert.equal(engine.applied(1), model.applied(1))
      }
      const recent = Math.max(at, engine.collectedBefore)
      const probe = key()
      assert.equal(await get(engine, probe, recent), await get(model, probe, recent))
      assert.equal(await changed(engine, where, recent, now - 1), await changed(model, where, recent, now - 1))
    }
    for (const one of [engine, model]) {
      one.collectBefore(1000)
      await one.flush()
      await one.compact()
    }
    assert.deepEqual(await versions(engine, span('')), await versions(model, span('')))
    assert.equal(engine.estimate(span('')).entries, model.estimate(span('')).entries)
  } finally {
    await engine.close()
  }
  await inspectBackend(io, directory, name)
}

const seed = Number(process.env.SEED ?? 1)
const rows = (prefix: string, count: number, value: string | undefined) =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`${prefix}${100_000 + i}`, value]))

for (const name of adapters) {
  test(`${name}: agrees with the memory engine (SEED=${seed})`, () => compare(name, seed, undefined, scaled(80, 250)))

  test(`${name}: a flush that is interrupted leaves nothing, and one that is retried everything`, async () => {
    const directory = newDirectory()
    let writes = 0
    const failed = Promise.withResolvers<void>()
    const failSecond: Wrap = (backend) => ({
      ...backend,
      async write(mutations) {
        if (mutations.length < 100 || ++writes !== 2) return backend.write(mutations)
        failed.resolve()
        throw diskFull()
      },
    })
    let engine = openWrapped(name, directory, failSecond)
    write(engine, 1, rows('tab1', 5000, 'x'))
    void engine.flush()
    await failed.promise
    await engine.close()
    writes = 0
    engine = openWrapped(name, directory, failSecond)
    assert.deepEqual([engine.applied(1), await versions(engine, span(''))], [0, []])
    write(engine, 1, rows('tab1', 5000, 'x'))
    await engine.flush()
    assert.equal((await versions(engine, span(''))).length, 5000)
    assert.equal(engine.liveKeys(span('tab1', 'tab2')), 5000)
    await engine.close()
  })

  test(`${name}: long change checks resume, and parts of a table are estimated`, async () => {
    const engine = await openAdapter(name)
    write(engine, 1, rows('tab1', 10_000, 'x'.repeat(1000)))
    write(engine, 2, { tab1z: 'last' })
    await engine.flush()
    assert.equal(await changed(engine, span('tab1', 'tab1z'), 1, 9), false)
    assert.equal(await changed(engine, span('tab1', 'tab2'), 1, 9), true)
    const { entries } = engine.estimate(span('tab1102500', 'tab1107500'))
    assert.ok(entries > 3500 && entries < 6500, `${entries}`)
    await engine.close()
  })

  test(`${name}: the space of dropped tables is reclaimed`, async () => {
    const engine = await openAdapter(name)
    const sizes: number[] = []
    for (let table = 1; table <= 4; table++) {
      write(engine, table, rows(`tab${table}`, 8000, 'x'.repeat(500)))
      await engine.flush()
      await engine.discard([span(`tab${table}`, `tab${table + 1}`)])
      await engine.compact()
      assert.equal(engine.estimate(span('')).entries, 0)
      sizes.push(engine.stats().backend!.bytes)
    }
    assert.ok(sizes[3] < (name === 'lmdb' ? 2 * sizes[0] : 200_000), `${sizes}`)
    await engine.close()
  })

  test(`${name}: old versions are collected unasked`, async () => {
    const engine = await openAdapter(name)
    for (const [at, value] of [
      [1, 'old'],
      [2, 'new'],
    ] as const) {
      write(engine, at, rows('tab1', 3000, value))
      await engine.flush()
    }
    engine.collectBefore(2)
    while (engine.stats().backend!.sweeps === 0) await io.tasks.yield()
    assert.deepEqual([engine.estimate(span('')).entries, engine.liveKeys(span('tab1', 'tab2'))], [3000, 3000])
    await engine.close()
  })
}

test('a sweep under an old snapshot leaves newer versions for the next sweep', () => compare('sqlite', 20_813))

test('the comparison catches a backend that drops deletions', async () => {
  const planted: Wrap = (backend) => ({
    ...backend,
    write: (mutations) => backend.write(mutations.filter(([, value]) => value !== undefined)),
  })
  await assert.rejects(compare('lmdb', 1, planted), assert.AssertionError)
})
