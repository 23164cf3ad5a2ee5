/**
 * The functions of the extension fuzzystrmatch: how far texts are from each other, and how alike they sound.
 *
 * Not here: Metaphone (metaphone.ts, double-metaphone.ts).
 */
import { DbError } from '../../../base/index.ts'
import { codePointLength, utf8Length } from '../../types/string/code-points.ts'
import type { FunctionCode } from '../function.ts'
import { doubleMetaphone } from './double-metaphone.ts'
import { metaphone } from './metaphone.ts'

/** Of arguments, in characters or bytes; the effort grows with its square. */
const longest = 255

/** The code points of the second text, and the cost of making each of its prefixes from the first text so far. */
const target = new Int32Array(longest)
const row = new Int32Array(longest + 1)

/**
 * What it costs at least to make one text of the other by inserting, deleting and replacing letters.
 *
 * @param most of what is more, `most` + 1 is told, unless a text is empty; negative: everything is told
 */
function levenshtein(a: string, b: string, insertion = 1, deletion = 1, replacement = 1, most = -1): number {
  const fromLength = codePointLength(a)
  const toLength = codePointLength(b)
  if (fromLength === 0) return toLength * insertion
  if (toLength === 0) return fromLength * deletion
  if (fromLength > longest || toLength > longest)
    throw new DbError('invalid_parameter_value', `levenshtein argument exceeds maximum length of ${longest} characters`)
  const least = fromLength > toLength ? (fromLength - toLength) * deletion : (toLength - fromLength) * insertion
  if (most >= 0 && least > most && Math.min(insertion, deletion, replacement) >= 0) return most + 1
  for (let i = 0, at = 0; i < toLength; at += target[i++] > 0xffff ? 2 : 1) target[i] = b.codePointAt(at)!
  for (let i = 0; i <= toLength; i++) row[i] = i * insertion
  for (let at = 0; at < a.length; at++) {
    const letter = a.codePointAt(at)!
    if (letter > 0xffff) at++
    let diagonal = row[0]
    row[0] += deletion
    for (let i = 0; i < toLength; i++) {
      const above = row[i + 1]
      row[i + 1] = Math.min(above + deletion, row[i] + insertion, diagonal + (letter === target[i] ? 0 : replacement))
      diagonal = above
    }
  }
  const cost = row[toLength]
  return most >= 0 && cost > most ? most + 1 : cost
}

const soundexCodes = '01230120022455012623010202'
const soundexLength = 4
const isLetter = (unit: number): boolean => (unit | 0x20) >= 0x61 && (unit | 0x20) <= 0x7a
const codeOf = (unit: number): string | undefined => (isLetter(unit) ? soundexCodes[(unit | 0x20) - 0x61] : undefined)

/** A letter and three digits for the consonants behind it; '' for a text without letters. */
function soundex(text: string): string {
  let at = 0
  while (at < text.length && !isLetter(text.charCodeAt(at))) at++
  if (at === text.length) return ''
  let out = String.fromCharCode(text.charCodeAt(at) & ~0x20)
  for (at++; at < text.length && out.length < soundexLength; at++) {
    const code = codeOf(text.charCodeAt(at))
    if (code !== undefined && code !== '0' && code !== codeOf(text.charCodeAt(at - 1))) out += code
  }
  return out.padEnd(soundexLength, '0')
}

function difference(a: string, b: string): number {
  const [x, y] = [soundex(a), soundex(b)]
  let same = 0
  for (let i = 0; i < soundexLength; i++) if (x[i] === y[i]) same++
  return same
}

function checkedMetaphone(text: string, most: number): string {
  const wrong = (message: string) => new DbError('invalid_parameter_value', message)
  if (text === '') return ''
  if (utf8Length(text) > longest) throw wrong(`argument exceeds the maximum length of ${longest} bytes`)
  if (most > longest) throw wrong(`output exceeds the maximum length of ${longest} bytes`)
  if (most <= 0) throw new DbError('zero_length_character_string', 'output cannot be empty string')
  return metaphone(text, most)
}

export const fuzzyCode: Record<string, FunctionCode> = {
  levenshtein: (a: string, b: string) => levenshtein(a, b),
  levenshtein_with_costs: (a: string, b: string, i: number, d: number, r: number) => levenshtein(a, b, i, d, r),
  levenshtein_less_equal: (a: string, b: string, most: number) => levenshtein(a, b, 1, 1, 1, most),
  levenshtein_less_equal_with_costs: (a: string, b: string, i: number, d: number, r: number, most: number) =>
    levenshtein(a, b, i, d, r, most),
  soundex,
  difference,
  metaphone: checkedMetaphone,
  dmetaphone: (text: string) => doubleMetaphone(text)[0],
  dmetaphone_alt: (text: string) => doubleMetaphone(text)[1],
}
