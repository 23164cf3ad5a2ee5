import { strict as assert } from 'node:assert'
import { test } from 'node:test'
import { SimRandom } from '../../../testing/index.ts'
import type { Value } from '../../types/type.ts'
import { JoinTable } from './join-table.ts'

test('rows are found by their keys, newest first, as a Map of lists has them', () => {
  const random = new SimRandom('join table')
  for (const spread of [10, 1000, 2 ** 31]) {
    const table = new JoinTable([0, 2], true)
    const expected = new Map<unknown, Value[][]>()
    for (let n = 0; n < 5000; n++) {
      const number = random.below(spread) * (random.chance(0.5) ? 1 : -1)
      const key = random.chance(0.1)
        ? undefined
        : random.chance(0.2)
          ? `k${number}`
          : random.chance(0.1)
            ? number / 2
            : number
      table.add(key, [n, 'not kept', `row ${n}`])
      expected.set(key === 0 ? 0 : key, [[n, `row ${n}`], ...(expected.get(key) ?? [])])
    }
    assert.equal(table.rows, 5000)
    const byKey = (rows: Value[][]) => rows.sort((a, b) => (b[0] as number) - (a[0] as number))
    const all = new Map<unknown, Value[][]>()
    table.visit((key, values) => all.set(key, byKey([...(all.get(key) ?? []), values])))
    assert.deepEqual(all, expected)
    table.index('newest')
    const r: Value[] = []
    for (const [key, rows] of expected) {
      if (key === undefined) continue
      const found: Value[][] = []
      for (let row = table.find(key); row >= 0; row = table.after(row)) {
        table.load(row, r, [0, 1])
        found.push([r[0], r[1]])
        table.mark(row)
      }
      assert.deepEqual(found, rows)
    }
    assert.equal(table.find(2 ** 31 - 0.5), -1)
    assert.equal(table.find('missing'), -1)
    let unmarked = 0
    for (let row = 0; row < table.rows; row++) if (!table.isMarked(row)) unmarked++
    assert.equal(unmarked, expected.get(undefined)?.length ?? 0)
  }
})

test('a table gives the rows of a key in the order in which they came, if asked to', () => {
  const table = new JoinTable([0], false)
  const keyOf = (n: number) => (n % 7 === 3 ? `k${n % 2}` : n % 7)
  for (let n = 0; n < 3000; n++) table.add(keyOf(n), [n])
  table.index('oldest')
  const r: Value[] = []
  for (const key of [0, 1, 6, 'k0', 'k1']) {
    const found: Value[] = []
    for (let row = table.find(key); row >= 0; row = table.after(row)) {
      table.load(row, r, [0])
      found.push(r[0])
    }
    const expected = Array.from({ length: 3000 }, (_, n) => n).filter((n) => keyOf(n) === key)
    assert.deepEqual(found, expected)
  }
})
