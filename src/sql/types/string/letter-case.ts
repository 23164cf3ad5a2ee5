/** Case mapping. The default is Unicode's simple mapping, one letter at a time, as in a C library with a UTF-8 locale. */
import type { Alphabet } from '../../regexp/regexp-letters.ts'
import { codePointLength, isAscii } from './code-points.ts'

/** The case mapping of a collation. */
export interface CaseRules {
  lower(text: string): string
  upper(text: string): string
  /** The letters of regular expressions, which map one at a time under every collation. */
  readonly alphabet: Alphabet
  /** Set if ICU maps whole words: the language, or `und`. */
  readonly language?: string
}

/** A letter whose full mapping has several letters stays, unless it has a simple mapping too. */
function mapLetters(text: string, map: (letter: string) => string): string {
  let out = ''
  for (const letter of text) {
    const mapped = map(letter)
    out += mapped.length > letter.length && codePointLength(mapped) > 1 ? letter : mapped
  }
  return out
}

/** The Greek letters with an iota below have capitals 8 or 9 code points later. */
function capital(letter: string): string {
  if (!/[ᾀ-ᾇᾐ-ᾗᾠ-ᾧᾳῃῳ]/.test(letter)) return letter.toUpperCase()
  return String.fromCharCode(letter.charCodeAt(0) + (letter < 'ᾳ' ? 8 : 9))
}

/** No letter becomes shorter, so if the whole is as long as before, none has become two. */
export function upperCase(text: string): string {
  const whole = text.toUpperCase()
  return whole.length === text.length ? whole : mapLetters(text, capital)
}

/** The full mapping gives İ a second dot, and a sigma at the end of a word another form. */
export function lowerCase(text: string): string {
  const whole = text.toLowerCase()
  if (whole.length === text.length && !text.includes('Σ')) return whole
  return text.replaceAll('İ', 'i').replaceAll('Σ', 'σ').toLowerCase()
}

export const caseRules: Readonly<Record<Alphabet, CaseRules>> = {
  unicode: { lower: lowerCase, upper: upperCase, alphabet: 'unicode' },
  ascii: {
    lower: (text) => (isAscii(text) ? text.toLowerCase() : text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase())),
    upper: (text) => (isAscii(text) ? text.toUpperCase() : text.replace(/[a-z]+/g, (letters) => letters.toUpperCase())),
    alphabet: 'ascii',
  },
  turkic: {
    lower: (text) => lowerCase(text.replaceAll('I', 'ı')),
    upper: (text) => upperCase(text.replaceAll('i', 'İ')),
    alphabet: 'turkic',
  },
}

const rootRules: CaseRules = {
  lower: (text) => text.toLowerCase(),
  upper: (text) => text.toUpperCase(),
  alphabet: 'unicode',
  language: 'und',
}

/** The languages for which ICU tailors case mapping. */
const tailoredRules = new Map(
  ['az', 'el', 'lt', 'nl', 'tr'].map((language): [string, CaseRules] => [
    language,
    {
      ...rootRules,
      lower: (text) => text.toLocaleLowerCase(language),
      upper: (text) => text.toLocaleUpperCase(language),
      language,
    },
  ]),
)

/** @param locale a BCP 47 tag */
export function localeCaseRules(locale: string, provider: 'c' | 'i'): CaseRules {
  const language = locale.split('-')[0].toLowerCase()
  if (provider === 'i') return tailoredRules.get(language) ?? rootRules
  return language === 'tr' || language === 'az' ? caseRules.turkic : caseRules.unicode
}
