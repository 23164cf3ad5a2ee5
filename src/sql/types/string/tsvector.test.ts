import assert from 'node:assert/strict'
import { test } from 'node:test'
import { keyString } from '../scratch.ts'
import { TsVectorType } from './tsvector.ts'

test('vectors compare as their keys do, without encoding them', (t) => {
  const type = TsVectorType.prototype
  const lexemes = ['a', 'ab', 'é', '\uffee', '😀'].flatMap((word) =>
    ['', ':1', ':1A', ':2', ':1,2', ':1,3B'].map((places) => word + places),
  )
  const texts = [
    '',
    ...lexemes,
    ...lexemes.flatMap((one) => ['b', 'b:1', 'z:2C', 'cdefg'].map((other) => `${one} ${other}`)),
  ]
  const vectors = texts.map((text) => type.parse(text))
  const keys = vectors.map((vector) => Buffer.from(keyString(type, vector), 'latin1'))
  const encoded = t.mock.method(type, 'encodeKey').mock
  for (const [i, a] of vectors.entries())
    for (const [k, b] of vectors.entries())
      assert.ok(type.compare(a, b) === Buffer.compare(keys[i], keys[k]), `${texts[i]} and ${texts[k]}`)
  assert.equal(encoded.callCount(), 0)
})
