/** Finds the columns that an UPDATE or DELETE only carries from the row that it reads to the writer. */
import { knobs, probe } from '../../../base/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { TableAccess } from '../../execute/tables.ts'
import type { Query } from '../../query.ts'

/** Adds the column of every `var` in a tree, whatever its table. 0 stands for a whole row. */
export function addColumns(tree: unknown, columns: Set<number>): void {
  if (typeof tree !== 'object' || tree === null) return
  const { kind, column } = tree as { kind?: unknown; column?: unknown }
  if (kind === 'var') columns.add(column as number)
  for (const child of Object.values(tree)) addColumns(child, columns)
}

/** Returns attribute numbers. Their out-of-line values need not be fetched. */
export function carriedColumns(catalog: Catalog, query: Query, access: TableAccess): number[] {
  if (!knobs.carriedColumns) return []
  const { descriptor, keyColumns } = access
  const assigned = query.modify!.columns
  const movesRow = keyColumns.some((n) => assigned.includes(n) || descriptor.columns[n - 1].generated !== undefined)
  if (movesRow || descriptor.triggers?.length || descriptor.partitionOf !== undefined) return []
  const indexes = descriptor.indexes.map((oid) => catalog.relationOf(oid).index!)
  const used = new Set([
    ...indexes.flatMap(({ columns, include }) => [...columns.flatMap(({ column }) => column || []), ...include]),
    ...descriptor.constraints.flatMap(({ columns }) => columns),
  ])
  addColumns([query, indexes, descriptor.columns, descriptor.constraints, descriptor.policies], used)
  probe('carriedColumns')
  return used.has(0) ? [] : descriptor.columns.flatMap(({ number }) => (used.has(number) ? [] : number))
}
