/** The radix sort over columns agrees with a stable comparison sort. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { END } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { SimRandom } from '../../../testing/index.ts'
import { Numeric } from '../../types/number/numeric.ts'
import { bpcharOid, float8Oid, int8Oid, numericOid, textOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { Type, Value } from '../../types/type.ts'
import { Arena } from '../vector/arena.ts'
import { ColumnStore } from '../vector/column-store.ts'
import { Vector, valueVector } from '../vector/vector.ts'
import { KeySort } from './incremental-sort.ts'
import { keyColumn } from './sort-keys.ts'
import { cellOrder } from './sort-order.ts'

const seed = process.env.SEED ?? '1'
const random = new SimRandom(seed)
const letters = ['a', 'b', ' ', '\t', 'é', '\ufffd', '😀']
const word = (): string => Array.from({ length: random.below(9) }, () => random.pick(letters)).join('')
const extremes = [0, -0, 5e-324, -5e-324, 1e-323, Number.MAX_VALUE, -Number.MAX_VALUE, 1 / 0, -1 / 0]

const generators: readonly [number, () => Value][] = [
  [int8Oid, () => random.below(3)],
  [int8Oid, () => random.below(2 ** 30) - 2 ** 29],
  [int8Oid, () => (random.chance(0.5) ? random.below(9) : 2n ** 60n + BigInt(random.below(50)))],
  [float8Oid, () => 2 ** (random.below(2000) - 1000)],
  [float8Oid, () => random.pick(extremes)],
  [float8Oid, () => random.pick([...extremes, Number.NaN])],
  [numericOid, () => new Numeric(random.below(500) - 250, 2)],
  [numericOid, () => new Numeric(random.below(500), random.below(3))],
  [textOid, word],
  [textOid, () => 'x'.repeat(random.pick([5, 6, 12, 300])) + word()],
  [bpcharOid, word],
]

function storedVector(values: readonly Value[], type: Type): Vector {
  const out = new ByteWriter()
  const [starts, ends] = [new Int32Array(values.length), new Int32Array(values.length)]
  for (const [i, value] of values.entries()) {
    starts[i] = out.length
    if (value !== null) type.store(value, out)
    ends[i] = out.length
  }
  const vector = new Vector(values.length)
  vector.bytes = { type, slabs: values.map(() => out.slab), starts, ends }
  vector.nulls = Uint8Array.from(values, (value) => (value === null ? 1 : 0))
  return vector
}

test(`keys of every form sort as their comparison functions do (SEED=${seed})`, () => {
  const arena = new Arena()
  for (let round = 0; round < 150; round++) {
    const count = random.pick([0, 3, 17, 60, 700, 2500])
    const keys = Array.from({ length: 1 + random.below(3) }, () => {
      const [oid, generate] = random.pick(generators)
      const [type, nullShare] = [builtinType(oid), random.pick([0, 0.1])]
      const key = { register: 0, type, descending: random.chance(0.5), nullsFirst: random.chance(0.5), text: '' }
      const values = Array.from({ length: count }, () => (random.chance(nullShare) ? null : generate()))
      const isStored = type.category === 'S' && random.chance(0.5)
      const column = new ColumnStore()
      for (let from = 0; from < count; from += 1000) {
        const some = values.slice(from, from + 1000)
        column.append(isStored ? storedVector(some, type) : valueVector(some), arena)
        arena.release()
      }
      return { values, order: cellOrder(key), column: keyColumn(column, key) }
    })
    const expected = [...keys[0].values.keys()].sort((a, b) =>
      keys.reduce((found, { values, order }) => found || order(values[a], values[b]), 0),
    )
    const sort = new KeySort(
      count,
      keys.map(({ column }) => column),
    )
    while (sort.step({ spent: true }) !== END);
    assert.deepEqual(Array.from(sort.order), expected, `round ${round}`)
  }
})
