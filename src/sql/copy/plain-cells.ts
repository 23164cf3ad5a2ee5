/** Parses the common spellings of numbers, dates and timestamps in COPY input without making a string. */

import { knobs, probe } from '../../base/index.ts'
import type { Column } from '../catalog/descriptors.ts'
import { dayMicros, daysInMonth, daysOf } from '../types/datetime/calendar.ts'
import { Numeric } from '../types/number/numeric.ts'
import { numericTypmod } from '../types/number/numeric-type.ts'
import { dateOid, float8Oid, int4Oid, int8Oid, numericOid, timestampOid, timestamptzOid } from '../types/oids.ts'

/** Returns NaN for any other spelling, which the type's input function then reads or rejects. */
export type CellParser = (bytes: Uint8Array, start: number, end: number) => number | Numeric

const [space, plus, minus, dot, colon, letterT, letterZ] = Buffer.from(' +-.:TZ')
const powersOfTen = Array.from({ length: 16 }, (_, exponent) => Number(`1e${exponent}`))

/** @param nullText the cell that stands for NULL */
export function cellParser({ type, typmod }: Column, nullText: string): CellParser | undefined {
  if (!knobs.copyCellParsers) return undefined
  if (/\d/.test(nullText)) return undefined
  probe('copyCellParsers')
  if (type === int4Oid || type === int8Oid) return integer
  if (type === float8Oid) return decimal
  if (type === dateOid) return (bytes, start, end) => (end - start === 10 ? date(bytes, start) : Number.NaN)
  if (type === numericOid) return typmod < 4 ? undefined : fixedPoint(numericTypmod(typmod))
  if (typmod >= 0) return undefined
  return type === timestamptzOid ? zonedTimestamp : type === timestampOid ? timestamp : undefined
}

function digits(bytes: Uint8Array, start: number, end: number): number {
  let value = 0
  for (let i = start; i < end; i++) {
    const digit = bytes[i] - 48
    if (digit < 0 || digit > 9) return Number.NaN
    value = value * 10 + digit
  }
  return value
}

function integer(bytes: Uint8Array, start: number, end: number): number {
  return end === start || end - start > 9 ? Number.NaN : digits(bytes, start, end)
}

/** Up to 15 digits and their power of ten are exact, so one division rounds correctly (Clinger, 1990). */
function decimal(bytes: Uint8Array, start: number, end: number): number {
  const first = bytes[start] === minus ? start + 1 : start
  let point = first
  while (point < end && bytes[point] !== dot) point++
  if (point === first || end - first > 15) return Number.NaN
  const scale = powersOfTen[Math.max(0, end - point - 1)]
  const value = (digits(bytes, first, point) * scale + digits(bytes, point + 1, end)) / scale
  return first === start ? value : -value
}

/** Reads numbers that need no rounding. */
function fixedPoint({ precision, scale }: { precision: number; scale: number }): CellParser {
  const limit = scale < 0 ? 0 : powersOfTen[Math.min(precision, 15)]
  return (bytes, start, end) => {
    const first = bytes[start] === minus ? start + 1 : start
    let point = first
    while (point < end && bytes[point] !== dot) point++
    const padding = scale - Math.max(0, end - point - 1)
    const magnitude =
      digits(bytes, first, point) * powersOfTen[scale] + digits(bytes, point + 1, end) * powersOfTen[padding]
    return point > first && magnitude < limit
      ? new Numeric(first === start ? magnitude : 0 - magnitude, scale)
      : Number.NaN
  }
}

/** YYYY-MM-DD */
function date(bytes: Uint8Array, at: number): number {
  if (bytes[at + 4] !== minus || bytes[at + 7] !== minus) return Number.NaN
  const year = digits(bytes, at, at + 4)
  const month = digits(bytes, at + 5, at + 7)
  const day = digits(bytes, at + 8, at + 10)
  const isValid = year > 1800 && year < 2200 && month >= 1 && month <= 12 && day >= 1 && day <= daysInMonth(year, month)
  return isValid ? daysOf(year, month, day) : Number.NaN
}

/** YYYY-MM-DD hh:mm:ss[.ffffff] */
function timestamp(bytes: Uint8Array, at: number, end: number): number {
  const length = end - at
  if (length < 19 || length > 26 || (length > 19 && bytes[at + 19] !== dot)) return Number.NaN
  if (bytes[at + 13] !== colon || bytes[at + 16] !== colon) return Number.NaN
  if (bytes[at + 10] !== space && bytes[at + 10] !== letterT) return Number.NaN
  const hour = digits(bytes, at + 11, at + 13)
  const minute = digits(bytes, at + 14, at + 16)
  const second = digits(bytes, at + 17, at + 19)
  if (!(hour <= 23 && minute <= 59 && second <= 59)) return Number.NaN
  const micros = length > 19 ? digits(bytes, at + 20, end) * powersOfTen[26 - length] : 0
  return date(bytes, at) * dayMicros + (hour * 3600 + minute * 60 + second) * 1e6 + micros
}

/** A timestamp that ends in Z, ±hh or ±hh:mm. */
function zonedTimestamp(bytes: Uint8Array, start: number, end: number): number {
  if (end - start < 20) return Number.NaN
  if (bytes[end - 1] === letterZ) return timestamp(bytes, start, end - 1)
  const sign = bytes[end - 3] === colon ? end - 6 : end - 3
  const hours = digits(bytes, sign + 1, sign + 3)
  const minutes = digits(bytes, sign + 4, end)
  if ((bytes[sign] !== plus && bytes[sign] !== minus) || !(hours <= 15 && minutes <= 59)) return Number.NaN
  return timestamp(bytes, start, sign) + (bytes[sign] === plus ? -60e6 : 60e6) * (hours * 60 + minutes)
}
