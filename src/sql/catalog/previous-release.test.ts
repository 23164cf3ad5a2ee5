import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newFeatureOf } from './previous-release.ts'

const call = { kind: 'func', func: 870, type: 25, typmod: -1, args: [] }
const column = { number: 1, name: 'a', type: 25, typmod: -1, notNull: false, dropped: false, default: call }
const table = { kind: 'relation', oid: 20_000, name: 't', relkind: 'r', columns: [column], options: ['merge.a=lww'] }
const featureOf = (descriptor: object) => newFeatureOf(descriptor as never)

test('a descriptor of the previous release has no new feature', () => {
  assert.equal(featureOf(table), undefined)
  assert.equal(featureOf({ kind: 'statistics', oid: 1, columns: { 3: { nullFraction: 0 } } }), undefined)
  assert.equal(featureOf({ ...table, columns: [{ ...column, type: 20_001, future: undefined }] }), undefined)
})

test('anything that the previous release lacks is found without being listed', () => {
  const changed = (change: object) => featureOf({ ...table, columns: [{ ...column, ...change }] })
  assert.match(changed({ future: true })!, /"future"/)
  assert.match(featureOf({ ...table, relkind: 'x' })!, /relkind is "x"/)
  assert.match(changed({ type: 16_381 })!, /OID 16381/)
  assert.match(changed({ default: { ...call, args: [{ ...call, func: 16_382 }] } })!, /function with OID 16382/)
  assert.match(changed({ default: { ...call, kind: 'future' } })!, /kind is "future"/)
  assert.match(featureOf({ ...table, index: { method: 'future' } })!, /future index/)
  assert.match(featureOf({ kind: 'extension', name: 'future' })!, /future extension/)
  assert.match(
    featureOf({ kind: 'setting', oid: 1, values: ['work_mem=1', 'lattice.future=1'] })!,
    /setting lattice.future/,
  )
  assert.match(featureOf({ kind: 'future' })!, /kind is "future"/)
  assert.match(changed({ default: { ...call, func: 16_382 } })!, /OID 16382/)
})
