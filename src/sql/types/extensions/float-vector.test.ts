/** vector: its forms give back what went in, its keys sort as it compares, and no form lets in what it may not hold. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ByteWriter } from '../../../encoding/index.ts'
import { vectorOid } from '../oids.ts'
import { builtinType } from '../registry.ts'
import type { TypeContext } from '../type.ts'

const type = builtinType(vectorOid)
const context = {} as TypeContext

function written(write: (out: ByteWriter) => void): Buffer {
  const out = new ByteWriter()
  write(out)
  return Buffer.from(out.buffer.subarray(0, out.length))
}

test('text and binary give the same floats back', () => {
  const bits = new Uint32Array(2000)
  for (let i = 0; i < bits.length; i++) bits[i] = Math.imul(i, 2_654_435_761)
  const value = new Float32Array(bits.buffer).filter(Number.isFinite)
  assert.deepEqual(type.parse(type.format(value, context), -1, context), value)
  const bytes = written((out) => type.encode(value, out))
  assert.equal(bytes.length, 4 + 4 * value.length)
  assert.deepEqual(type.decode(bytes, 0, bytes.length), value)
})

test('keys sort as values compare', () => {
  const numbers = [-3e38, -1.5, -1e-45, -0, 0, 1e-45, 0.5, 2, 3e38]
  const vectors = numbers.flatMap((a) => [[a], ...numbers.map((b) => [a, b])]).map((v) => Float32Array.from(v))
  const keys = vectors.map((v) => written((out) => type.encodeKey(v, out)))
  for (let i = 0; i < vectors.length; i++) {
    assert.equal(type.skipKey(keys[i], 0), keys[i].length)
    for (let j = 0; j < vectors.length; j++) {
      const order = Math.sign(type.compare(vectors[i], vectors[j]))
      assert.equal(Buffer.compare(keys[i], keys[j]), order, `${vectors[i]} and ${vectors[j]}`)
      assert.equal(type.key(vectors[i]) === type.key(vectors[j]), order === 0, `${vectors[i]} and ${vectors[j]}`)
    }
  }
})

test('binary forms that are no vectors', () => {
  const refused = (hex: string, code: string) => {
    const bytes = Buffer.from(hex, 'hex')
    assert.throws(() => type.decode(bytes, 0, bytes.length, context), { code }, hex)
  }
  refused('00', 'protocol_violation')
  refused('00010000', 'protocol_violation')
  refused('000100003f8000003f800000', 'invalid_binary_representation')
  refused('00000000', 'data_exception')
  refused('000100013f800000', 'data_exception')
  refused('000100007fc00000', 'data_exception')
  refused('00010000ff800000', 'data_exception')
  refused(`3e810000${'00000000'.repeat(16_001)}`, 'program_limit_exceeded')
})
