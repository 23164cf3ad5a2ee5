/**
 * A lossless JSON encoding, for the values that `to_json` would change: a JSON null, an array's bounds, a geometry's digits.
 * A scalar is its text, a composite the list of its fields, and an array has its bounds and items.
 */
import { DbError } from '../../base/index.ts'
import { isTrueArray, SqlArray } from '../../sql/types/container/array.ts'
import { CompositeType, type SqlRecord } from '../../sql/types/container/record.ts'
import type { Type, TypeContext, Value } from '../../sql/types/type.ts'
import { DomainType } from '../../sql/types/user-types.ts'

export const withoutDomains = (type: Type): Type => (type instanceof DomainType ? withoutDomains(type.baseType) : type)

export function toExactJson(value: Value, declared: Type, context: TypeContext): unknown {
  const type = withoutDomains(declared)
  if (value === null) return null
  if (type instanceof CompositeType)
    return type.fields.map((field, i) => toExactJson((value as SqlRecord).values[i] ?? null, field.type, context))
  if (!isTrueArray(type)) return type.format(value, context)
  const { dimensions, lowerBounds, items } = value as SqlArray
  const element = context.types.type(type.element)
  return { dimensions, lowerBounds, items: items.map((item) => toExactJson(item, element, context)) }
}

/** Throws a DbError for anything that `toExactJson` does not write. Fields that were added since are NULL. */
export function fromExactJson(json: unknown, declared: Type, typmod: number, context: TypeContext): Value {
  const type = withoutDomains(declared)
  if (json === null || json === undefined) return null
  if (typeof json === 'string') return declared.parse(json, typmod, context)
  if (type instanceof CompositeType && Array.isArray(json))
    return type.row(type.fields.map((field, i) => fromExactJson(json[i], field.type, field.typmod, context)))
  const { dimensions, lowerBounds, items } = json as SqlArray
  const isArray =
    isTrueArray(type) &&
    [dimensions, lowerBounds, items].every(Array.isArray) &&
    dimensions.length === lowerBounds.length &&
    dimensions.length <= 6 &&
    dimensions.every((size, i) => size > 0 && [size, lowerBounds[i]].every((n) => n === (n | 0))) &&
    items.length === dimensions.reduce((count, size) => count * size, Math.min(1, dimensions.length))
  if (!isArray) throw new DbError('invalid_text_representation', `invalid exact value of type ${declared.name}`)
  const element = context.types.type(type.element)
  const values = items.map((item) => fromExactJson(item, element, typmod, context))
  return new SqlArray(element.oid, dimensions, lowerBounds, values)
}
