import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Histogram } from './histogram.ts'

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })

test('quantiles are within 12.5 %, and counts below a power of two are exact', async () => {
  const durations = fc.array(fc.oneof(fc.nat(100), fc.nat(2 ** 32 - 1)), { minLength: 1 })
  await fc.assert(
    fc.property(durations, fc.nat(32), (all, power) => {
      const histogram = new Histogram()
      for (const micros of all) histogram.add(micros)
      const median = all.toSorted((a, b) => a - b)[Math.ceil(all.length / 2) - 1]
      assert.ok(Math.abs(histogram.quantileMicros(0.5)! - median) <= Math.max(1, median / 8))
      assert.equal(histogram.countBelow(2 ** power), all.filter((micros) => micros < 2 ** power).length)
    }),
  )
})
