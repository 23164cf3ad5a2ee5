/** A trigger or function may run DDL on the table that its statement is writing, whose writer keeps the former definition. */
import { DbError } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { ExecutionSession } from '../session.ts'

/** Whether rows that were written by the first definition are complete and checked under the second. */
function acceptsRows(before: RelationDescriptor, after: RelationDescriptor): boolean {
  return (
    after.storage === before.storage &&
    after.indexes.every((oid) => before.indexes.includes(oid)) &&
    after.constraints.every((c) => before.constraints.some(({ oid }) => oid === c.oid)) &&
    after.columns.every((c, i) => !c.notNull || (before.columns[i]?.notNull ?? c.missing !== undefined))
  )
}

/**
 * Throws object_in_use if the session's own DDL has made a statement's rows lost or unchecked.
 * @param earlierChanges the number of catalog changes when the statement began
 */
export function requireSameTable(session: ExecutionSession, table: RelationDescriptor, earlierChanges: number): void {
  const { changes } = session.catalogWriter
  for (let i = earlierChanges; i < changes.length; i++) {
    const { oid, descriptor } = changes[i]
    if (oid === table.oid && descriptor?.kind === 'relation' && !acceptsRows(table, descriptor))
      throw new DbError(
        'object_in_use',
        `cannot alter "${table.name}" because it is being used by active queries in this session`,
        {
          hint: 'Run the command before or after the statement that writes the table.',
        },
      )
  }
}
