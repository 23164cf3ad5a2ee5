/**
 * The order of columns that users see: in `*`, in an INSERT or COPY without a column list, in the row type and in the catalogs.
 * It is the order of their numbers, except in a table that has taken a parent's numbers by ATTACH PARTITION.
 */
import type { RelationDescriptor } from './descriptors.ts'

interface Ordered {
  readonly dropped?: boolean
  readonly position?: number
}

/** Returns the numbers of the columns that are not dropped, in that order. */
export function liveNumbers(columns: readonly Ordered[]): number[] {
  const numbers: number[] = []
  for (let i = 0; i < columns.length; i++) if (!columns[i].dropped) numbers.push(i + 1)
  return numbers.sort((a, b) => (columns[a - 1].position ?? a) - (columns[b - 1].position ?? b))
}

export function liveColumns<C extends Ordered>(columns: readonly C[]): C[] {
  return liveNumbers(columns).map((n) => columns[n - 1])
}

/** Returns the `attnum` that the system catalogs show for a column number. */
export function attnumOf(relation: RelationDescriptor | undefined, number: number): number {
  return relation?.columns[number - 1]?.position ?? number
}

export function numberOfAttnum(relation: RelationDescriptor | undefined, attnum: number): number {
  return relation?.columns.find(({ position }) => position === attnum)?.number ?? attnum
}
