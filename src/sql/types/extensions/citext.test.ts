/** Order, equality and keys of citext agree: unique indexes hold what compares equal once. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ByteWriter } from '../../../encoding/index.ts'
import { citextOid } from '../oids.ts'
import { builtinType } from '../registry.ts'

test('keys order as values compare, without case', () => {
  const type = builtinType(citextOid)
  const key = (text: string) => {
    const out = new ByteWriter()
    type.encodeKey(text, out)
    return Buffer.from(out.buffer.subarray(0, out.length))
  }
  const texts = ['', 'a', 'A', 'aB', 'Ab', 'b', '_', '[', 'É', 'é', 'ß', 'İ', 'ı', 'Σ', 'ς', '🐘', 'A🐘', 'a🐘b']
  for (const a of texts)
    for (const b of texts) {
      const order = Math.sign(type.compare(a, b))
      assert.equal(Buffer.compare(key(a), key(b)), order, `${a} and ${b}`)
      assert.equal(type.key(a) === type.key(b), order === 0, `${a} and ${b}`)
    }
  assert.equal(type.compare('É', 'é'), 0)
  assert.equal(type.skipKey(key('Ann'), 0), 4)
})
