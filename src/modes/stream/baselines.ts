/**
 * A commit tells a transaction's writes from DDL's conversions by comparing each row with the committed one. After a change of
 * type it compares with a baseline instead: the committed row as text, converted alike. Baselines lie in the transaction's own
 * writes, so they follow savepoints and spill to disk, and the commit deletes them.
 */
import type { ValueChange } from '../../sql/ddl/table-hooks.ts'
import type { Value } from '../../sql/types/type.ts'
import type { Found } from '../../storage/index.ts'
import type { StreamTable } from './stream-table.ts'

/** By attribute number. */
export type Baseline = Record<number, string | null>

/** The text of no value. It marks a cell that the transaction had written before it was converted. */
const written = '\0'

export function baselineOf(table: StreamTable, values: readonly Value[]): Baseline {
  return Object.fromEntries(table.rowOf(values).texts.map((text, i) => [table.numbers[i], text]))
}

/** Columns that were added since have the values that they were added with. */
export function foundBaseline(table: StreamTable, { slab, valueStart, valueEnd }: Found): Baseline {
  return {
    ...baselineOf(table, table.access.missing),
    ...JSON.parse(Buffer.from(slab.bytes.subarray(valueStart, valueEnd)).toString()),
  }
}

/** Follows the conversion of the table's row from `before` to `after`. */
export function convertBaseline(
  table: StreamTable,
  baseline: Baseline,
  { columns }: ValueChange,
  before: readonly Value[],
  after: readonly Value[],
): void {
  const current = baselineOf(table, before)
  for (const { number, type } of columns) {
    const value = after[number - 1] ?? null
    const text = value === null ? null : table.context.types.type(type).format(value, table.context)
    if (baseline[number] === current[number]) baseline[number] = text
    // A backfill is recognized by the NULL that it has replaced.
    else if (baseline[number] !== null || text === null) baseline[number] = written
  }
}
