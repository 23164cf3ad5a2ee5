/** SET LOGGED and SET UNLOGGED. Unlogged tables are logged too, so only the descriptor changes. */

import { DbError } from '../../base/index.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { referencesTo } from '../execute/constraints/foreign-keys.ts'
import type { DdlContext } from './context.ts'
import { requireNoMember } from './publication/publication-dependents.ts'
import { saved } from './table/constraints.ts'
import { requireNoHolders } from './table/stored-rows.ts'

export function setPersistence(session: DdlContext, table: RelationDescriptor, persistence: 'p' | 'u'): void {
  const { catalog } = session
  const refused = (message: string): DbError => new DbError('invalid_table_definition', message)
  if (persistence === 'u') requireNoMember(session, table)
  if (table.persistence === 't')
    throw refused(`cannot change logged status of table "${table.name}" because it is temporary`)
  if (table.persistence === persistence) return
  const neighbours =
    persistence === 'p'
      ? table.constraints.flatMap(({ foreign }) => (foreign ? catalog.relationOf(foreign.table) : []))
      : referencesTo(catalog, table.oid).map(({ child }) => child)
  const other = neighbours.find((one) => one.oid !== table.oid && one.persistence === table.persistence)
  const [from, to] = persistence === 'p' ? ['unlogged', 'logged'] : ['logged', 'unlogged']
  if (other !== undefined)
    throw refused(`could not change table "${table.name}" to ${to} because it references ${from} table "${other.name}"`)
  // PostgreSQL 15 accepts the command for a partitioned table, and changes nothing.
  if (table.partitioning !== undefined) return
  requireNoHolders(session, table)
  saved(session, { ...table, persistence })
}
