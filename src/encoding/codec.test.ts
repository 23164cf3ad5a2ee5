import assert from 'node:assert/strict'
import { test } from 'node:test'
import { block, decode, encode, flag, listOf, maybe, ownBlock, rest, struct, u8, u16, u32 } from './codec.ts'

const layout = struct({ id: u32, open: flag, end: maybe(block), nodes: listOf(u8, u16), tail: rest })
const value = { tail: Uint8Array.of(9), nodes: [5, 6], end: Uint8Array.of(7), open: true, id: 258 }

test('a struct writes its fields in the order of its declaration, and reads them back', () => {
  const bytes = encode(layout, value)
  assert.deepEqual([...bytes], [0, 0, 1, 2, 1, 1, 1, 7, 0, 2, 5, 6, 9])
  assert.deepEqual(decode(layout, Uint8Array.from(bytes)), value)
  assert.equal(decode(layout, encode(layout, { ...value, end: undefined })).end, undefined)
})

test('truncated input is rejected', () => {
  const bytes = encode(layout, value)
  for (let length = 0; length < bytes.length - 1; length++)
    assert.throws(() => decode(layout, bytes.subarray(0, length)), { name: 'DbError' }, `${length} bytes`)
})

test('ownBlock does not alias its input', () => {
  const bytes = Uint8Array.of(1, 7)
  const [view, copy] = [decode(block, bytes), decode(ownBlock, bytes)]
  bytes[1] = 8
  assert.deepEqual([view[0], copy[0]], [8, 7])
})
