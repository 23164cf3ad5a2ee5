/** The time in a UUID of version 1 or 7 (RFC 9562). */
import { canonical } from '../types/base-type.ts'
import { uuidOid } from '../types/oids.ts'
import type { TypeContext, Value } from '../types/type.ts'

const microsBefore2000 = (epochMs: number): bigint => BigInt(Date.UTC(2000, 0) - epochMs) * 1000n

export function uuidTimestamp(uuid: Value, context: TypeContext): Value {
  const [low, middle, high, variant] = context.types.type(uuidOid).format(uuid, context).split('-')
  if (!'89ab'.includes(variant[0])) return null
  if (high[0] === '7') return canonical(BigInt(`0x${low}${middle}`) * 1000n - microsBefore2000(0))
  if (high[0] !== '1') return null
  return canonical(BigInt(`0x${high.slice(1)}${middle}${low}`) / 10n - microsBefore2000(Date.UTC(1582, 9, 15)))
}
