import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { heapPop, heapPush } from './binary-heap.ts'

const isLess = (a: number, b: number): boolean => a < b

test('a heap always pops its least item', async () => {
  const steps = fc.array(fc.option(fc.nat(20), { freq: 3 }), { size: 'large' })
  const agreesWithSorting = fc.property(steps, (items) => {
    const [heap, sorted]: number[][] = [[], []]
    for (const item of [...items, ...items.map(() => null)]) {
      if (item === null) assert.equal(heapPop(heap, isLess), sorted.sort((a, b) => a - b).shift())
      else {
        heapPush(heap, item, isLess)
        sorted.push(item)
      }
    }
  })
  await fc.assert(agreesWithSorting, { seed: 1 })
})
