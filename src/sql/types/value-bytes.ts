/** About how many bytes kept values take: what a statement's memory counts. */
import { ValueSlice } from '../../encoding/index.ts'
import { SqlArray } from './container/array.ts'
import { SqlRecord } from './container/record.ts'
import { StoredHstore } from './extensions/hstore.ts'
import { JsonObject } from './json/jsonb.ts'
import { StoredObject } from './json/stored-jsonb.ts'
import { Numeric } from './number/numeric.ts'
import { TsVector } from './string/tsvector.ts'
import type { Value } from './type.ts'

export function rowBytes(row: readonly Value[]): number {
  let bytes = 40 + 16 * row.length
  for (let i = 0; i < row.length; i++) {
    const v = row[i]
    if (typeof v === 'string') bytes += v.length
    else if (typeof v === 'object' && v !== null) bytes += objectBytes(v)
  }
  return bytes
}

/** What a value takes besides its place in a row. */
export function valueBytes(v: Value): number {
  if (typeof v === 'string') return v.length
  return typeof v === 'object' && v !== null ? objectBytes(v) : 0
}

function objectBytes(v: object): number {
  if (v instanceof Numeric) return 24
  if (ArrayBuffer.isView(v)) return v.byteLength
  if (v instanceof SqlArray) return rowBytes(v.items)
  if (Array.isArray(v)) return rowBytes(v)
  if (v instanceof StoredObject || v instanceof StoredHstore || v instanceof ValueSlice) return 64 + v.end - v.start
  if (v instanceof TsVector) return 64 + (v.stored ? v.stored.end - v.stored.start : 48 * v.length)
  if (v instanceof JsonObject) return rowBytes(v.keys) + rowBytes(v.values)
  if (v instanceof SqlRecord) return rowBytes(v.values)
  return 24
}
