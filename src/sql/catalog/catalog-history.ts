/** A database's catalog as of a past timestamp, and its changes as the change feed delivers them. */
import type { Timestamp } from '../../base/index.ts'
import { type Span, visitAll } from '../../storage/index.ts'
import { LockOwner, type Transaction, type TransactionStore } from '../../transaction/index.ts'
import { Catalog, type Change } from './catalog.ts'
import { decodeStoredChange, descriptorKey, isDescriptorKey } from './catalog-store.ts'
import { kinds } from './descriptors.ts'
import { withoutHeirs } from './inheritance.ts'

/** The storage id and the database. */
const prefixBytes = 8

/** The keys of a database's own objects. Shared objects, such as roles, lie elsewhere. */
export function databaseCatalogSpan(database: number): Span {
  const prefix = (oid: number): Uint8Array => descriptorKey(oid, 'schema', 0, 0).subarray(0, prefixBytes)
  return { start: prefix(database), end: prefix(database + 1) }
}

/**
 * The key that a transaction deletes to say that a table's new storage holds only copies of its old rows. It never has a value.
 */
export function rewriteMarker(database: number, table: number): Uint8Array {
  return descriptorKey(database, 'relation', table, 1)
}

export function isRewriteMarker({ kind, sub }: Change): boolean {
  return kind === 'relation' && sub === 1
}

/** Returns undefined for name locks and statistics, which do not affect the meaning of rows. */
export function decodeCatalogChange(key: Uint8Array, value: Uint8Array | undefined): Change | undefined {
  return isDescriptorKey(key) && kinds[key[prefixBytes]] !== 'statistics' ? decodeStoredChange(key, value) : undefined
}

/** Lays one commit's changes over a catalog. */
export function catalogAfter(catalog: Catalog, changes: readonly Change[]): Catalog {
  const next = catalog.with(changes.filter((change) => !isRewriteMarker(change)))
  return withoutHeirs(next, (oid) => next.relation(oid) === undefined)
}

/** The result has no shared objects. Throws snapshot_too_old, or invalid_parameter_value for a future timestamp. */
export async function readCatalogAt(store: TransactionStore, database: number, at: Timestamp): Promise<Catalog> {
  const transaction = store.beginAt(new LockOwner(0), at)
  try {
    return await readCatalog(transaction, database)
  } finally {
    transaction.rollback()
  }
}

/** Reads a database's own objects at a transaction's snapshot. */
export async function readCatalog(transaction: Transaction, database: number): Promise<Catalog> {
  const changes: (Change | undefined)[] = []
  await visitAll(transaction.cursor(databaseCatalogSpan(database)), (key, value) => {
    changes.push(decodeCatalogChange(key, value))
  })
  return catalogAfter(
    Catalog.empty(database),
    changes.filter((change) => change !== undefined),
  )
}
