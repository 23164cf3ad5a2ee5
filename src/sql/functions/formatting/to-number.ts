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

/** The digits and the sign that a template picks out of a text. */
interface Reading {
  digits: string
  /** How many of the digits follow the point; -1 before it. */
  decimals: number
  sign: '' | '+' | '-'
}

/** What each mark other than a digit or the point consumes. Marks skip padding, but no part of a number. */
const consumed: Partial<Record<Mark, RegExp>> = {
  ',': /,?/y,
  L: /[^\d.,+-]?/uy,
  TH: /[^\d.,+-]{0,2}/uy,
  th: /[^\d.,+-]{0,2}/uy,
  MI: /[^\d.,+]?/uy,
  PL: /[^\d.,-]?/uy,
  SG: /[^\d.,]?/uy,
  literal: /.?/suy,
}

function signOf(character: string | undefined): Reading['sign'] {
  return character === '+' || character === '-' ? character : ''
}

/** A digit or point mark consumes one character of any kind, with a space and a sign before it, or a sign after it. */
function readPlace(t: NumberTemplate, mark: Mark, text: string, from: number, out: Reading): number {
  let at = text[from] === ' ' ? from + 1 : from
  if (out.sign === '' && out.digits === '' && mark !== '.') {
    out.sign = t.bracket && text[at] === '<' ? '-' : signOf(text[at])
    if (out.sign !== '') at++
  }
  const character = text[at++] ?? ''
  const isDigit = character >= '0' && character <= '9'
  if (isDigit && out.decimals === t.post) return at
  const isPoint = character === '.' && t.decimal && out.decimals < 0
  if (isDigit) out.digits += character
  if (isPoint || (isDigit && out.decimals >= 0)) out.decimals++
  if (out.sign !== '' || out.digits === '') return at
  if (!isDigit && !isPoint) out.sign = t.plus || t.minus ? signOf(character) : ''
  // S accepts a sign directly after any digit, wherever it stands in the template.
  else if (t.anchoredSign !== undefined) out.sign = signOf(text[at])
  return (isDigit || isPoint) && out.sign !== '' ? at + 1 : at
}

function read(t: NumberTemplate, text: string): Reading {
  const out: Reading = { digits: '', decimals: -1, sign: '' }
  let at = 0
  for (const { mark } of t.places) {
    if (at >= text.length) break
    const pattern = consumed[mark]
    if (pattern === undefined) {
      at = readPlace(t, mark, text, at, out)
      continue
    }
    if (mark === ',' && t.fill) continue
    if ((mark === 'TH' || mark === 'th') && t.decimal) continue
    pattern.lastIndex = at
    const [taken] = pattern.exec(text)!
    if (mark !== 'literal') out.sign = signOf(taken) || out.sign
    at += taken.length
  }
  return out
}

function toNumber(text: string, template: string): Numeric | null {
  if (template === '') return null
  const t = numberTemplate(template)
  if (t.roman) throw new DbError('feature_not_supported', '"RN" not supported for input')
  if (t.scientific) throw new DbError('feature_not_supported', '"EEEE" not supported for input')
  const { digits, decimals, sign } = read(t, text)
  if (digits === '')
    throw new DbError('invalid_text_representation', `invalid input syntax for type numeric: "${sign || ' '}"`)
  const scale = Math.max(decimals, 0)
  const magnitude = numericOf(parseNumeric(digits)!.coefficient, scale)
  // Raises for more digits before the point than the template has.
  builtinType(numericOid).coerce(magnitude, (((t.pre + t.shift + scale) << 16) | scale) + 4, false)
  const out = t.multiply ? multiply(magnitude, power(fromInteger(10), fromInteger(-t.shift))) : magnitude
  return sign === '-' ? negate(out) : out
}

export const toNumberCode: Record<string, FunctionCode> = {
  numeric_to_number: toNumber,
}
