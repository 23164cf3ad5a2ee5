/**
 * Number templates of to_char and to_number, such as '999D99MI' (PostgreSQL manual, 9.8).
 *
 * A template is tokenized, checked against a table of patterns that exclude each other, and summarized by counting.
 */

import { charge, DbError } from '../../../base/index.ts'
import { cachedParser } from '../../regexp/parse-cache.ts'

const marks = ['9', '0', '.', ',', 'L', 'MI', 'PL', 'SG', 'TH', 'th', 'RN', 'rn', 'literal'] as const
/** A pattern that takes up room in the text. */
export type Mark = (typeof marks)[number]
/** The other patterns modify the whole template. B, C and SP have no effect. */
type Pattern = Mark | 'S' | 'PR' | 'FM' | 'V' | 'EEEE' | 'B' | 'C' | 'SP'

export interface Place {
  readonly mark: Mark
  readonly text: string
}

export interface NumberTemplate {
  readonly places: readonly Place[]
  /** The number of digits before and after the point. Nines after V count as `shift` instead. */
  readonly pre: number
  readonly post: number
  readonly shift: number
  /** The index of the first digit that shows a leading zero, or Infinity. */
  readonly zerosFrom: number
  /** The number of digits up to and including the last 0. */
  readonly zerosTo: number
  /** The side of the number on which S puts the sign. */
  readonly anchoredSign: 'before' | 'after' | undefined
  /** Whether there is a point, FM, PL or SG, MI or SG, PR, RN, V, EEEE. */
  readonly decimal: boolean
  readonly fill: boolean
  readonly plus: boolean
  readonly minus: boolean
  readonly bracket: boolean
  readonly roman: boolean
  readonly multiply: boolean
  readonly scientific: boolean
}

interface Token {
  readonly pattern: Pattern
  readonly text: string
  readonly quoted: boolean
}

/** Quoted text, a pattern in upper or lower case, or any other character. */
const tokenSyntax =
  /"((?:\\.|[^"])*)"?|(EEEE|FM|MI|PL|PR|RN|SG|SP|TH|eeee|fm|mi|pl|pr|rn|sg|sp|th|[90.,BCDGLSVbcdglsv])|\\(?=")(.)|(.)/gsu
/** Patterns that do not stand for their upper case. The locale's point and separator are those of "C". */
const spellings: Readonly<Record<string, Pattern>> = { D: '.', d: '.', G: ',', g: ',', th: 'th', rn: 'rn' }

function tokenize(template: string): Token[] {
  return [...template.matchAll(tokenSyntax)].flatMap(([text, quoted, pattern, quote]): Token[] => {
    if (pattern !== undefined)
      return [{ pattern: spellings[pattern] ?? (pattern.toUpperCase() as Pattern), text, quoted: false }]
    const characters = quoted?.replaceAll(/\\(.)/gsu, '$1') ?? quote ?? text
    return Array.from(characters, (character) => ({
      pattern: 'literal',
      text: character,
      quoted: quoted !== undefined,
    }))
  })
}

/** A pattern, the patterns that must not precede it, and the error. */
const exclusions: readonly (readonly [Pattern, readonly Pattern[], message: string, detail?: string])[] = [
  ['9', ['PR'], '"9" must be ahead of "PR"'],
  ['0', ['PR'], '"0" must be ahead of "PR"'],
  ['.', ['.'], 'multiple decimal points'],
  ['.', ['V'], 'cannot use "V" and decimal point together'],
  ['V', ['.'], 'cannot use "V" and decimal point together'],
  ['S', ['S'], 'cannot use "S" twice'],
  ['S', ['PL', 'MI', 'SG', 'PR'], 'cannot use "S" and "PL"/"MI"/"SG"/"PR" together'],
  ['PR', ['S', 'PL', 'MI', 'SG'], 'cannot use "PR" and "S"/"PL"/"MI"/"SG" together'],
  ['MI', ['S'], 'cannot use "S" and "MI" together'],
  ['PL', ['S'], 'cannot use "S" and "PL" together'],
  ['SG', ['S'], 'cannot use "S" and "SG" together'],
  ['EEEE', ['EEEE'], 'cannot use "EEEE" twice'],
  [
    'EEEE',
    ['FM', 'S', 'PR', 'MI', 'PL', 'SG', 'RN', 'rn', 'V'],
    '"EEEE" is incompatible with other formats',
    '"EEEE" may only be used together with digit and decimal point patterns.',
  ],
]

/** Raises syntax_error for the first token that an earlier one excludes. */
function validate(tokens: readonly Token[]): void {
  const earlier = new Set<Pattern>()
  for (const { pattern, quoted } of tokens) {
    if (earlier.has('EEEE') && pattern !== 'EEEE' && !quoted)
      throw new DbError('syntax_error', '"EEEE" must be the last pattern used')
    const broken = exclusions.find(([own, others]) => own === pattern && others.some((other) => earlier.has(other)))
    if (broken !== undefined) throw new DbError('syntax_error', broken[2], { detail: broken[3] })
    earlier.add(pattern)
  }
}

function summarize(tokens: readonly Token[]): NumberTemplate {
  const patterns = tokens.map(({ pattern }) => pattern)
  const has = (...wanted: Pattern[]): boolean => wanted.some((pattern) => patterns.includes(pattern))
  const indexOf = (pattern: Pattern): number => (has(pattern) ? patterns.indexOf(pattern) : patterns.length)
  const [point, scale, sign, firstZero] = [indexOf('.'), indexOf('V'), indexOf('S'), indexOf('0')]
  const digitsBefore = (end: number): number =>
    patterns.filter((pattern, i) => i < end && (pattern === '0' || (pattern === '9' && i < scale))).length
  const pre = digitsBefore(point)
  const shift = patterns.slice(scale).filter((pattern) => pattern === '9').length
  return {
    places: tokens.flatMap(({ pattern, text }) => {
      const mark = marks.find((candidate) => candidate === pattern)
      return mark === undefined ? [] : [{ mark, text }]
    }),
    pre,
    post: digitsBefore(patterns.length) - pre,
    shift,
    zerosFrom: firstZero < point ? digitsBefore(firstZero) : Number.POSITIVE_INFINITY,
    zerosTo: digitsBefore(patterns.lastIndexOf('0') + 1),
    anchoredSign: !has('S') ? undefined : digitsBefore(sign) < pre + shift ? 'before' : 'after',
    decimal: has('.'),
    fill: has('FM'),
    plus: has('PL', 'SG'),
    minus: has('MI', 'SG'),
    bracket: has('PR'),
    roman: has('RN', 'rn'),
    multiply: has('V'),
    scientific: has('EEEE'),
  }
}

export const numberTemplate = cachedParser(
  (text): NumberTemplate => {
    charge(25 * text.length)
    const tokens = tokenize(text)
    validate(tokens)
    return summarize(tokens)
  },
  ({ places }) => 4 * places.length,
)
