import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { DoubleDouble } from './double-double.ts'
import { divideAt, Numeric, numericOf, parseNumeric, pow10 } from './numeric.ts'
import { naturalLogarithm, squareRootAt } from './numeric-math.ts'

const options = { seed: Number(process.env.SEED ?? 1), numRuns: 5000 }
const positive = fc
  .tuple(fc.bigInt(1n, 2n ** 53n - 1n), fc.nat(15))
  .map(([bits, dropped]) => Math.max(1, Number(bits / pow10(dropped))))
const signed = fc.tuple(positive, fc.boolean()).map(([size, isNegative]) => (isNegative ? -size : size))

/** The same value with a coefficient that only the bigint methods take. */
const long = (coefficient: number, scale: number): Numeric => new Numeric(BigInt(coefficient), scale)

test('rounds to a number or a bigint, and gives up at ties and beyond 63 bits', () => {
  const rounded = (high: number, low: number): unknown => new DoubleDouble().set(high, low).rounded()
  assert.equal(rounded(-0.25, 0), 0)
  assert.equal(rounded(2 ** 53, -0.75), 2 ** 53 - 1)
  assert.equal(rounded(2 ** 53, 0.75), 2n ** 53n + 1n)
  assert.equal(rounded(2 ** 62, -3.25), 2n ** 62n - 3n)
  assert.equal(rounded(-(2 ** 62), -3.25), -(2n ** 62n) - 3n)
  assert.equal(rounded(2 ** 60, 0.5), undefined)
  assert.equal(rounded(2 ** 63, 0), undefined)
})

test('quotients, roots and logarithms are those of bigint arithmetic', async () => {
  await fc.assert(
    fc.property(signed, signed, fc.nat(8), fc.nat(24), (a, b, own, scale) => {
      const [short, size] = [new Numeric(a, own), Math.abs(a)]
      assert.deepEqual(divideAt(short, new Numeric(b, 1), scale), divideAt(long(a, own), long(b, 1), scale))
      assert.deepEqual(squareRootAt(new Numeric(size, own), scale), squareRootAt(long(size, own), scale))
      assert.deepEqual(naturalLogarithm(new Numeric(size, own)), naturalLogarithm(long(size, own)))
    }),
    options,
  )
})

test('long coefficients are parsed exactly', async () => {
  await fc.assert(
    fc.property(signed, fc.nat(9999), fc.integer({ min: 1, max: 24 }), (a, last, scale) => {
      const coefficient = BigInt(a) * 10_000n + BigInt(last)
      const value = numericOf(coefficient, scale)
      assert.deepEqual(parseNumeric(String(value)), value)
    }),
    options,
  )
})
