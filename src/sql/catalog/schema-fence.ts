/** Schema fences: keys that DDL writes and that every write relies on, so a write planned on an old descriptor fails. */
import { ByteWriter } from '../../encoding/index.ts'
import type { CheckedTable, Transaction } from '../../transaction/index.ts'
import type { Catalog } from './catalog.ts'
import type { RelationDescriptor } from './descriptors.ts'

/** Only a fence's timestamp has meaning. */
const mark = Buffer.from('f')

/** The bare storage id, which sorts before the storage's rows. */
export function fenceKey(storage: number): Uint8Array {
  const out = new ByteWriter(4)
  out.u32(storage)
  return out.copy()
}

export function raiseFence(tx: Transaction, storage: number): void {
  tx.put(fenceKey(storage), mark)
}

/** The storage whose fence a table's writers rely on. Online index builds alternate it (jobs/index-build.ts). */
export function fencedStorage(catalog: Catalog, oid: number): number | undefined {
  const table = catalog.relation(oid)
  if (table === undefined) return undefined
  for (const id of table.indexes) {
    const index = catalog.relation(id)
    if (index?.index?.build === 'delete-only') return index.storage
  }
  return table.storage
}

/** Rejects all writes planned on earlier descriptors of the table. */
export function raiseFences(tx: Transaction, catalog: Catalog, table: RelationDescriptor): void {
  raiseFence(tx, table.storage)
  for (const id of table.indexes) {
    const index = catalog.relation(id)
    if (index?.index?.build !== undefined) raiseFence(tx, index.storage)
  }
}

/** Fields that a writer may miss without harm to the stored rows. */
const unfencedFields = new Set([
  'acl',
  'statisticsObjects',
  'statisticsTarget',
  'notNullLocal',
  'clustered',
  'name',
  'parts',
  'heirs',
  'partitionOf',
  'partOf',
])

/** The storage parameters and column options of that kind. */
export const tuningOption =
  /^(toast\.)?((log_)?(auto)?vacuum_|fillfactor|toast_tuple_target|parallel_workers|deduplicate_items|n_distinct)/

function seenByWriters(field: string, value: unknown): unknown {
  if (field === 'options' && Array.isArray(value))
    return value.filter((option) => !tuningOption.test(option)).join() || undefined
  return unfencedFields.has(field) ? undefined : value
}

/** Whether writes that were planned on one descriptor are valid under the other. */
export function sameForWriters(before: RelationDescriptor, after: RelationDescriptor): boolean {
  const text = (relation: RelationDescriptor): string => JSON.stringify(relation, seenByWriters)
  return text(before) === text(after)
}

/** Whether a foreign key check is still valid under a later catalog. */
export function sameForChecks(checked: CheckedTable, now: Catalog): boolean {
  return checked.storages.every(([oid, storage]) => {
    const relation = now.relation(oid)
    return relation?.storage === storage && relation.index?.build !== 'dropping'
  })
}
