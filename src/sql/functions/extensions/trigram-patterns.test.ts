import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compileRegexp } from '../../regexp/regexp-match.ts'
import { likeMakers } from '../string/like.ts'
import { wantedByLike, wantedByRegexp } from './trigram-patterns.ts'
import { trigramsOf } from './trigrams.ts'

let state = 4711
const random = (bound: number) => {
  state = (Math.imul(state, 1103515245) + 12345) >>> 0
  return (state >>> 8) % bound
}
const pick = <T>(from: readonly T[]): T => from[random(from.length)]
const several = (most: number, one: () => string) => Array.from({ length: 1 + random(most) }, one).join('')

const letters = [...'aabbcC e-']
const text = () => several(12, () => pick(letters))

const atoms = [...letters, 'abc', 'b.c', '[ab]', '[^a]', '[a-c]', '\\w', '\\s', '\\.', '\\m', '^', '$', '(?=a)']
function expression(depth: number): string {
  const atom = () => {
    const one = depth > 0 && random(4) === 0 ? `(${expression(depth - 1)})` : pick(atoms)
    return /^(\^|\$|\\m|\(\?=.*)$/.test(one)
      ? one
      : one + pick(['', '', '', '?', '*', '+', '{1}', '{2}', '{0,1}', '+?'])
  }
  return [several(5, atom), ...Array.from({ length: random(3) === 0 ? 1 : 0 }, () => several(5, atom))].join('|')
}

/** Whether the text is among what an index finds. */
function isFound(wanted: ReturnType<typeof wantedByLike>, value: string): boolean {
  const has = new Set(trigramsOf(value))
  return wanted === undefined || wanted.some((trigrams) => trigrams.every((t) => has.has(t)))
}

test('what a regular expression matches has the trigrams of one of its alternatives', () => {
  let matched = 0
  let searched = 0
  for (let i = 0; i < 1500; i++) {
    const pattern = expression(2)
    const wanted = wantedByRegexp(pattern)
    const regexp = compileRegexp(pattern, '')
    for (let k = 0; k < 5; k++) {
      const value = text()
      if (!regexp.test(value)) continue
      matched++
      if (wanted !== undefined) searched++
      assert.ok(isFound(wanted, value), `'${value}' ~ '${pattern}'`)
    }
  }
  assert.ok(matched > 500 && searched > 10, `${matched} matched, ${searched} by trigrams`)
})

test('what a LIKE pattern matches has its trigrams', () => {
  const like = likeMakers.textlike({ argTypes: [25, 25], resultType: 16, typmod: -1 }, {} as never)
  let searched = 0
  for (let i = 0; i < 10_000; i++) {
    const value = text()
    const pattern = [...value].map((c) => pick([c, c, c, '_', `%${c}`, `${c}%`, `\\${c}`])).join('')
    const wanted = wantedByLike(pattern)
    assert.equal(like(value, pattern), true)
    if (wanted !== undefined) searched++
    assert.ok(isFound(wanted, value), `'${value}' LIKE '${pattern}'`)
  }
  assert.ok(searched > 500)
})

test('texts that a pattern stands for', () => {
  const count = (pattern: string) => wantedByRegexp(pattern)?.map((trigrams) => trigrams.length)
  assert.deepEqual(count('foo'), [1])
  assert.deepEqual(count('^foo$'), [4])
  assert.deepEqual(count('(foo|bars)x'), [2, 3])
  assert.deepEqual(count('foo[xy]'), [2, 2])
  assert.deepEqual(count('fo+bar'), [1])
  for (const pattern of ['fo', 'foo|b', 'fo?o', '[a-z]+', '(?i)food', 'food\\x41'])
    assert.equal(count(pattern), undefined)
})
