/** How a dump creates, drops and adds the primary keys of local and bridged tables (local/pending-key.ts). */

import type { AlterTableCmd } from '@pgsql/types'
import { DbError } from '../../base/index.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { type DdlContext, requireFree } from '../ddl/context.ts'
import { saved } from '../ddl/table/constraints.ts'
import { findParticipant } from '../execute/participant.ts'
import { LocalSession } from './local-session.ts'
import { pendingKey } from './local-table.ts'
import { withoutPendingKey, withPendingKey } from './pending-key.ts'

/** Every script of pg_dump turns this setting off. */
function isRestoring(session: DdlContext): boolean {
  return !session.settings.on('check_function_bodies')
}

/** Whether CREATE TABLE comes from a dump and lists a local table's default key column. */
export function restoresDefaultKey(session: DdlContext, elements: readonly unknown[]): boolean {
  return (
    isRestoring(session) &&
    elements.some((element) => (element as { ColumnDef?: { colname: string } }).ColumnDef?.colname === 'key')
  )
}

/** `pg_restore --clean` drops keys before tables. Returns whether the constraint is such a key, which is now pending. */
export function suspendKey(session: DdlContext, table: RelationDescriptor, { subtype, name }: AlterTableCmd): boolean {
  if (subtype !== 'AT_DropConstraint') return false
  if (!isRestoring(session) || !table.constraints.some((c) => c.type === 'p' && c.name === name)) return false
  const pending = withPendingKey(table)
  if (pendingKey(pending) === undefined) return false
  saved(session, pending)
  return true
}

/** Returns whether the constraint is the pending key. A local table has had that key all along; it now gets its name. */
export function settlePendingKey(session: DdlContext, table: RelationDescriptor, { def }: AlterTableCmd): boolean {
  if (def === undefined || !('Constraint' in def)) return false
  const { contype, conname: name, keys = [] } = def.Constraint
  if (contype !== 'CONSTR_PRIMARY' || pendingKey(table) === undefined) return false
  if (keys.map((key) => ('String' in key ? key.String.sval : '')).join() !== pendingKey(table))
    throw new DbError('invalid_table_definition', `the primary key of "${table.name}" must be (${pendingKey(table)})`, {
      hint: 'Name the columns of the option primary_key.',
    })
  findParticipant(session, LocalSession)?.restored.add(table.oid)
  const constraints = table.constraints.map((key) => {
    if (key.type !== 'p' || name === undefined || name === key.name) return key
    requireFree(session, table.schema, name)
    saved(session, { ...session.catalog.relationOf(key.index!), name })
    return { ...key, name }
  })
  saved(session, { ...withoutPendingKey(table), constraints })
  return true
}
