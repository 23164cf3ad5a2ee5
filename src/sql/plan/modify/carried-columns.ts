/** Finds the columns that an UPDATE or DELETE only carries from the row that it reads to the writer. */
import { knobs, probe } from '../../../base/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { RowWriter } from '../../execute/modify/row-writer.ts'
import type { TableAccess } from '../../execute/tables.ts'
import type { Type } from '../../types/type.ts'

/** Adds the column of every `var` in a tree, whatever its table. 0 stands for a whole row. */
export function addColumns(tree: unknown, columns: Set<number>): void {
  if (typeof tree !== 'object' || tree === null) return
  const { kind, column } = tree as { kind?: unknown; column?: unknown }
  if (kind === 'var') columns.add(column as number)
  for (const child of Object.values(tree)) addColumns(child, columns)
}

/**
 * Returns attribute numbers. Their out-of-line values need not be fetched.
 * @param reader the part of the statement that may read the row
 * @param assigned undefined for a deletion
 */
export function carriedColumns(
  catalog: Catalog,
  reader: object,
  { descriptor, keyColumns, tableLayout }: TableAccess,
  assigned: readonly number[] | undefined,
): number[] {
  if (!knobs.carriedColumns) return []
  const mayChange = (n: number): boolean =>
    n <= 0 || assigned?.includes(n) || descriptor.columns[n - 1].generated !== undefined
  if (keyColumns.some(mayChange) || descriptor.triggers?.length || descriptor.partitionOf !== undefined) return []
  const used = new Set(descriptor.constraints.flatMap(({ columns }) => columns))
  addColumns([reader, descriptor.columns, descriptor.constraints, descriptor.policies], used)
  for (const oid of descriptor.indexes) {
    const index = catalog.relationOf(oid).index!
    const inputs = new Set([...index.columns.flatMap(({ column }) => column || []), ...index.include])
    addColumns(index, inputs)
    // Foreign keys compare the columns of unique indexes.
    const isSkipped = assigned !== undefined && !(tableLayout ?? index.build ?? index.exclusion ?? index.unique)
    if (!isSkipped || inputs.values().some(mayChange)) for (const n of inputs) used.add(n)
  }
  probe('carriedColumns')
  return used.has(0) ? [] : descriptor.columns.flatMap(({ number }) => (used.has(number) ? [] : number))
}

/** Returns those of an update's carried columns that its writer takes as `ValueSlice`s. */
export function slicedColumns(writer: RowWriter, carried: () => readonly number[]): Set<number> | undefined {
  const { types, tableLayout } = writer.options.access
  if (!writer.deletesByKey || tableLayout !== undefined || !types.some(isVariable)) return undefined
  return new Set(carried().filter((n) => isVariable(types[n - 1])))
}

const isVariable = ({ storage }: Type): boolean => storage === 'bytes'
