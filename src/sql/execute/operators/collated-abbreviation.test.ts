import assert from 'node:assert/strict'
import { test } from 'node:test'
import { END } from '../../../base/index.ts'
import { SimRandom } from '../../../testing/index.ts'
import { withOrder } from '../../catalog/collation/collated-type.ts'
import { icuCompare } from '../../catalog/collations.ts'
import { textOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import { Arena } from '../vector/arena.ts'
import { ColumnStore } from '../vector/column-store.ts'
import { valueVector } from '../vector/vector.ts'
import { KeySort } from './incremental-sort.ts'
import { keyColumn } from './sort-keys.ts'
import { cellOrder } from './sort-order.ts'

const seed = process.env.SEED ?? '1'
const random = new SimRandom(seed)

/** Checks a sort of random words against a stable comparison sort, and returns its comparisons for each row. */
function sortWords(locale: string, letters: string, prefix: string, maxLength: number, descending = false): number {
  const alphabet = [...letters]
  const word = (): string => Array.from({ length: random.below(maxLength) }, () => random.pick(alphabet)).join('')
  const texts = Array.from({ length: 5000 }, () => (random.chance(0.01) ? null : prefix + word()))
  const compare = icuCompare(locale)
  let comparisons = 0
  const type = withOrder(builtinType(textOid), (a, b) => {
    comparisons++
    return compare(a, b)
  })
  const key = { register: 0, type, descending, nullsFirst: random.chance(0.5), text: '' }
  const order = cellOrder(key)
  const ofRows = (a: number, b: number): number => order(texts[a], texts[b])
  const expected = [...texts.keys()].sort(ofRows)
  comparisons = 0
  const column = new ColumnStore()
  column.append(valueVector(texts), new Arena())
  const sort = new KeySort(texts.length, [keyColumn(column, key)])
  while (sort.step({ spent: true }) !== END);
  assert.deepEqual(Array.from(sort.order), expected, locale)
  return comparisons / texts.length
}

// ICU's shifted order is not transitive with a zero-width space between a hyphen and an accent, so the words have none.
test(`estimated keys never change a collation's order (SEED=${seed})`, () => {
  for (const locale of ['en', 'cs', 'da', 'th', 'de-u-co-phonebk', 'en-u-kn-true', 'en-u-ka-shifted', 'en-u-ks-level1'])
    for (const descending of [false, true])
      sortWords(locale, 'aAäæechsßz019 -\u0301เก漢😀', random.pick(['', 'c', '1']), 6, descending)
})

test(`few distinct values are compared only with each other (SEED=${seed})`, () => {
  const comparisons = sortWords('en-u-ks-level1', 'aAáb', '', 4)
  assert.ok(comparisons < 0.2, `${comparisons}`)
})

test(`a collated sort compares each row less than twice (SEED=${seed})`, () => {
  for (const [locale, letters, prefix] of [
    ['en', 'abcdeéfgABCDEFG 12', ''],
    ['sv', 'abcozåäöÅ', 'https://example.com/'],
    ['ru-u-ka-shifted', 'абвгдеёАБВ -', ''],
  ]) {
    const comparisons = sortWords(locale, letters, prefix, 40)
    assert.ok(comparisons < 2, `${locale}: ${comparisons}`)
  }
})
