/** The time in a UUID of version 1 or 7 (RFC 9562). */

import { canonical } from '../types/base-type.ts'
import { daysOf } from '../types/datetime/calendar.ts'
import { uuidOid } from '../types/oids.ts'
import type { TypeContext, Value } from '../types/type.ts'

const microsBefore2000 = (year: number, month: number, day: number): bigint =>
  BigInt(-daysOf(year, month, day)) * 86_400_000_000n

export function uuidTimestamp(uuid: Value, context: TypeContext): Value {
  const [low, middle, high, variant] = context.types.type(uuidOid).format(uuid, context).split('-')
  if (!'89ab'.includes(variant[0])) return null
  if (high[0] === '7') return canonical(BigInt(`0x${low}${middle}`) * 1000n - microsBefore2000(1970, 1, 1))
  if (high[0] !== '1') return null
  return canonical(BigInt(`0x${high.slice(1)}${middle}${low}`) / 10n - microsBefore2000(1582, 10, 15))
}
