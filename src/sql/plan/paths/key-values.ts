/**
 * Values that a key is compared with, but that are of another type: `small > 100000`, `created_at >= current_date`. An index is
 * searched by a value of its own type that leaves no row out, and the condition is tested again.
 */
import { localTime } from '../../types/datetime/datetime-output.ts'
import { zoneOf } from '../../types/datetime/time-zone.ts'
import {
  dateOid,
  float4Oid,
  float8Oid,
  int2Oid,
  int4Oid,
  int8Oid,
  timestampOid,
  timestamptzOid,
} from '../../types/oids.ts'
import type { TypeContext, Value } from '../../types/type.ts'

export type Convert = (value: Value, context: TypeContext) => Value

const greatest: Readonly<Record<number, number>> = { [int2Oid]: 2 ** 15 - 1, [int4Oid]: 2 ** 31 - 1 }
const dayMicros = 86_400e6

export function isInteger(type: number): boolean {
  return type === int8Oid || type in greatest
}

/** For equality with a wider integer: one that the key cannot hold matches nothing, as NULL does. */
export function integerKey(type: number): Convert {
  const most = greatest[type]
  return (v) => (v <= most && v >= -most - 1 ? v : null)
}

/** For an inclusive bound, the `upper` or the lower one; undefined for types that have none. */
export function nearestKey(type: number, from: number, upper: boolean): Convert | undefined {
  if (type in greatest) return (v) => Math.max(-greatest[type] - 1, Math.min(greatest[type], Number(v)))
  if (type === float4Oid || type === float8Oid) return (v) => Math.fround(v)
  if (type !== dateOid && type !== timestampOid && type !== timestamptzOid) return undefined
  const direction = Number(from === timestamptzOid) - Number(type === timestamptzOid)
  return (v, { timeZone }) => {
    const micros = from === dateOid ? v * dayMicros : Number(v)
    // Centuries away, doubles are not exact.
    if (!Number.isSafeInteger(Math.abs(micros) + 3 * dayMicros)) return (upper ? 1 : -1) * Number.POSITIVE_INFINITY
    // Around a change of the clocks either offset may count.
    const offsets = [-2, 0, 2].map((days) => direction * localTime(micros + days * dayMicros, zoneOf(timeZone)).offset)
    const moved = micros + (upper ? Math.max : Math.min)(...offsets) * 1e6
    return type === dateOid ? Math.floor(moved / dayMicros) : moved
  }
}
