/**
 * Keys that came with several values at several stores: after all have met, each lists all of these values, whichever way
 * they compared, whatever was lost or cut on the way. A failure names its seed.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scaled } from '../../../test/scale.ts'
import { type Hashed, hashRecord, othersKept, readRecord } from '../../replication/sync/index.ts'
import { SimRandom } from '../../testing/sim-random.ts'
import { answerSync, memoryMap, openEventStore, type StoreLimits, type SyncStore, syncWith } from './index.ts'

const clock = { wallMicros: () => 1_767_225_600_000_000, monotonicMicros: () => 0 }
const keys = ['01J00000000000000000000000', '01J00000000000000000000001', '01J0000000000000000000000Z']
const decoder = new TextDecoder()

function open(name: string, limits: Partial<StoreLimits> = {}): Promise<SyncStore> {
  return openEventStore({ name: 'orders', map: memoryMap(), clock, random: new SimRandom(name), limits })
}

const event = (value: string, key?: string) => ({
  value: new TextEncoder().encode(value),
  contentType: 'text/plain',
  key,
})
const to = (store: SyncStore) => (request: Uint8Array) => answerSync(store, request)
const refused = { code: 'event_conflict' }

/** Values by key, that which stands first; those that a store refused itself are left out. */
async function listed(store: SyncStore): Promise<Record<string, string[]>> {
  const out: Record<string, string[]> = {}
  for (let after: string | undefined; ;) {
    const page = await store.conflicts(7, after)
    for (const { key, kept, other } of page.conflicts) {
      if (other.sequence === 0) continue
      out[key] ??= [decoder.decode(kept.value)]
      out[key].push(decoder.decode(other.value))
    }
    if (page.after === undefined) return out
    after = page.after
  }
}

async function fill(store: SyncStore, n: number): Promise<void> {
  if (n > 0) await store.append(Array.from({ length: n }, (_, i) => event(`${store.identity.store} ${i}`)))
}

for (const mode of ['positions', 'fingerprints'] as const) {
  test(`a store that receives a conflict, and one that gets only another value of it, list all of it: ${mode}`, async () => {
    const limits = { syncIds: mode === 'positions' ? 1_000 : 2, syncBytes: 250 }
    const stores = await Promise.all(['a', 'b', 'c', 'd', 'e'].map((name) => open(`${mode} ${name}`, limits)))
    const [a, b, c, d, e] = stores
    for (const store of stores) await fill(store, 5)
    await a.append([event(`of a ${'.'.repeat(150)}`, keys[0]), event('same', keys[1])])
    await b.append([event(`of b ${'.'.repeat(150)}`, keys[0]), event('same', keys[1])])
    await d.append([event(`of d ${'.'.repeat(150)}`, keys[0])])
    const meetings = [
      [a, b],
      [c, a],
      [b, d],
      [d, c],
      [e, c],
      [a, e],
      [b, a],
    ]
    const reports = []
    for (const [x, y] of meetings) reports.push(await syncWith(x, to(y)))
    assert.equal(reports[0].mode, mode)
    const due = await listed(a)
    assert.deepEqual(Object.keys(due), [keys[0]])
    assert.deepEqual(due[keys[0]].map((v) => v.slice(0, 4)).sort(), ['of a', 'of b', 'of d'])
    for (const store of stores) assert.deepEqual(await listed(store), due)
    for (let round = 0; round < 3; round++) {
      for (const x of stores) {
        for (const y of stores) {
          if (x === y) continue
          const { sent, received, conflicts } = await syncWith(x, to(y))
          assert.equal(conflicts, 0)
          if (round === 2) assert.deepEqual([sent, received], [0, 0])
        }
      }
    }
    await c.redact([keys[0]])
    for (const store of stores) if (store !== c) await syncWith(store, to(c))
    for (const store of stores) assert.deepEqual((await store.conflicts(10)).conflicts, [])
  })
}

test('stores that differ in nothing but a value that gave way find that out by fingerprints', async () => {
  const limits = { syncIds: 2 }
  const [a, b, c] = await Promise.all(['a', 'b', 'c'].map((name) => open(`fingerprints of ${name}`, limits)))
  await a.append([event('1', keys[0])])
  await fill(a, 40)
  await syncWith(b, to(a))
  await c.append([event('2', keys[0])])
  await syncWith(c, to(b))
  const [d, e] = await Promise.all(['d', 'e'].map((name) => open(`fingerprints of ${name}`, limits)))
  await syncWith(d, to(c))
  await syncWith(e, to(a))
  const report = await syncWith(d, to(e))
  assert.equal(report.mode, 'fingerprints')
  assert.ok(report.sent + report.received <= 2, `${report.sent} ${report.received}`)
  for (const store of [b, c, d, e])
    assert.deepEqual(
      Object.values(await listed(store)).map((v) => v.toSorted()),
      [['1', '2']],
    )
})

test('what a store refused stays there, and never stands elsewhere', async () => {
  const [a, b] = await Promise.all(['a', 'b'].map((name) => open(`refusing ${name}`)))
  await a.append([event('first', keys[0])])
  for (let i = 0; i < 20; i++) await assert.rejects(a.append([event(`later ${i}`, keys[0])]), refused)
  await syncWith(a, to(b))
  assert.deepEqual([(await a.conflicts(100)).conflicts.length, (await b.conflicts(100)).conflicts.length], [20, 0])
  assert.equal(decoder.decode((await b.get(keys))[0]!.value), 'first')
  const { position } = a
  await assert.rejects(a.append([event('again', keys[0])]), refused)
  assert.equal(a.position, position, 'nothing is received anew')
  const { conflicts } = await a.conflicts(1)
  const id = { key: (await a.idsAfter(0, 1, undefined)).ids[0].key, hash: new Uint8Array(16) }
  const page = await a.records([id.key], 1_000_000, 1)
  assert.deepEqual([page.records.length, conflicts[0].other.sequence], [1, 0])
  const liar = page.records[0].slice()
  liar[41] = 0
  await assert.rejects(b.receive(a.mark().store, [liar], undefined), { code: 'protocol_violation' })
})

test('of very many values of a key each store keeps the same', async () => {
  const stores = await Promise.all(Array.from({ length: 70 }, (_, i) => open(`many ${i}`, { syncBytes: 3_000 })))
  const all: Hashed[] = []
  for (const [i, store] of stores.entries()) {
    await store.append([event(`value ${i} ${'.'.repeat(40)}`, keys[0])])
    const { ids } = await store.idsAfter(0, 1, undefined)
    const [record] = (await store.records([ids[0].key], 1_000, 1)).records
    all.push({ record, hash: hashRecord(record) })
  }
  for (let round = 0; round < 2; round++) for (const store of stores.slice(1)) await syncWith(store, to(stores[0]))
  all.sort((x, y) => Buffer.compare(x.hash, y.hash))
  const due = all.slice(0, 1 + othersKept).map(({ record }) => decoder.decode(readRecord(record).value))
  for (const store of stores) assert.deepEqual((await listed(store))[keys[0]], due)
})

/** Appends of few keys, erasures and syncs at random, then enough syncs for all to have met. */
async function runAtRandom(seed: string, plant: (store: SyncStore) => SyncStore): Promise<void> {
  const random = new SimRandom(`conflicts ${seed}`)
  const written = new Map(keys.map((key) => [key, new Set<string>()]))
  const erased = new Set<string>()
  const stores: SyncStore[] = []
  for (let i = random.between(2, 5); i > 0; i--) {
    const limits = { syncIds: random.pick([2, 1_000]), syncBytes: random.pick([100, 300, 1 << 18]) }
    stores.push(plant(await open(`${seed} ${i}`, limits)))
  }
  for (let step = 0; step < 30; step++) {
    const [store, other] = [random.pick(stores), random.pick(stores)]
    const key = random.pick(keys)
    if (random.chance(0.4)) {
      const value = `${random.below(6)}`.padEnd(random.pick([1, 80]), '.')
      await store.append([event(value, key)]).then(
        () => written.get(key)!.add(value),
        () => {},
      )
    } else if (random.chance(0.04)) {
      await store.redact([key])
      erased.add(key)
    } else if (random.chance(0.2)) await fill(store, random.below(5))
    else if (store !== other) {
      await syncWith(store, to(other))
      assert.deepEqual(await listed(store), await listed(other), `seed ${seed}: apart after a sync`)
    }
  }
  for (let round = 0; round < 2; round++) for (const store of stores.slice(1)) await syncWith(store, to(stores[0]))
  const due = [...written].filter(([key, values]) => !erased.has(key) && values.size > 1)
  for (const store of stores) {
    const found = await listed(store)
    for (const [key, values] of due) assert.deepEqual(found[key]?.toSorted(), [...values].sort(), `seed ${seed}`)
    for (const key of erased) assert.equal(found[key], undefined, `seed ${seed}`)
  }
  const texts = await Promise.all(stores.map(async (store) => JSON.stringify(await listed(store))))
  assert.equal(new Set(texts).size, 1, `seed ${seed}: ${texts.join('\n')}`)
}

/** FC_SEED runs one seed again. In 1205 a value comes that the store has refused before: it changes what is kept, not how many. */
const seeds = process.env.FC_SEED
  ? [process.env.FC_SEED]
  : ['1205', ...Array.from({ length: scaled(40, 200) }, (_, i) => `${i}`)]

test('whatever was written where, and whoever met whom: all list the same values, and all of them', async () => {
  for (const seed of seeds) await runAtRandom(seed, (store) => store)
})

test('planted: a store that sends only what stands, or names only that, is found', async () => {
  const plants: ((store: SyncStore) => Partial<SyncStore>)[] = [
    (store) => ({
      records: async (...args) => {
        const page = await store.records(...args)
        const seen = new Set<string>()
        const first = page.records.filter((r) => seen.size !== seen.add(String(r.subarray(1, 17))).size)
        return { ...page, records: first }
      },
    }),
    (store) => ({
      lacking: async (ids) => {
        const lacking = await store.lacking(ids)
        const here = await store.records(
          ids.map((id) => id.key),
          1 << 20,
          0,
        )
        const known = new Set(here.records.map((r) => String(r.subarray(1, 17))))
        return lacking.filter((i) => !known.has(String(ids[i].key)))
      },
    }),
  ]
  for (const methods of plants) {
    const planted = (store: SyncStore) => {
      const replaced: Record<PropertyKey, unknown> = { ...methods(store) }
      return new Proxy(store, {
        get(target, name) {
          const value = replaced[name] ?? (Reflect.get(target, name, target) as unknown)
          return typeof value === 'function' ? value.bind(target) : value
        },
      })
    }
    await assert.rejects(async () => {
      for (const seed of seeds) await runAtRandom(seed, planted)
    }, /seed|brings/)
  }
})
