/**
 * Concurrent CREATE INDEX on one table. SHARE locks are compatible, but each build adds its index to the table's descriptor.
 * The additions commute, so a transaction keeps its own as a delta over the committed descriptor, and locks and writes the
 * descriptor only when it commits.
 */
import type { Catalog, Change } from '../../catalog/catalog.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'

/** A change of a table that only appends indexes, and is not in the store yet. That of a REINDEX appends none. */
export interface IndexAddition extends Change {
  readonly descriptor: RelationDescriptor
  /** The committed descriptor when the change was made. */
  readonly base: RelationDescriptor
}

export const isIndexAddition = (change: Change): change is IndexAddition => 'base' in change

export function onlyAddsIndexes(before: RelationDescriptor, after: RelationDescriptor): boolean {
  if (before.indexes.some((oid, i) => after.indexes[i] !== oid)) return false
  return JSON.stringify({ ...before, indexes: [] }) === JSON.stringify({ ...after, indexes: [] })
}

/** Plans are cached by the identity of descriptors, so an unchanged table keeps its merged one. */
const merged = new WeakMap<IndexAddition, IndexAddition>()

/** Returns the change as it applies to a later committed catalog. */
export function rebased(change: Change, committed: Catalog): Change {
  if (!isIndexAddition(change)) return change
  const base = committed.relation(change.oid) ?? change.base
  let result = merged.get(change) ?? change
  if (result.base === base) return result
  const added = change.descriptor.indexes.filter((oid) => !change.base.indexes.includes(oid))
  result = { ...change, base, descriptor: { ...base, indexes: [...base.indexes, ...added] } }
  merged.set(change, result)
  return result
}

/** Whether an index that was built under one descriptor fits the other. Only DDL that missed the SHARE lock can break that. */
export function sameForIndexes(before: RelationDescriptor, after: RelationDescriptor): boolean {
  const text = ({ storage, owner, schema, persistence, partitioning, columns }: RelationDescriptor): string =>
    JSON.stringify([
      [storage, owner, schema, persistence, partitioning?.parts],
      columns.map(({ type, typmod, collation, dropped }) => [type, typmod, collation, dropped]),
    ])
  return text(before) === text(after)
}
