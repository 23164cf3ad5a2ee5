/** Arithmetic, comparisons and casts of money. */

import { DbError } from '../../../base/index.ts'
import { canonical } from '../../types/base-type.ts'
import { roundEven } from '../../types/datetime/calendar.ts'
import { requireMoney } from '../../types/number/money.ts'
import {
  bigAt,
  divisionByZero,
  isFiniteNumeric,
  isNumericNaN,
  type Numeric,
  numericOf,
  round,
} from '../../types/number/numeric.ts'
import type { TypeContext } from '../../types/type.ts'
import { family } from '../comparisons.ts'
import type { FunctionCode } from '../function.ts'

type Cents = number | bigint

function inRange(cents: bigint, type = 'money'): Cents {
  if (BigInt.asIntN(64, cents) === cents) return canonical(cents)
  throw new DbError('numeric_value_out_of_range', `${type} out of range`)
}

/** Returns a result that was computed with doubles, or undefined if it may be inexact. */
function ifExact(a: Cents, b: Cents, result: number): number | undefined {
  return typeof a === 'number' && typeof b === 'number' && Number.isSafeInteger(result) ? result + 0 : undefined
}

/** Rounds ties to even. */
function fromFloat(cents: number): Cents {
  if (!Number.isFinite(cents)) throw new DbError('numeric_value_out_of_range', 'money out of range')
  return Math.abs(cents) < 2 ** 53 ? roundEven(cents) + 0 : inRange(BigInt(cents))
}

function divisor(value: Cents): Cents {
  if (value === 0) throw divisionByZero()
  return value
}

const small =
  'zero one two three four five six seven eight nine ten eleven twelve thirteen fourteen fifteen sixteen seventeen eighteen nineteen'.split(
    ' ',
  )
const tens = 'twenty thirty forty fifty sixty seventy eighty ninety'.split(' ')
const groups = ['', ' thousand ', ' million ', ' billion ', ' trillion ', ' quadrillion ']

/** Spells a number below 1000. */
function spelled(n: number): string {
  if (n < 20) return small[n]
  if (n < 100) return tens[Math.floor(n / 10) - 2] + (n % 10 === 0 ? '' : ` ${small[n % 10]}`)
  const rest = n % 100
  return `${small[Math.floor(n / 100)]} hundred${rest === 0 ? '' : `${rest < 20 ? ' and' : ''} ${spelled(rest)}`}`
}

function inWords(value: Cents): string {
  const size = BigInt(value < 0 ? -value : value)
  const [dollars, cents] = [size / 100n, Number(size % 100n)]
  let parts = ''
  for (let i = 0, rest = dollars; rest > 0n; i++, rest /= 1000n)
    if (rest % 1000n !== 0n) parts = spelled(Number(rest % 1000n)) + groups[i] + parts
  const text = `${value < 0 ? 'minus ' : ''}${parts || 'zero'} dollar${dollars === 1n ? '' : 's'}`
  return `${text[0].toUpperCase()}${text.slice(1)} and ${spelled(cents)} cent${cents === 1 ? '' : 's'}`
}

function fromInteger(units: Cents, context: TypeContext): Cents {
  requireMoney(context)
  return ifExact(units, 100, Number(units) * 100) ?? inRange(BigInt(units) * 100n, 'bigint')
}

export const moneyCode: Record<string, FunctionCode> = {
  ...family('cash_', (a: Cents, b: Cents) => (a < b ? -1 : Number(a > b))),
  cashlarger: (a: Cents, b: Cents) => (a > b ? a : b),
  cashsmaller: (a: Cents, b: Cents) => (a < b ? a : b),
  cash_pl: (a: Cents, b: Cents) => ifExact(a, b, Number(a) + Number(b)) ?? inRange(BigInt(a) + BigInt(b)),
  cash_mi: (a: Cents, b: Cents) => ifExact(a, b, Number(a) - Number(b)) ?? inRange(BigInt(a) - BigInt(b)),
  cash_div_cash: (a: Cents, b: Cents) => Number(a) / Number(divisor(b)),
  cash_words: inWords,
  cash_numeric: (cents: Cents) => numericOf(cents, 2),
  numeric_cash(units: Numeric, context: TypeContext) {
    requireMoney(context)
    if (isFiniteNumeric(units)) return inRange(bigAt(round(units, 2), 2), 'bigint')
    throw new DbError('feature_not_supported', `cannot convert ${isNumericNaN(units) ? 'NaN' : 'infinity'} to bigint`)
  },
  int4_cash: fromInteger,
  int8_cash: fromInteger,
}

for (const type of ['int2', 'int4', 'int8', 'flt4', 'flt8']) {
  const isExact = type.startsWith('int')
  const times = (a: Cents, b: Cents): Cents =>
    isExact
      ? (ifExact(a, b, Number(a) * Number(b)) ?? inRange(BigInt(a) * BigInt(b)))
      : fromFloat(Number(a) * Number(b))
  moneyCode[`cash_mul_${type}`] = times
  moneyCode[`${type}_mul_cash`] = times
  moneyCode[`cash_div_${type}`] = (a: Cents, b: Cents) =>
    isExact
      ? (ifExact(a, b, Math.trunc(Number(a) / Number(divisor(b)))) ?? inRange(BigInt(a) / BigInt(b)))
      : fromFloat(Number(a) / Number(divisor(b)))
}
