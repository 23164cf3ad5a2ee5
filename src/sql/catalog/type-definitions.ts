/** The parts of a user-defined type that decide how the text of its values reads. */
import type { Catalog } from './catalog.ts'

/** Returns JSON that changes with any label or field within the type. */
export function typeDefinition(catalog: Catalog, oid: number): unknown {
  const type = catalog.type(oid)
  if (type === undefined) return oid
  const fields = catalog.relation(type.relation ?? 0)?.columns.map((c) => [c.name, typeDefinition(catalog, c.type)])
  return type.labels ?? fields ?? typeDefinition(catalog, type.base ?? type.element ?? type.subtype ?? type.range ?? 0)
}
