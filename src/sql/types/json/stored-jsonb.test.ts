import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { ByteWriter } from '../../../encoding/index.ts'
import { parseJson } from './json-parser.ts'
import { compareJsonb, formatJsonb, type Jsonb, JsonObject } from './jsonb.ts'
import { readStoredJsonb, writeJsonbText, writeStoredJsonb } from './stored-jsonb.ts'

function stored(value: Jsonb): Jsonb {
  const out = new ByteWriter(8)
  writeStoredJsonb(value, out)
  const read = readStoredJsonb(out.buffer, 0, out.length)
  out.buffer.fill(0)
  return read
}

function check(text: string): void {
  const parsed = parseJson(text)
  const out = new ByteWriter()
  writeJsonbText(stored(parsed), out)
  assert.equal(out.bytes.toString(), formatJsonb(parsed))
  assert.equal(compareJsonb(stored(stored(parsed)), parsed), 0)
  assert.equal(formatJsonb(stored(parsed)), formatJsonb(parsed))
  if (!(parsed instanceof JsonObject)) return
  const object = stored(parsed) as JsonObject
  for (const [i, key] of parsed.keys.entries()) {
    assert.equal(formatJsonb(object.get(key)!), formatJsonb(parsed.values[i]))
    assert.equal(object.indexOf(`${key}é`), parsed.indexOf(`${key}é`))
  }
}

test('a stored value equals the parsed one, also after its bytes are reused', async () => {
  const texts = fc.json({ stringUnit: 'binary' }).filter((text) => !text.includes('\\u0000'))
  await fc.assert(fc.property(texts, check), { seed: 1, numRuns: 500 })
  for (const number of ['0', '-0.00', '1.50', '999999999999999', '9007199254740993', '1e30']) check(`{"n": ${number}}`)
})

test('at the limits of each offset width', () => {
  for (const size of [250, 65_530])
    for (let length = size; length < size + 10; length++) check(JSON.stringify({ a: 'x'.repeat(length), b: [null] }))
  for (const count of [254, 255, 256]) check(JSON.stringify({ list: new Array(count).fill(true) }))
  check(JSON.stringify({ ['é'.repeat(600)]: 1, ['k'.repeat(1200)]: 2 }))
})

test('reading a field decodes no other', (t) => {
  const object = stored(parseJson('{"a": {"b": 1}, "c": [1, 2, 3]}')) as JsonObject
  const { mock } = t.mock.getter(Object.getPrototypeOf(object), 'values')
  assert.equal(formatJsonb((object.get('a') as JsonObject).get('b')!), '1')
  assert.equal(mock.callCount(), 0)
})

test('nested arrays are read without recursion', () => {
  const depth = 50_000
  const out = new ByteWriter()
  // Each array has one member and offsets of four bytes. The innermost holds null.
  for (let i = 0; i < depth; i++) out.u8(10)
  out.u8(0)
  for (let i = 0; i < depth; i++) for (const word of [1 + 9 * i, 1]) out.u32(word)
  let levels = 0
  for (let value = readStoredJsonb(out.buffer, 0, out.length); Array.isArray(value); value = value[0]) levels++
  assert.equal(levels, depth)
})
