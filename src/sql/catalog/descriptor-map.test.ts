/** Compares a descriptor map with a plain map under random puts, renames and drops. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { knobs, setKnobs } from '../../base/index.ts'
import { SimRandom } from '../../testing/index.ts'
import { DescriptorMap } from './descriptor-map.ts'
import type { Descriptor } from './descriptors.ts'

const schema = (oid: number, name: string): Descriptor => ({ kind: 'schema', oid, name, owner: 10 })

const idOf = (d: Descriptor) => (d as { oid: number }).oid
const even = (d: Descriptor) => idOf(d) % 2 === 0

test('a descriptor map finds what a map finds, by id and by name, and older ones stay', (t) => {
  const saved = { ...knobs }
  setKnobs({ catalogTreeFanout: 4 })
  t.after(() => setKnobs(saved))
  const seed = Number(process.env.SEED ?? 1)
  const random = new SimRandom(seed)
  const model = new Map<number, Descriptor>()
  let map = DescriptorMap.empty
  let old: { map: DescriptorMap; values: string } | undefined
  for (let i = 0; i < 3000; i++) {
    const changes: [number, Descriptor | undefined][] = []
    for (let n = 1 + random.below(3); n > 0; n--) {
      const oid = random.below(400)
      // One name belongs to one object, as in a catalog.
      changes.push([
        oid,
        random.below(4) === 0 || (i > 1000 && i < 2200) ? undefined : schema(oid, `${oid}.${random.below(3)}`),
      ])
    }
    for (const [oid, d] of changes) {
      if (d === undefined) model.delete(oid)
      else model.set(oid, d)
    }
    const before = map
    map = map.with(changes)
    const changed = new Set(changes.map(([id]) => id).filter((id) => before.get(id) !== model.get(id)))
    assert.deepEqual(new Set(map.differences(before)), changed, `SEED=${seed}`)
    assert.deepEqual(new Set(map.differences(before, even)), new Set([...changed].filter((id) => id % 2 === 0)))
    assert.equal(map.size, model.size)
    const oid = random.below(400)
    const expected = model.get(oid)
    assert.equal(map.get(oid), expected, `SEED=${seed}`)
    for (let n = 0; n < 3; n++) {
      const name = `${oid}.${n}`
      const named = expected !== undefined && (expected as { name: string }).name === name ? expected : undefined
      assert.equal(map.named(name), named, `SEED=${seed}`)
    }
    if (i % 10 === 0) {
      assert.equal(map.differences(DescriptorMap.empty).length, model.size)
      for (const d of map.where(even)) assert.equal(d, model.get(idOf(d)))
      const found = [...model.values()].filter(even).map(idOf)
      assert.deepEqual(map.where(even).map(idOf).sort(), found.sort(), `SEED=${seed}`)
    }
    if (i % 500 === 250) old = { map, values: JSON.stringify([...map.values()]) }
    if (i % 500 === 499) assert.equal(JSON.stringify([...old!.map.values()]), old!.values)
  }
  assert.deepEqual(
    [...map.values()].sort((a, b) => idOf(a) - idOf(b)),
    [...model.values()].sort((a, b) => idOf(a) - idOf(b)),
  )
})
