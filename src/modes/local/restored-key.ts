/** How a dump creates, drops and adds the primary keys of local and bridged tables (ddl/table/pending-key.ts). */

import type { AlterTableCmd } from '@pgsql/types'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { DdlContext } from '../../sql/ddl/context.ts'
import { saved } from '../../sql/ddl/table/constraints.ts'
import { dropsKeyInRestore, isRestoring, pendingKey, settleKey } from '../../sql/ddl/table/pending-key.ts'
import { findParticipant } from '../../sql/execute/participant.ts'
import { LocalSession } from './local-session.ts'
import { withPendingKey } from './pending-key.ts'

/** Whether CREATE TABLE comes from a dump and lists a local table's default key column. */
export function restoresDefaultKey(session: DdlContext, elements: readonly unknown[]): boolean {
  return (
    isRestoring(session) &&
    elements.some((element) => (element as { ColumnDef?: { colname: string } }).ColumnDef?.colname === 'key')
  )
}

/** `pg_restore --clean` drops keys before tables. Returns whether the constraint is such a key, which is now pending. */
export function suspendKey(session: DdlContext, table: RelationDescriptor, action: AlterTableCmd): boolean {
  if (!dropsKeyInRestore(session, table, action)) return false
  const pending = withPendingKey(table)
  if (pendingKey(pending) === undefined) return false
  saved(session, pending)
  return true
}

/** Returns whether the constraint is the pending key. A local table has had that key all along; it now gets its name. */
export function settlePendingKey(session: DdlContext, table: RelationDescriptor, action: AlterTableCmd): boolean {
  if (!settleKey(session, table, action)) return false
  findParticipant(session, LocalSession)?.restored.add(table.oid)
  return true
}
