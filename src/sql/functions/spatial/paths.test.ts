import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { jsts } from './libraries.ts'
import { isPlainlySimple } from './paths.ts'

test('a plainly simple ring is valid for JSTS, and many valid ones are recognised', async () => {
  const { geom, operation } = jsts()
  const factory = new geom.GeometryFactory()
  const coordinate = fc.integer({ min: 0, max: 6 }).map((n) => n / 10)
  let simple = 0
  await fc.assert(
    fc.property(fc.array(fc.tuple(coordinate, coordinate), { minLength: 3, maxLength: 6 }), (open) => {
      const ring = [...open, open[0]]
      if (!isPlainlySimple(ring.flat())) return
      simple++
      const shell = factory.createLinearRing(ring.map(([x, y]) => new geom.Coordinate(x, y)))
      assert.equal(new operation.valid.IsValidOp(factory.createPolygon(shell, [])).getValidationError(), null)
    }),
    { seed: Number(process.env.SEED ?? 1), numRuns: 5000 },
  )
  assert.ok(simple > 1000)
})
