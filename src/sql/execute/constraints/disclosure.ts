/** Decides which values the detail of a constraint violation may show to the current role. */

import { OutOfLine, ValueSlice } from '../../../encoding/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { ancestorsOf } from '../../catalog/partitions.ts'
import { isSecured } from '../../catalog/privileges.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import type { TableAccess } from '../tables.ts'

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

/** Returns an error's detail with the columns that the role may read, if there are any. */
export function failingRow(x: Execution, access: TableAccess, values: readonly Value[]): string | undefined {
  const all = access.descriptor.columns.filter((c) => !c.dropped)
  const shown = all.filter((c) => mayReadColumns(x, access.descriptor, [c.number]))
  if (hidesRows(x, access.descriptor) || (shown.length === 0 && all.length > 0)) return undefined
  const textOf = (value: Value, i: number): string => {
    if (value === null || value instanceof OutOfLine) return value === null ? 'null' : '...'
    const type = access.types[i]
    return type.format(value instanceof ValueSlice ? type.decode(value.bytes, value.start, value.end) : value, x.types)
  }
  const cells = shown
    .map(({ number, virtual }) => (virtual ? 'virtual' : textOf(values[number - 1] ?? null, number - 1)))
    .map((text) => (text.length > 64 ? `${text.slice(0, 64)}...` : text))
  const names = shown.length < all.length ? `(${shown.map((c) => c.name).join(', ')}) = ` : ''
  return `Failing row contains ${names}(${cells.join(', ')}).`
}
