import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { ByteWriter } from '../../../encoding/index.ts'
import { numericOid } from '../oids.ts'
import { builtinType } from '../registry.ts'
import { Numeric, parseNumeric } from './numeric.ts'

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })

const coefficients = fc
  .tuple(fc.maxSafeInteger(), fc.nat(15), fc.nat(8))
  .map(([digits, dropped, zeros]) => Math.trunc(digits / 10 ** (dropped + zeros)) * 10 ** zeros + 0)

function encoded(value: Numeric): string {
  const out = new ByteWriter()
  builtinType(numericOid).encode(value, out)
  return out.bytes.toString('hex')
}

test('a small numeric is stored as it would be from a bigint', async () => {
  const property = fc.property(coefficients, fc.nat(20), (coefficient, scale) => {
    assert.equal(encoded(new Numeric(coefficient, scale)), encoded(new Numeric(BigInt(coefficient), scale)))
  })
  await fc.assert(property, { numRuns: 2000 })
})

test('a short text is read as it would be with an exponent', async () => {
  const texts = fc.string({ unit: fc.constantFrom(...'0019.-'), minLength: 1, maxLength: 17 })
  const property = fc.property(texts, (text) => assert.deepEqual(parseNumeric(text), parseNumeric(`${text}e0`)))
  await fc.assert(property, { numRuns: 2000 })
})
