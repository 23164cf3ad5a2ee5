import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DbError } from '../base/index.ts'
import { ByteReader, ByteWriter } from './index.ts'

const values = [65_535, 2 ** 32 - 1, -(2 ** 53) + 1, -0.1, 2 ** 53 - 1, '\ufeffé😀'] as const
const readAll = (r: ByteReader): unknown[] => [r.u16(), r.u32(), r.i64(), r.f64(), r.varint(), r.text()]

test('values read back exactly, and every truncation is rejected', () => {
  const out = new ByteWriter()
  out.u16(values[0])
  out.u32(values[1])
  out.i64(values[2])
  out.f64(values[3])
  out.varint(values[4])
  out.text(values[5])
  assert.deepEqual(readAll(new ByteReader(out.bytes)), values)
  for (let length = 0; length < out.length; length++)
    assert.throws(() => readAll(new ByteReader(out.bytes.subarray(0, length))), { code: 'data_corrupted' })
})

test("invalid input raises the caller's error", () => {
  for (const [method, hex, message] of [
    ['varint', '808080808080808001', 'number out of range'],
    ['varint', '8080808080808010', 'number out of range'],
    ['safe', 'ffffffffffffffff', 'number out of range'],
    ['safe', '0020000000000000', 'number out of range'],
    ['count', '0200', 'length exceeds the remaining bytes'],
    ['flag', '02', 'invalid boolean'],
    ['text', '01ff', 'invalid UTF-8'],
    ['end', '00', '1 trailing bytes'],
  ] as const) {
    const reader = new ByteReader(Buffer.from(hex, 'hex'), 0, (cause) => new DbError('protocol_violation', cause))
    assert.throws(() => reader[method](), { code: 'protocol_violation', message })
  }
})
