import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ByteWriter } from '../../../encoding/index.ts'
import { hstoreOid } from '../oids.ts'
import { builtinType } from '../registry.ts'
import { type Hstore, hstoreOf } from './hstore.ts'

const type = builtinType(hstoreOid)
const parse = (text: string): Hstore => type.parse(text, -1, {} as never)

test('what is no hstore is refused with its place', () => {
  const refused: Record<string, string> = {
    a: 'Unexpected end of string',
    'a=': 'Unexpected end of string',
    'a=>': 'Unexpected end of string',
    'a=>"x': 'Unexpected end of string',
    'a=>x\\': 'Unexpected end of string',
    'a=1': 'Syntax error near "1" at position 2',
    'é=>1 b': 'Syntax error near "b" at position 6',
    '=>1': 'Syntax error near "=" at position 0',
    'a =>1,b= >2': 'Syntax error near " " at position 8',
  }
  for (const [text, message] of Object.entries(refused))
    assert.throws(() => parse(text), { code: 'syntax_error', message }, text)
})

test('binary form, and keys in the order of the values', () => {
  const values = [
    '',
    'a=>""',
    'a=>null',
    'a=>1',
    'a=>1,b=>null',
    'a=>2',
    'aa=>1',
    'é=>"ü😀",b=>2',
    '"x y"=>"1\\\\"',
  ].map(parse)
  const bytesOf = (write: (out: ByteWriter) => void) => {
    const out = new ByteWriter(8)
    write(out)
    return Buffer.from(out.copy())
  }
  for (const a of values) {
    const sent = bytesOf((out) => type.encode(a, out))
    const stored = (): Hstore => type.decode(sent, 0, sent.length)
    assert.deepEqual([stored().keys, stored().values], [a.keys, a.values])
    for (const key of [...a.keys, '', 'a', 'none']) assert.equal(stored().get(key), a.get(key))
    assert.throws(() => type.decode(sent, 0, sent.length - 1, {} as never), { code: 'protocol_violation' })
    const key = bytesOf((out) => type.encodeKey(a, out))
    assert.equal(type.skipKey(key, 0), key.length)
    const again = parse(type.format(a, {} as never))
    assert.deepEqual([again.keys, again.values], [a.keys, a.values])
    for (const b of values) {
      const order = key.compare(bytesOf((out) => type.encodeKey(b, out)))
      assert.deepEqual([type.compare(a, b), type.compare(stored(), b)], [order, order])
    }
  }
  assert.deepEqual(hstoreOf(['b', 'aa', 'a', 'b'], ['1', '2', null, '3']).keys, ['a', 'b', 'aa'])
})
