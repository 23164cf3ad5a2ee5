/** Moves a row to another table partition when a foreign key's action changes its partition key. */
import { DbError } from '../../../base/index.ts'
import { forUpdate } from '../../../transaction/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Value } from '../../types/type.ts'
import { type Execution, patiently } from '../execution.ts'
import { markMoved } from '../modify/moved-rows.ts'
import { lock } from '../modify/row-locks.ts'
import type { RowWriter, Writing } from '../modify/row-writer.ts'

/** Returns the writer of the partition below `table` that takes the row. Each writer has its bounds compiled. */
export function* routeRow(
  x: Execution,
  table: RelationDescriptor,
  values: readonly Value[],
  writerOf: (table: number) => RowWriter,
): Writing<RowWriter> {
  if (table.partitioning === undefined) return writerOf(table.oid)
  for (const oid of table.partitioning.parts) {
    const { belongs, access } = writerOf(oid).options
    if (yield* patiently(x, () => belongs!(x, values))) return yield* routeRow(x, access.descriptor, values, writerOf)
  }
  throw new DbError('check_violation', `no partition of relation "${table.name}" found for row`, { table: table.name })
}

/** Returns false if a trigger keeps the row. */
export function* moveOut(x: Execution, from: RowWriter, key: Uint8Array, before: Value[]): Writing<boolean> {
  const { triggers } = from.options
  yield* lock(x, key, forUpdate)
  if (triggers !== undefined && !(yield* triggers.row(x, 'before', 'delete', before, undefined))) return false
  yield* from.delete(x, key, before)
  markMoved(x, key, 'partition')
  if (triggers !== undefined) yield* triggers.after(x, 'delete', before, undefined)
  return true
}

/** Returns the row as inserted, or undefined if a trigger discards it. */
export function* moveIn(x: Execution, to: RowWriter, given: Value[]): Writing<Value[] | undefined> {
  const { triggers } = to.options
  const values = triggers === undefined ? given : yield* triggers.row(x, 'before', 'insert', undefined, given)
  if (values === undefined) return undefined
  yield* to.completing(x, values)
  yield* to.insert(x, values, to.keyOf(x, values))
  if (triggers !== undefined) yield* triggers.after(x, 'insert', undefined, values)
  return values
}
