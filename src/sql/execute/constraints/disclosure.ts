/** Decides which values the detail of a constraint violation may show to the current role. */
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { ancestorsOf } from '../../catalog/partitions.ts'
import { isSecured } from '../../catalog/privileges.ts'
import type { Execution } from '../execution.ts'

/** A table partition is usually written through its parent, so the privileges and policies of both count. */
function withAncestors({ session }: Execution, table: RelationDescriptor): RelationDescriptor[] {
  return [table, ...ancestorsOf(session.catalog, table)]
}

/** @param columns their numbers, with 0 for an expression, which needs SELECT on the whole table */
export function mayReadColumns(x: Execution, table: RelationDescriptor, columns: readonly number[]): boolean {
  const { rights } = x.session
  if (hidesRows(x, table)) return false
  return withAncestors(x, table).some(
    (one) =>
      rights.mayWith(one, 'r') ||
      columns.every((number) => {
        const column = one.columns.find((c) => !c.dropped && c.name === table.columns[number - 1]?.name)
        return column !== undefined && rights.mayWithColumn(one, column.number, 'r')
      }),
  )
}

export function hidesRows(x: Execution, table: RelationDescriptor): boolean {
  return withAncestors(x, table).some((one) => isSecured(x.session.rights, one))
}
