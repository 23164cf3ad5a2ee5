/** Integer range checks, and the integer functions that have no formula (formulas.ts). An int8 is a number while safe, else a bigint. */
import { DbError } from '../../../base/index.ts'
import { canonical } from '../../types/base-type.ts'
import type { FunctionCode } from '../function.ts'

export type Int8 = number | bigint

export function int2Range(): DbError {
  return new DbError('numeric_value_out_of_range', 'smallint out of range')
}

export function int4Range(): DbError {
  return new DbError('numeric_value_out_of_range', 'integer out of range')
}

export function int8Range(): DbError {
  return new DbError('numeric_value_out_of_range', 'bigint out of range')
}

export function toInt2(value: number): number {
  if (value > 32767 || value < -32768) throw int2Range()
  return value
}

export function toInt4(value: number): number {
  if (value > 2147483647 || value < -2147483648) throw int4Range()
  return value
}

/** A bigint result as an int8 value. */
export function toInt8(value: bigint): Int8 {
  if (BigInt.asIntN(64, value) !== value) throw int8Range()
  return canonical(value)
}

const isInt4 = (a: Int8): a is number => typeof a === 'number' && (a | 0) === a

/** @param narrow the same operation for operands of 32 bits */
function bits8(
  operation: (a: bigint, b: bigint) => bigint,
  narrow: (a: number, b: number) => number,
): (a: Int8, b: Int8) => Int8 {
  return (a, b) =>
    isInt4(a) && isInt4(b) ? narrow(a, b) : canonical(BigInt.asIntN(64, operation(BigInt(a), BigInt(b))))
}

function gcd(a: number, b: number): number {
  let x = Math.abs(a)
  let y = Math.abs(b)
  while (y !== 0) {
    const rest = x % y
    x = y
    y = rest
  }
  return x
}

function gcd8(a: Int8, b: Int8): bigint {
  if (typeof a === 'number' && typeof b === 'number') return BigInt(gcd(a, b))
  let x = BigInt(a)
  let y = BigInt(b)
  while (y !== 0n) [x, y] = [y, x % y]
  return x < 0n ? -x : x
}

function lcm8(a: Int8, b: Int8): Int8 {
  const small = typeof a === 'number' && typeof b === 'number' ? Math.abs((a / gcd(a, b)) * b) : Number.NaN
  if (Number.isSafeInteger(small)) return small
  const divisor = gcd8(a, b)
  if (divisor === 0n) return 0
  const product = (BigInt(a) / divisor) * BigInt(b)
  return toInt8(product < 0n ? -product : product)
}

const arithmetic: Record<string, FunctionCode> = {
  int4inc: (a: number) => toInt4(a + 1),
  int8inc: (a: Int8) => toInt8(BigInt(a) + 1n),
  int8dec: (a: Int8) => toInt8(BigInt(a) - 1n),
  int4gcd: (a: number, b: number) => toInt4(gcd(a, b)),
  int8gcd: (a: Int8, b: Int8) => toInt8(gcd8(a, b)),
  int4lcm: (a: number, b: number) => {
    const divisor = gcd(a, b)
    return divisor === 0 ? 0 : toInt4(Math.abs((a / divisor) * b))
  },
  int8lcm: lcm8,
}

const powersOfTwo = Array.from({ length: 64 }, (_, i) => Number(1n << BigInt(i)))

const bitwise: Record<string, FunctionCode> = {
  int4and: (a: number, b: number) => a & b,
  int4or: (a: number, b: number) => a | b,
  int4xor: (a: number, b: number) => a ^ b,
  int4not: (a: number) => ~a,
  int4shl: (a: number, b: number) => a << b,
  int4shr: (a: number, b: number) => a >> b,
  int2and: (a: number, b: number) => a & b,
  int2or: (a: number, b: number) => a | b,
  int2xor: (a: number, b: number) => a ^ b,
  int2not: (a: number) => ~a,
  int2shl: (a: number, b: number) => ((a << b) << 16) >> 16,
  int2shr: (a: number, b: number) => a >> b,
  int8and: bits8(
    (a, b) => a & b,
    (a, b) => a & b,
  ),
  int8or: bits8(
    (a, b) => a | b,
    (a, b) => a | b,
  ),
  int8xor: bits8(
    (a, b) => a ^ b,
    (a, b) => a ^ b,
  ),
  int8not: (a: Int8) => canonical(~BigInt(a)),
  int8shl(a: Int8, b: number) {
    const product = typeof a === 'number' ? a * powersOfTwo[b & 63] : Number.NaN
    return Number.isSafeInteger(product) ? product : canonical(BigInt.asIntN(64, BigInt(a) << BigInt(b & 63)))
  },
  int8shr: (a: Int8, b: number) =>
    typeof a === 'number' ? Math.floor(a / powersOfTwo[b & 63]) : canonical(a >> BigInt(b & 63)),
}

const comparisons: Record<string, FunctionCode> = {}
for (const pair of ['2', '4', '8', '24', '42', '28', '82', '48', '84']) {
  comparisons[`btint${pair}cmp`] = (a: Int8, b: Int8) => (a < b ? -1 : a > b ? 1 : 0)
}
for (const size of ['2', '4', '8']) {
  comparisons[`int${size}larger`] = (a: Int8, b: Int8) => (a > b ? a : b)
  comparisons[`int${size}smaller`] = (a: Int8, b: Int8) => (a < b ? a : b)
}

/** oid and other unsigned types compare as their numbers do. */
for (const prefix of ['oid', 'xid', 'xid8', 'cid', 'pg_lsn_']) {
  comparisons[`${prefix}neq`] = (a: Int8, b: Int8) => a !== b
  comparisons[`${prefix}larger`] = (a: Int8, b: Int8) => (a > b ? a : b)
  comparisons[`${prefix}smaller`] = (a: Int8, b: Int8) => (a < b ? a : b)
  comparisons[`${prefix}cmp`] = (a: Int8, b: Int8) => (a < b ? -1 : a > b ? 1 : 0)
}
comparisons.xid8_larger = comparisons.xid8larger
comparisons.xid8_smaller = comparisons.xid8smaller
comparisons.btoidcmp = (a: number, b: number) => a - b
// The second operand may be an int4.
comparisons.xideq = (a: number, b: number) => a === b >>> 0
comparisons.xidneq = (a: number, b: number) => a !== b >>> 0

const casts: Record<string, FunctionCode> = {
  i8tooid: (a: Int8) => {
    if (a < 0 || a > 0xffffffff) throw new DbError('numeric_value_out_of_range', 'OID out of range')
    return a
  },
  xid8toxid: (a: Int8) => Number(BigInt.asUintN(32, BigInt(a))),
  chartoi4: (a: string) => (a === '' ? 0 : (a.charCodeAt(0) << 24) >> 24),
  i4tochar: (a: number) => {
    if (a < -128 || a > 127) throw new DbError('numeric_value_out_of_range', '"char" out of range')
    return a === 0 ? '' : String.fromCharCode(a & 0xff)
  },
}

export const integerCode: Record<string, FunctionCode> = { ...arithmetic, ...bitwise, ...comparisons, ...casts }
