/** During a rewrite, queries read the table's new storage, which is incomplete. So functions that may query run before it begins. */
import { DbError, WAIT } from '../../../base/index.ts'
import { usesOf } from '../../bind/dependencies.ts'
import type { Column, RelationDescriptor } from '../../catalog/descriptors.ts'
import { supports } from '../../catalog/table-traits.ts'
import { Execution, suspended } from '../../execute/execution.ts'
import type { Writing } from '../../execute/modify/row-writer.ts'
import { KeptRows } from '../../execute/operators/row-store.ts'
import type { Expr } from '../../query.ts'
import { asOwner } from '../../session/restricted.ts'
import type { Value } from '../../types/type.ts'
import type { DdlContext } from '../context.ts'
import { forEachRow } from '../index/indexes.ts'

export type RowConversion = (values: Value[]) => Value[]

export function mayQuery({ catalog }: DdlContext, expr: Expr): boolean {
  return [...usesOf(expr, undefined).functions].some((oid) => (catalog.function(oid)?.volatility ?? 'i') !== 'i')
}

/**
 * Converts all rows, and then calls `rewrite` with a conversion that returns the results in order.
 * @param columns of the converted rows
 */
export function* withPrecomputedRows(
  session: DdlContext,
  table: RelationDescriptor,
  columns: readonly Column[],
  convert: RowConversion,
  rewrite: (convert: RowConversion) => Writing,
): Writing {
  if (!supports(table, 'rewrite') || table.partitioning !== undefined) return yield* rewrite(convert)
  const x = new Execution(0, [], session.transaction(), session)
  const rows = new KeptRows(columns.map(({ type }) => session.types.types.type(type)))
  const changed = (): DbError =>
    new DbError('object_in_use', `a function wrote to "${table.name}" while it was being rewritten`)
  function* spilled(): Writing {
    session.blocker = rows
    while (rows.waiting) yield WAIT
  }
  try {
    yield* asOwner(session, table.owner, () =>
      forEachRow(session, session.tables.access(session.catalog, table), (_key, values) => {
        rows.push(x, convert(values))
        return rows.overflows(x) ? spilled() : undefined
      }),
    )
    let next = 0
    let last: { source: Value[]; row: Value[] } | undefined
    yield* rewrite((source) => {
      // A write that was suspended asks for its row again.
      if (source === last?.source) return last.row
      if (next === rows.count) throw changed()
      const row = rows.find(x, next)
      if (row === undefined) {
        session.running = x
        x.blocker = rows
        x.suspendedStep = WAIT
        throw suspended
      }
      next++
      last = { source, row }
      return row
    })
    if (next < rows.count) throw changed()
  } finally {
    rows.close(x)
    x.release()
  }
}
