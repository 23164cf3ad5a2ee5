/** The restrictions that publications put on ALTER TABLE. */
import { DbError } from '../../../base/index.ts'
import { usesOf } from '../../bind/dependencies.ts'
import type { PublicationDescriptor, RelationDescriptor } from '../../catalog/descriptors.ts'
import type { DdlContext } from '../context.ts'

/** Returns the publications that list or filter by a column of the table, or by any column if none is given. */
export function publicationsUsing({ catalog }: DdlContext, table: number, column?: number): PublicationDescriptor[] {
  return [...catalog.publications()].filter(({ tables }) => {
    const entry = tables.find((one) => one.table === table)
    const used = [...(entry?.columns ?? []), ...(usesOf(entry?.where, table).relations.get(table) ?? [])]
    return column === undefined ? used.length > 0 : used.includes(column)
  })
}

/** @param action completes "cannot …" */
export function requireUnpublished(
  session: DdlContext,
  action: string,
  table: RelationDescriptor,
  column?: number,
): void {
  const [publication] = publicationsUsing(session, table.oid, column)
  if (publication === undefined) return
  throw new DbError('feature_not_supported', `cannot ${action} used by a publication column list or WHERE clause`, {
    hint: `Remove table "${table.name}" from publication "${publication.name}" first, and add it again afterwards.`,
  })
}

export function requireNoMember({ catalog }: DdlContext, { oid, name }: RelationDescriptor): void {
  if (![...catalog.publications()].some(({ tables }) => tables.some(({ table }) => table === oid))) return
  const message = `cannot change table "${name}" to unlogged because it is part of a publication`
  throw new DbError('object_not_in_prerequisite_state', message, { detail: 'Unlogged relations cannot be replicated.' })
}
