/**
 * The arithmetic, comparisons and casts of values that fit a double, as JavaScript source, by their names in pg_proc.
 * A loop over vectors inlines a formula, and gives up at an unusable result. The function for one row is
 * generated from the same formula, and calls a slow path in that case:
 *
 *   int4pl: (a, b) => { t = a + b; if (t > 2147483647 || t < -2147483648) return slow(a, b, t); return t }
 */

import { compareFloat } from '../../types/number/floats.ts'
import { divisionByZero } from '../../types/number/numeric.ts'
import type { Value } from '../../types/type.ts'
import type { FunctionCode } from '../function.ts'
import { overflow, underflow } from './float.ts'
import { type Int8, toInt2, toInt4, toInt8 } from './integer.ts'

export interface Formula {
  readonly form: 'number' | 'boolean'
  /** Pure. The arguments are names, or constants in parentheses. */
  readonly code: (a: string, b: string) => string
  /** Tests whether the result may be inexact or an error. False positives are harmless. */
  readonly unusable?: (result: string, a: string, b: string) => string
  /** Tests whether `code` takes an argument. Only the row tier needs it, since a batch holds no bigint or NaN. */
  readonly accepts?: (argument: string) => string
  /** Returns the exact result, or throws. `result` is the unusable one. */
  readonly slow?: (a: Value, b: Value, result: number) => unknown
}

export const formulas = new Map<string, Formula>()

function define(name: string, code: Formula['code'], rest?: Partial<Formula>): void {
  formulas.set(name, { form: 'number', code, ...rest })
}

const same = (a: string): string => a
const isDouble = (a: string): string => `typeof ${a} === 'number'`

function divisor(b: Int8): bigint {
  if (b === 0) throw divisionByZero()
  return BigInt(b)
}

for (const [prefixes, casts, min, max, narrow] of [
  [['int2'], ['i4toi2', 'int82'], -(2 ** 15), 2 ** 15 - 1, (n: bigint) => toInt2(Number(n))],
  [['int4', 'int24', 'int42'], ['int84'], -(2 ** 31), 2 ** 31 - 1, (n: bigint) => toInt4(Number(n))],
  [['int8', 'int48', 'int84', 'int28', 'int82'], [], Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER, toInt8],
] as const) {
  const [type] = prefixes
  const checked = (exact: (a: bigint, b: Int8) => bigint, unusable?: Formula['unusable']): Partial<Formula> => ({
    unusable: unusable ?? ((t) => `${t} > ${max} || ${t} < ${min}`),
    accepts: type === 'int8' ? isDouble : undefined,
    slow: (a, b) => narrow(exact(BigInt(a), b)),
  })
  const byZero: Formula['unusable'] = (_t, _a, b) => `${b} === 0`
  const indivisible: Formula['unusable'] = (_t, a, b) => `${b} === 0 || ${a} <= ${min}`
  const sum = checked((a, b) => a + BigInt(b))
  const difference = checked((a, b) => a - BigInt(b))
  const product = checked((a, b) => a * BigInt(b))
  const quotient = checked((a, b) => a / divisor(b), indivisible)
  const remainder = checked((a, b) => a % divisor(b), byZero)
  const negation = checked((a) => -a)
  const magnitude = checked((a) => (a < 0n ? -a : a))
  // Adding 0 turns a negative zero into 0.
  for (const prefix of prefixes) {
    define(`${prefix}pl`, (a, b) => `${a} + ${b}`, sum)
    define(`${prefix}mi`, (a, b) => `${a} - ${b}`, difference)
    define(`${prefix}mul`, (a, b) => `${a} * ${b} + 0`, product)
    define(
      `${prefix}div`,
      (a, b) => (type === 'int8' ? `(${a} - ${a} % ${b}) / ${b} + 0` : `${a} / ${b} | 0`),
      quotient,
    )
  }
  // The remainder of doubles is a slow library call.
  const small = (a: string, b: string): string => `(${a} | 0) % (${b} | 0) | 0`
  const large = (a: string, b: string): string =>
    `((${a} | 0) === ${a} && (${b} | 0) === ${b} ? ${small(a, b)} : ${a} % ${b} + 0)`
  define(`${type}mod`, type === 'int8' ? large : small, remainder)
  define(`${type}um`, (a) => `0 - ${a}`, negation)
  define(`${type}abs`, (a) => `Math.abs(${a})`, magnitude)
  define(`${type}up`, same)
  for (const cast of casts) define(cast, same, checked(BigInt))
}

for (const [suffix, operator] of Object.entries({ pl: '+', mi: '-', mul: '*', div: '/' })) {
  const mayUnderflow = operator === '*' || operator === '/'
  const checks: Partial<Formula> = {
    unusable: (t, a, b) => `${t} - ${t} !== 0${mayUnderflow ? ` || (${t} === 0 && ${a} !== 0 && ${b} !== 0)` : ''}`,
    slow: (a, b, result) => {
      if (operator === '/' && b === 0 && !Number.isNaN(a)) throw divisionByZero()
      if (Number.isFinite(a) && Number.isFinite(b)) throw result === 0 ? underflow() : overflow()
      return result
    },
  }
  for (const size of [8, 48, 84]) define(`float${size}${suffix}`, (a, b) => `${a} ${operator} ${b}`, checks)
  define(`float4${suffix}`, (a, b) => `Math.fround(${a} ${operator} ${b})`, checks)
}
for (const type of ['float4', 'float8']) {
  define(`${type}um`, (a) => `-${a}`)
  define(`${type}abs`, (a) => `Math.abs(${a})`)
  define(`${type}up`, same)
}

for (const cast of ['i2toi4', 'int28', 'int48', 'i2tod', 'i4tod', 'ftod', 'oidtoi8']) define(cast, same)
define('i8tod', same, { accepts: isDouble, slow: Number })
define('int4_bool', (a) => `${a} !== 0`, { form: 'boolean' })
define('bool_int4', (a) => `(${a} ? 1 : 0)`)

const integers = [2, 4, 8, 24, 42, 28, 82, 48, 84].map((size) => `int${size}`)
for (const [suffix, operator] of Object.entries({ eq: '===', ne: '!==', lt: '<', le: '<=', gt: '>', ge: '>=' })) {
  const code: Formula['code'] = (a, b) => `${a} ${operator} ${b}`
  for (const prefix of [...integers, 'bool', 'oid', 'xid', 'xid8', 'cid', 'pg_lsn_', 'date_', 'time_', 'timestamp_'])
    define(`${prefix}${suffix}`, code, { form: 'boolean' })
  // NaN equals NaN, and is greater than every number.
  const slow: Formula['slow'] = (a, b) => formulaCode[`int4${suffix}`](compareFloat(a, b), 0)
  for (const size of [4, 8, 48, 84])
    define(`float${size}${suffix}`, code, { form: 'boolean', accepts: (a) => `${a} === ${a}`, slow })
}

function functionSource([name, { code, unusable, accepts }]: [string, Formula], i: number): string {
  const args = ['a', 'b'].slice(0, code.length)
  const slow = `return slow[${i}](${args}, t)`
  const before = accepts ? `if (!(${args.map(accepts).join(' && ')})) ${slow};` : ''
  const after = unusable ? `if (${unusable('t', 'a', 'b')}) ${slow};` : ''
  return `${name}: (${args}) => { let t; ${before} t = ${code('a', 'b')}; ${after} return t }`
}

/** The row tier's functions. Each has its own source, so that V8 keeps their type feedback apart. */
export const formulaCode: Record<string, FunctionCode> = new Function(
  'slow',
  `return { ${Array.from(formulas, functionSource)} }`,
)(Array.from(formulas.values(), ({ slow }) => slow))

export const { int8pl: addInt8, int8mi: subtractInt8 } = formulaCode
