/**
 * to_number: a text read by a template of to_char.
 *
 * Not here: the templates (number-template.ts).
 */
import { DbError } from '../../../base/index.ts'
import { fromInteger, multiply, type Numeric, negate, numericOf, parseNumeric } from '../../types/number/numeric.ts'
import { power } from '../../types/number/numeric-math.ts'
import { numericOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { FunctionCode } from '../function.ts'
import { type Mark, type NumberTemplate, numberTemplate } from './number-template.ts'

/** The number that a template picks out of a text. */
interface Reading {
  whole: string
  /** The digits after the point. Undefined until the point is read. */
  fraction: string | undefined
  sign: string
}

/** One way to spell the input for a mark. The groups `sign` and `figure` (a digit or the point) join the number. */
interface Spelling {
  readonly pattern: RegExp
  readonly when?: (t: NumberTemplate, number: Reading, figure: string) => boolean
}

const isDigit = (c: string): boolean => c >= '0' && c <= '9'
const hasDigits = (n: Reading): boolean => n.whole !== '' || Boolean(n.fraction)
const isBlank = (n: Reading): boolean => n.sign === '' && !hasDigits(n)

/** Whether the template has a position left for a character. Other characters are skipped. */
function fits(t: NumberTemplate, { fraction }: Reading, figure: string): boolean {
  return figure === '.' ? t.decimal && fraction === undefined : isDigit(figure) && fraction?.length !== t.post
}

const pointSpellings: readonly Spelling[] = [
  // "5-" with S, wherever the S stands in the template.
  {
    pattern: / ?(?<figure>[\d.])(?<sign>[+-])/y,
    when: (t, n, figure) =>
      t.anchoredSign !== undefined && n.sign === '' && fits(t, n, figure) && (figure !== '.' || hasDigits(n)),
  },
  // The sign of MI, PL or SG, when the number is shorter than the template.
  { pattern: / ?(?<sign>[+-])/y, when: (t, n) => (t.plus || t.minus) && n.sign === '' && hasDigits(n) },
  { pattern: / ?(?<figure>.?)/sy },
]

const digitSpellings: readonly Spelling[] = [
  // "-5", and "<5" with PR.
  { pattern: / ?(?<sign>[+-])(?<figure>.?)/sy, when: (_, n) => isBlank(n) },
  { pattern: / ?(?<sign><)(?<figure>.?)/sy, when: (t, n) => t.bracket && isBlank(n) },
  ...pointSpellings,
]

const ordinalSpellings: readonly Spelling[] = [{ pattern: /[^\d.,+-]{0,2}/uy, when: (t) => !t.decimal }]

/** The spellings of each mark, in order of preference. Marks that are not listed are read as digits. */
const spellings: Partial<Record<Mark, readonly Spelling[]>> = {
  '.': pointSpellings,
  ',': [{ pattern: /,/y, when: (t) => !t.fill }],
  L: [{ pattern: /[^\d.,+-]/uy }],
  TH: ordinalSpellings,
  th: ordinalSpellings,
  MI: [{ pattern: /(?<sign>-)|[^\d.,+]/uy }],
  PL: [{ pattern: /(?<sign>\+)|[^\d.,-]/uy }],
  SG: [{ pattern: /(?<sign>[+-])|[^\d.,]/uy }],
  literal: [{ pattern: /./suy }],
}

function append(number: Reading, figure: string): void {
  if (figure === '.') number.fraction = ''
  else if (number.fraction === undefined) number.whole += figure
  else number.fraction += figure
}

function read(t: NumberTemplate, text: string): Reading {
  const number: Reading = { whole: '', fraction: undefined, sign: '' }
  let at = 0
  for (const { mark } of t.places) {
    // A digit that no sign follows has only one spelling.
    if ((mark === '9' || mark === '0') && isDigit(text[at]) && text[at + 1] !== '+' && text[at + 1] !== '-') {
      if (fits(t, number, text[at])) append(number, text[at])
      at++
      continue
    }
    if (at >= text.length) break
    for (const { pattern, when } of spellings[mark] ?? digitSpellings) {
      pattern.lastIndex = at
      const match = pattern.exec(text)
      const { sign, figure = '' } = match?.groups ?? {}
      if (match === null || when?.(t, number, figure) === false) continue
      if (sign !== undefined) number.sign = sign === '+' ? '+' : '-'
      if (fits(t, number, figure)) append(number, figure)
      at += match[0].length
      break
    }
  }
  return number
}

function toNumber(text: string, template: string): Numeric | null {
  if (template === '') return null
  const t = numberTemplate(template)
  if (t.roman) throw new DbError('feature_not_supported', '"RN" not supported for input')
  if (t.scientific) throw new DbError('feature_not_supported', '"EEEE" not supported for input')
  const { whole, fraction = '', sign } = read(t, text)
  const digits = whole + fraction
  if (digits === '')
    throw new DbError('invalid_text_representation', `invalid input syntax for type numeric: "${sign || ' '}"`)
  const scale = fraction.length
  const magnitude = numericOf(parseNumeric(digits)!.coefficient, scale)
  // Raises for more digits before the point than the template has.
  builtinType(numericOid).coerce(magnitude, (((t.pre + t.shift + scale) << 16) | scale) + 4, false)
  const out = t.multiply ? multiply(magnitude, power(fromInteger(10), fromInteger(-t.shift))) : magnitude
  return sign === '-' ? negate(out) : out
}

export const toNumberCode: Record<string, FunctionCode> = {
  numeric_to_number: toNumber,
}
