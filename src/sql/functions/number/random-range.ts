/** random(min, max): a uniform draw between two inclusive bounds. */
import { DbError } from '../../../base/index.ts'
import { canonical } from '../../types/base-type.ts'
import { bigAt, isFiniteNumeric, isNumericNaN, type Numeric, numericOf } from '../../types/number/numeric.ts'
import type { TypeContext } from '../../types/type.ts'
import type { FunctionCode } from '../function.ts'

/** Rejection sampling from `context.random`, so that setseed() repeats it. */
function between(low: bigint, high: bigint, context: TypeContext): bigint {
  if (low > high) throw new DbError('invalid_parameter_value', 'lower bound must be less than or equal to upper bound')
  const bits = (high - low).toString(2).length
  for (;;) {
    let digits = '0x'
    for (let n = 0; n < bits; n += 24)
      digits += Math.floor(context.random() * 2 ** 24)
        .toString(16)
        .padStart(6, '0')
    const value = low + BigInt.asUintN(bits, BigInt(digits))
    if (value <= high) return value
  }
}

function integer(low: number | bigint, high: number | bigint, context: TypeContext): number | bigint {
  return canonical(between(BigInt(low), BigInt(high), context))
}

function numeric(lower: Numeric, upper: Numeric, context: TypeContext): Numeric {
  for (const [name, bound] of Object.entries({ lower, upper }))
    if (!isFiniteNumeric(bound))
      throw new DbError(
        'invalid_parameter_value',
        `${name} bound cannot be ${isNumericNaN(bound) ? 'NaN' : 'infinity'}`,
      )
  const scale = Math.max(lower.scale, upper.scale)
  return numericOf(between(bigAt(lower, scale), bigAt(upper, scale), context), scale)
}

export const randomRangeCode: Record<string, FunctionCode> = {
  int4random: integer,
  int8random: integer,
  numeric_random: numeric,
}
