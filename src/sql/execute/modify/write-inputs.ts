/** The columns that a row writer's indexes and generated columns depend on, and what follows from them for a change. */
import type { Value } from '../../types/type.ts'
import type { CompiledIndex, RowWriter, WriterOptions } from './row-writer.ts'

/** The attribute numbers that an index or a generated column is computed from. 0 is the whole row. */
export type Inputs = readonly number[]

/** Values that an update has not assigned are the same objects. */
export function unchanged(inputs: Inputs, before: readonly Value[], after: readonly Value[]): boolean {
  for (let i = 0; i < inputs.length; i++)
    if (inputs[i] <= 0 || !Object.is(before[inputs[i] - 1], after[inputs[i] - 1])) return false
  return true
}

/** Whether the index's entries are written without a look at other rows. */
export function isUnconstrained({ access: { info } }: CompiledIndex): boolean {
  return !info.unique && !info.deferrable && info.build === undefined
}

export function assignsAny(assigned: readonly number[], column: number, inputs: Inputs): boolean {
  for (let i = 0; i < assigned.length; i++) if (assigned[i] === column || inputs.includes(assigned[i])) return true
  return false
}

function allIndexes({ indexes, unordered, exclusions }: WriterOptions): CompiledIndex[] {
  return [...indexes, ...unordered.map(({ index }) => index), ...exclusions]
}

/** The attribute numbers that a deletion reads, if the writer `deletesByKey`. */
export function indexedColumns(options: WriterOptions): number[] {
  const inputs = allIndexes(options).flatMap((index) => index.inputs)
  return options.access.descriptor.columns.flatMap(({ number, dropped }) =>
    !dropped && inputs.some((n) => n === number || n <= 0) ? number : [],
  )
}

/** The variable-width columns that an insertion only copies into the row, so that a `ValueSlice` may stand for their values. */
export function copiedColumns({ options, deletesByKey }: RowWriter): Set<number> {
  const { descriptor, keyColumns, tableLayout, types } = options.access
  if (!deletesByKey || tableLayout !== undefined) return new Set()
  const read = [...keyColumns, ...indexedColumns(options)]
  return new Set(
    descriptor.columns.flatMap(({ number: n }) => (types[n - 1].storage === 'bytes' && !read.includes(n) ? n : [])),
  )
}
