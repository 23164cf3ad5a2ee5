/**
 * Expressions of which JavaScript's engine would try ways without end: where one takes more than linear time, this test
 * does not come to its end.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compileRegexp } from './regexp-match.ts'

const a = 'a'.repeat(20_000)

for (const [pattern, flags, text, expected] of [
  ['(a+)+b', '', a, null],
  ['(a+)+b', 'i', `${a}B`, [0, 20_001]],
  ['^(\\w+\\s?)+$', '', `${a}!`, null],
  ['(a|aa|é)+$', '', `${a}é`, [0, 20_001]],
  ['a*a*a*a*b', '', a, null],
  ['(.*)(.*)(.*)x', '', a, null],
  ['(a|ab)(c|bcd)', '', `${a}bcd`, [19_999, 20_003]],
  ['(a|ab)+?', '', a, [0, 1]],
  ['(?:a|b)+(?=c)', '', `${a}c`, [0, 20_000]],
] as const) {
  test(`${pattern} ${flags}`, () => {
    const regexp = compileRegexp(pattern, flags)
    const match = regexp.first(text)
    assert.deepEqual(match === undefined ? null : [match.index, match.index + match.text.length], expected)
    assert.equal(regexp.test(text), expected !== null)
  })
}

test('groups are those of the longest match', () => {
  const match = compileRegexp('(a|ab)(c|bcd)(d*)', '').first('xabcd')!
  assert.equal(match.text, 'abcd')
  assert.deepEqual(match.groups, ['ab', 'c', 'd'])
  assert.deepEqual(compileRegexp('(a|ab)(c|bcd)(d*)', '').placeOf('xabcd', match, 2), [3, 4])
})

test('every match of alternatives in a long text', () => {
  const count = [...compileRegexp('a|bb|b', '').matches(a, 0)].length
  assert.equal(count, a.length)
})

test('what no automaton does is stopped', () => {
  const tooLong = { sqlstate: '54000', message: 'function call exceeds the work limit' }
  for (const pattern of ['(a+)+\\1b', '((a{1,200}){1,200}){1,200}b']) {
    assert.throws(() => compileRegexp(pattern, '').first(a), tooLong)
  }
})

test('groups of a match that JavaScript would look for without end', () => {
  const regexp = compileRegexp('((a+)+b|a+)', '')
  assert.deepEqual(regexp.first(a)?.groups, [a, undefined])
  assert.deepEqual(regexp.first(`${a}b`)?.groups, [`${a}b`, 'a'])
  assert.deepEqual(compileRegexp('^(?:(a)|(b)|c){20}$', '').first('abcabcabcabcabcabcab')?.groups, [undefined, 'b'])
})
