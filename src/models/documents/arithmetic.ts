/** Arithmetic over a document's numbers. The result has the widest type of its operands: long, then double, then decimal. */
import { DbError } from '../../base/index.ts'
import type { Jsonb } from '../../sql/types/json/jsonb.ts'
import {
  big,
  checked,
  compareNumeric,
  digitsOf,
  divideAt,
  formatNumeric,
  type Numeric,
  numericZero,
  parseNumeric,
  round,
  trimScale,
} from '../../sql/types/number/numeric.ts'
import { numberOf, tagged, tagOf } from './typed-values.ts'

/** The precision of Decimal128. */
const decimalDigits = 34

export const doubleOf = (value: Numeric): number => Number(formatNumeric(value))

export function numericOfDouble(double: number): Numeric {
  if (Number.isFinite(double)) return parseNumeric(String(double))!
  throw new DbError('numeric_value_out_of_range', `the result ${double} cannot be stored in a document`)
}

function nearestDouble(value: Numeric): Numeric | undefined {
  const double = doubleOf(value)
  return Number.isFinite(double) ? numericOfDouble(double) : undefined
}

const isDouble = (value: Numeric): boolean => compareNumeric(nearestDouble(value) ?? numericZero, value) === 0
const isFraction = (value: Numeric): boolean => trimScale(value).scale > 0
export const hasDecimal = (operands: readonly Jsonb[]): boolean =>
  operands.some((one) => tagOf(one) === '$numberDecimal')

/** Gives the exact result of an operation the type that its operands call for. */
export function typedResult(exact: Numeric, operands: readonly Jsonb[]): Jsonb {
  const result = checked(exact)
  if (hasDecimal(operands)) {
    const excess = digitsOf(result).length - decimalDigits
    return tagged('$numberDecimal', excess > 0 ? round(result, result.scale - excess) : result)
  }
  const numbers = operands.map((operand) => numberOf(operand)!)
  if (operands.some((operand) => tagOf(operand) === '$numberLong')) {
    if (numbers.some(isFraction)) return numericOfDouble(doubleOf(result))
    const integer = trimScale(result)
    if (BigInt.asIntN(64, big(integer)) === big(integer)) return tagged('$numberLong', integer)
    throw new DbError('numeric_value_out_of_range', 'the result does not fit a 64-bit integer', {
      hint: 'Store the value as a Decimal128.',
    })
  }
  // Clients read a fraction as a double, and must be able to find it by that value.
  return (isFraction(result) && numbers.every(isDouble) && nearestDouble(result)) || result
}

/** The divisor is not zero. Only decimals divide exactly. */
export function quotient(dividend: Jsonb, divisor: Jsonb): Jsonb {
  const [a, b] = [numberOf(dividend)!, numberOf(divisor)!]
  if (!hasDecimal([dividend, divisor])) return numericOfDouble(doubleOf(a) / doubleOf(b))
  const result = trimScale(divideAt(a, b, a.scale + 2 * decimalDigits + digitsOf(b).length))
  return typedResult(round(result, Math.max(result.scale, a.scale - b.scale)), [dividend, divisor])
}
