import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SimRandom } from '../../../testing/index.ts'
import { Numeric } from '../../types/number/numeric.ts'
import { float8Oid, int8Oid, numericOid, textOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { Value } from '../../types/type.ts'
import { Arena } from '../vector/arena.ts'
import { BareBatch } from '../vector/batch.ts'
import { valueVector } from '../vector/vector.ts'
import { HashedRows } from './hashed-rows.ts'

const random = new SimRandom('hashed rows')
const signed = (spread: number) => random.below(spread) * (random.chance(0.5) ? 1 : -1) + 0
const rarely = (unusual: readonly Value[], usual: Value) =>
  random.chance(0.002) ? unusual[random.below(unusual.length)] : usual

/** Each draws a key. Dense integers are addressed directly, and sparser ones pass a bitmap. */
let rising = 0
const kinds: Record<string, [oid: number, draw: () => Value]> = {
  dense: [int8Oid, () => signed(1000)],
  many: [int8Oid, () => signed(3000 + rising++)],
  ascending: [int8Oid, () => (rising = (rising + random.below(2)) % 3000)],
  sparse: [int8Oid, () => 2 ** 40 + 97 * signed(1000)],
  wide: [int8Oid, () => rarely([2n ** 53n, -(2n ** 63n)], signed(2 ** 31))],
  float: [float8Oid, () => rarely([Number.NaN, -0, 2 ** 900, 2 ** 901, Number.NEGATIVE_INFINITY], signed(500) / 4)],
  text: [textOid, () => rarely(['', 'ü'.repeat(20_000)], `k${signed(700)}`)],
  numeric: [
    numericOid,
    () =>
      rarely([new Numeric(10n ** 30n, 30), new Numeric(1e15 + 1, 2), new Numeric(70, 1)], new Numeric(signed(900), 2)),
  ],
}

for (const [name, [oid, draw]] of Object.entries(kinds))
  for (const first of ['newest', 'oldest'] as const)
    test(`rows are found by ${name} keys, ${first} first, as a Map of lists has them`, () => {
      const [type, arena, table] = [builtinType(oid), new Arena(), new HashedRows([0], 1)]
      rising = 0
      const expected = new Map<unknown, string[]>()
      const keysOf = (count: number) => {
        const hasNulls = random.chance(name === 'ascending' ? 0.02 : 0.5)
        const keys = valueVector(Array.from({ length: count }, () => (hasNulls && random.chance(0.1) ? null : draw())))
        arena.release()
        if (random.chance(0.5)) keys.unbox(arena)
        return keys
      }
      for (let n = 0; n < 5000;) {
        const keys = keysOf(1 + random.below(300))
        const rows = keys.boxed().map((key) => {
          const row = `row ${n++}`
          if (key !== null) expected.set(type.key(key), [...(expected.get(type.key(key)) ?? []), row])
          return row
        })
        table.add(new BareBatch(keys.count, arena, []).with([0], [valueVector(rows)]), [keys], [type])
      }
      table.index(first)
      for (let round = 0; round < 40; round++) {
        const keys = keysOf(200)
        const matches = table.find(new BareBatch(keys.count, arena, []), [keys], [type], keys.count)
        const candidates = arena.integers()
        const kept = table.keys.candidates([keys], candidates)
        for (const [i, key] of keys.boxed().entries()) {
          assert.ok(kept < 0 || matches[i] < 0 || candidates.subarray(0, kept).includes(i), String(key))
          const found: Value[] = []
          for (let row = matches[i]; row >= 0; row = table.following[row])
            found.push(table.rows.columns[0].valueAt(row))
          const rows = key === null ? [] : (expected.get(type.key(key)) ?? [])
          assert.deepEqual(found, first === 'oldest' ? rows : rows.toReversed(), String(key))
          assert.equal(table.heads[table.keys.findOne([key], [type]) + 1], matches[i])
        }
      }
    })
