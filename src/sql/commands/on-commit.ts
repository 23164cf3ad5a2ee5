/**
 * What ON COMMIT says of temporary tables, done when the transaction is about to commit: DROP drops the table, DELETE
 * ROWS forgets the rows that the transaction has written. There are no others: none ever reached the store.
 */

import { DbError, type Step, WAIT } from '../../base/index.ts'
import { catalogStorage } from '../catalog/catalog-store.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { catalogObject } from '../ddl/dependency/dependency-graph.ts'
import { dropObjects } from '../ddl/dependency/drop-objects.ts'
import { referencesTo } from '../execute/constraints/foreign-keys.ts'
import type { CatalogAccess, DdlContext, TransactionAccess } from '../session/contexts.ts'

/** Tables end, or are emptied, with a transaction. */
const ends = (r: RelationDescriptor) => r.onCommit !== undefined

/** WAIT: call it again when the session's blocker is ready. */
export function endTemporaryTables(session: DdlContext): Step | undefined {
  const { catalog } = session
  const own = catalog.relationsWhere(ends).filter((t) => t.schema === session.temporarySchema)
  if (own.length === 0) return undefined
  for (const table of own) if (table.onCommit === 'delete') forgetRows(session, table)
  const dropped = own.flatMap((table) => (table.onCommit === 'drop' ? catalogObject(table) : []))
  for (const step of dropObjects(session, dropped, 'silent')) if (step === WAIT) return WAIT
  return undefined
}

function forgetRows(session: TransactionAccess & CatalogAccess, table: RelationDescriptor): void {
  const { overlay } = session.transaction()
  // Who refers to it may have changed with any definition.
  if (overlay.hasStorage(table.storage) || overlay.hasStorage(catalogStorage)) checkReferences(session, table)
  overlay.discard(table.storage)
  for (const index of table.indexes) overlay.discard(session.catalog.relationOf(index).storage)
}

function checkReferences(session: CatalogAccess, table: RelationDescriptor): void {
  const kept = referencesTo(session.catalog, table.oid).find((r) => r.child.onCommit === undefined)
  if (kept === undefined) return
  throw new DbError('feature_not_supported', 'unsupported ON COMMIT and foreign key combination', {
    detail: `Table "${kept.child.name}" references "${table.name}", but they do not have the same ON COMMIT setting.`,
  })
}
