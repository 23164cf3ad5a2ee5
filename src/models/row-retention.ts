/** Rules shared by the two models that remove rows by age: time series and expiring rows. */
import type { Catalog } from '../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../sql/catalog/descriptors.ts'
import { dayMicros } from '../sql/types/datetime/calendar.ts'
import { intervalOid } from '../sql/types/oids.ts'
import { builtinType } from '../sql/types/registry.ts'
import { plainContext, type TypeContext } from '../sql/types/type.ts'

/** A month counts as 30 days. */
export function intervalMicros(text: string, context: TypeContext): number {
  const { months, days, micros } = builtinType(intervalOid).parse(text, -1, plainContext(context))
  return (30 * months + days) * dayMicros + Number(micros)
}

/** Names a feature of the table that neither model supports. */
export function conflictingFeature(table: RelationDescriptor): string | undefined {
  if (table.persistence === 't') return 'TEMPORARY'
  if (table.partitioning ?? table.partitionOf) return 'partitioning'
  if (table.parents?.length || table.heirs?.length) return 'inheritance'
  if (table.constraints.some((c) => c.type === 'x')) return 'an exclusion constraint'
  if (table.constraints.some((c) => c.type !== 'f' && c.deferrable)) return 'a deferrable unique constraint'
  return undefined
}

export function isReferenced(catalog: Catalog, table: RelationDescriptor): boolean {
  return catalog
    .mentioning('relation', table.oid)
    .some(({ constraints }) => constraints.some((c) => c.foreign?.table === table.oid))
}
