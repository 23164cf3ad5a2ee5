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
import { numberTemplate } from './number-template.ts'

/** Reads a number by a template: digits where it has places, everything else skipped as its marks say. */
function toNumber(text: string, template: string): Numeric | null {
  if (template === '') return null
  const t = numberTemplate(template)
  if (t.roman) throw new DbError('feature_not_supported', '"RN" not supported for input')
  if (t.scientific) throw new DbError('feature_not_supported', '"EEEE" not supported for input')
  let at = 0
  let digits = ''
  let point = false
  let negative = false
  const signed = t.locked !== '' || t.minus
  let decimals = 0
  const takeSign = () => {
    if (text[at] === '-' || text[at] === '<') negative = true
    if (/[-+<>]/.test(text[at] ?? '')) at++
  }
  for (const { mark } of t.places) {
    if (at >= text.length) break
    if (mark === '9' || mark === '0' || mark === '.') {
      if (text[at] === ' ') at++
      if (digits === '') takeSign()
      // A place takes one character, whatever it is.
      const c = text[at++] ?? ''
      if (/[0-9]/.test(c) && !(point && decimals === t.post)) {
        digits += c
        if (point) decimals++
      } else if (c === '.' && t.decimal) point = true
      else if (c === '-' && signed) negative = true
    } else if (mark === ',') {
      if (text[at] === ',') at++
    } else if (mark === 'MI' || mark === 'PL' || mark === 'SG') {
      takeSign()
    } else if (mark === 'L') {
      while (at < text.length && !/[0-9.,+-]/.test(text[at])) at++
    } else if (mark === 'TH' || mark === 'th') {
      at += 2
    } else {
      at++
    }
  }
  if (text[at] === '-' && signed) negative = true
  if (digits === '') {
    throw new DbError('invalid_text_representation', `invalid input syntax for type numeric: "${negative ? '-' : ' '}"`)
  }
  const magnitude = parseNumeric(digits)!
  const read = numericOf(magnitude.coefficient, decimals)
  // Raises for more digits before the point than the template has.
  builtinType(numericOid).coerce(read, (((t.pre + t.shift + decimals) << 16) | decimals) + 4, false)
  const out = t.multiply ? multiply(read, power(fromInteger(10), fromInteger(-t.shift))) : read
  return negative ? negate(out) : out
}

export const toNumberCode: Record<string, FunctionCode> = {
  numeric_to_number: toNumber,
}
