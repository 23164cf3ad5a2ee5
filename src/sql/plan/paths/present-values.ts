/** Converts values that were stored under an earlier catalog: enum labels may be renamed, and attributes added or dropped. */

import type { Catalog } from '../../catalog/catalog.ts'
import { liveColumns } from '../../catalog/column-order.ts'
import { SqlArray } from '../../types/container/array.ts'
import { SqlMultirange } from '../../types/container/multirange.ts'
import { type Bound, SqlRange } from '../../types/container/range.ts'
import { SqlRecord } from '../../types/container/record.ts'
import type { TypeLookup, Value } from '../../types/type.ts'
import { enumValue } from '../../types/user-types.ts'

export function presentValues(
  past: Catalog,
  present: Catalog,
  lookup: TypeLookup,
): (type: number, value: Value) => Value {
  const convert = (oid: number, value: Value): Value => {
    const type = past.type(oid)
    if (type === undefined || value === null) return value
    if (type.labels !== undefined) {
      const stored = type.labels.find((label) => enumValue(label) === value)!
      return enumValue(present.type(oid)!.labels!.find((label) => label.oid === stored.oid)!)
    }
    if (type.relation !== undefined) return record(type.relation, value as SqlRecord)
    const inner = (item: Value): Value => convert(type.element ?? type.base ?? type.subtype ?? type.range!, item)
    if (type.form === 'domain') return inner(value)
    if (value instanceof SqlArray)
      return new SqlArray(value.elementOid, value.dimensions, value.lowerBounds, value.items.map(inner))
    if (value instanceof SqlMultirange) return new SqlMultirange(value.ranges.map(inner) as SqlRange[])
    const { empty, lower, upper } = value as SqlRange
    const bound = (one: Bound): Bound => ({ ...one, value: one.value && inner(one.value) })
    return new SqlRange(empty, bound(lower), bound(upper))
  }
  const record = (relation: number, { values }: SqlRecord): SqlRecord => {
    const [before, after] = [past, present].map((catalog) => liveColumns(catalog.relationOf(relation).columns))
    return new SqlRecord(
      after.map((c) => lookup.type(c.type, c.collation)),
      after.map((c) => convert(c.type, values[before.findIndex(({ number }) => number === c.number)] ?? null)),
      after.map((c) => c.name),
    )
  }
  return convert
}
