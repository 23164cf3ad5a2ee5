/**
 * Equality under a nondeterministic collation. JavaScript has ICU's comparison but not its sort keys, so a text is folded
 * to a canonical spelling, letter by letter. Two texts are equal if they fold alike: hash keys and index keys are those
 * of the folded text (docs/formats/rows.md).
 *
 * ICU confirms each folding, so texts that it distinguishes never become equal.
 */

import { knobs } from '../../../base/index.ts'
import { SqlArray } from '../../types/container/array.ts'
import { citextOid } from '../../types/oids.ts'
import type { Type, TypeLookup, Value } from '../../types/type.ts'
import { icuCompare } from '../collations.ts'
import { withOrder } from './collated-type.ts'
import { pivotsFor, spelling } from './collation-keys.ts'

type Fold = (value: Value) => Value

const letters = /\P{M}\p{M}*|\p{M}+/gu
const printableAscii = /^[ -~]*$/
/** Ideographs and Hangul syllables equal no lower code point. */
const hasVariants = /[^\p{Unified_Ideograph}\uac00-\ud7a3\p{Cn}\p{Co}\p{Cs}]/u
const lastVariant = 0x1ffff

class Folder {
  readonly #compare: (a: string, b: string) => number
  readonly #pivots: string
  readonly #isNumeric: boolean
  readonly #folded = new Map<string, string>()
  /** By the last code point: the code points in the collation's order, equal ones in their own. */
  readonly #tables = new Map<number, string[]>()
  readonly #foldAscii: ((text: string) => string) | undefined

  constructor(locale: string) {
    this.#compare = icuCompare(locale)
    this.#pivots = pivotsFor(locale)
    this.#isNumeric = this.#isEqual('01', '1')
    const ascii = Array.from({ length: 95 }, (_, i) => String.fromCharCode(32 + i))
    this.#foldAscii = [(text: string) => text.toLowerCase(), (text: string) => text].find((fold) =>
      ascii.every((letter) => fold(letter) === this.#letter(letter)),
    )
  }

  fold(text: string): string {
    let folded =
      this.#foldAscii !== undefined && printableAscii.test(text)
        ? this.#foldAscii(text)
        : text.normalize().replace(letters, this.#letter)
    if (this.#isNumeric) folded = folded.replace(/(?<!\d)0+(?=\d)/g, '')
    return folded === text || this.#isEqual(folded, text) ? folded : text
  }

  #isEqual(a: string, b: string): boolean {
    return this.#compare(a, b) === 0
  }

  /** Folds a base character with its combining marks. */
  readonly #letter = (letter: string): string => {
    let folded = this.#folded.get(letter)
    if (folded !== undefined) return folded
    folded = this.#spelled(letter) ?? this.#decomposed(letter)
    if (folded === undefined) {
      const lowest = this.#lowestEqual(letter)
      folded = this.#decomposed(lowest) ?? lowest
    }
    if (this.#folded.size < knobs.maxFoldedLetters && letter.length <= 8) this.#folded.set(letter, folded)
    return folded
  }

  /** Returns the pivot letters that equal it: none for an ignorable character, 'ss' for 'ß'. */
  #spelled(letter: string): string | undefined {
    if (this.#isEqual(letter, '')) return ''
    const spelled = spelling(letter, this.#compare, this.#pivots)
    return this.#isEqual(spelled, letter) ? spelled : undefined
  }

  #decomposed(letter: string): string | undefined {
    return [letter.normalize('NFKD'), letter.normalize('NFD')]
      .filter((parts) => parts !== letter || [...parts].length > 1)
      .map((parts) => Array.from(parts, (part) => this.#spelled(part) ?? this.#lowestEqual(part)).join(''))
      .find((folded) => this.#isEqual(folded, letter))
  }

  #lowestEqual(letter: string): string {
    if (!hasVariants.test(letter)) return letter
    const table = this.#table(printableAscii.test(letter) ? 0x7f : lastVariant)
    let [low, high] = [0, table.length - 1]
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#compare(table[middle], letter) < 0) low = middle + 1
      else high = middle
    }
    return this.#isEqual(table[low], letter) ? table[low] : letter
  }

  #table(last: number): string[] {
    let table = this.#tables.get(last)
    if (table === undefined) {
      table = Array.from({ length: last }, (_, i) => String.fromCodePoint(i + 1))
      table = table.filter((character) => hasVariants.test(character)).sort(this.#compare)
      this.#tables.set(last, table)
    }
    return table
  }
}

const folders = new Map<string, Folder>()

function foldOf(types: TypeLookup, type: Type, locale: string): Fold | undefined {
  if (type.kind === 'd') return foldOf(types, types.type(type.base), locale)
  if (type.category === 'A' && type.element !== 0) {
    const fold = foldOf(types, types.type(type.element), locale)
    if (fold === undefined) return undefined
    const foldItem: Fold = (item) => (item === null ? null : fold(item))
    return ({ elementOid, dimensions, lowerBounds, items }: SqlArray) =>
      new SqlArray(elementOid, dimensions, lowerBounds, items.map(foldItem))
  }
  // As in PostgreSQL, the equality of citext ignores collations.
  if (type.category !== 'S' || type.oid === citextOid) return undefined
  const folder = folders.get(locale) ?? new Folder(locale)
  if (folders.size < knobs.maxFoldedLocales) folders.set(locale, folder)
  return (text) => folder.fold(text)
}

/** Returns the type with the equality of a nondeterministic collation. It orders folded values by code point, as its keys do. */
export function withFolding(types: TypeLookup, type: Type, locale: string): Type {
  const fold = foldOf(types, type, locale)
  if (fold === undefined) return type
  const overrides: Pick<Type, 'fold' | 'key' | 'encodeKey'> = {
    fold,
    key: (value) => type.key(fold(value)),
    encodeKey: (value, out) => type.encodeKey(fold(value), out),
  }
  return Object.assign(
    withOrder(type, (a, b) => type.compare(fold(a), fold(b))),
    overrides,
  )
}
