/** Ranges as bytes: PostgreSQL's binary form, and keys in the order of the values. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ByteWriter } from '../../../encoding/index.ts'
import { builtinType, builtinTypeNamed } from '../registry.ts'
import type { TypeContext, Value } from '../type.ts'
import type { RangeType } from './range.ts'

const context = {} as TypeContext
const typeOf = (name: string) => builtinType(builtinTypeNamed(name)!) as RangeType

function written(write: (out: ByteWriter) => void): Buffer {
  const out = new ByteWriter()
  write(out)
  return Buffer.from(out.bytes)
}

test('the binary form is what range_send gives', () => {
  for (const [name, text, hex] of [
    ['int4range', '[1,5)', '0200000004000000010000000400000005'],
    ['numrange', '(,2.5]', '0c0000000c000200000000000100021388'],
    ['daterange', 'empty', '01'],
    ['daterange', '[2024-01-01,)', '12000000040000223e'],
    [
      'int4multirange',
      '{[1,3),[5,9)}',
      '00000002000000110200000004000000010000000400000003000000110200000004000000050000000400000009',
    ],
  ]) {
    const type = typeOf(name)
    const value = type.parse(text, -1, context)
    const bytes = written((out) => type.encode(value, out))
    assert.equal(bytes.toString('hex'), hex, `${name} ${text}`)
    assert.equal(type.compare(type.decode(bytes, 0, bytes.length), value), 0)
  }
})

test('damaged binary forms are refused', () => {
  const type = typeOf('int4range')
  for (const hex of ['', '02', '020000000400', '02000000040000000100000004000000', '0100', '02ffffffff'])
    assert.throws(() => type.decode(Buffer.from(hex, 'hex'), 0, hex.length / 2), hex)
  const crossed = Buffer.from('0200000004000000050000000400000001', 'hex')
  assert.throws(() => type.decode(crossed, 0, crossed.length), { sqlstate: '22000' })
})

test('keys sort as ranges do, and say where they end', () => {
  const type = typeOf('numrange')
  const bounds = ['', '-1', '0', '1.5', '20']
  const values: Value[] = [type.parse('empty', -1, context)]
  for (const open of '[(') {
    for (const close of '])') {
      bounds.forEach((lower, i) => {
        for (const upper of ['', ...bounds.slice(Math.max(i, 1))])
          values.push(type.parse(`${open}${lower},${upper}${close}`, -1, context))
      })
    }
  }
  const keys = values.map((value) => written((out) => type.encodeKey(value, out)))
  values.forEach((a, i) => {
    assert.equal(type.skipKey(Buffer.concat([keys[i], Buffer.from([7])]), 0), keys[i].length)
    values.forEach((b, j) => {
      assert.equal(Math.sign(Buffer.compare(keys[i], keys[j])), Math.sign(type.compare(a, b)))
    })
  })
})
