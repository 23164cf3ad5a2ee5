/** Visits all rows of a table in any mode, for DDL that must see each one. */
import { DbError } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { supports } from '../../catalog/table-traits.ts'
import { suspended } from '../../execute/execution.ts'
import type { Writing } from '../../execute/modify/row-writer.ts'
import type { DdlContext } from '../../session/contexts.ts'
import type { Value } from '../../types/type.ts'
import { forEachFound } from './validation-query.ts'

/** Calls `check` with the stored columns of each row of a table in any mode, and once more when it was suspended. */
export function checkEachRow(
  session: DdlContext,
  table: RelationDescriptor,
  check: (values: Value[]) => undefined,
): Writing {
  const columns = table.columns.filter(({ dropped, virtual }) => !dropped && !virtual)
  return forEachFound(session, table, { columns }, (values) => untilDone(session, () => check(values)))
}

/** Runs a command that must assume rows in a table outside the transactional store. If it fails for rows that are not there, says why. */
export function* assumingRows(session: DdlContext, table: RelationDescriptor, command: Writing): Writing {
  try {
    yield* command
  } catch (error) {
    if (supports(table, 'rewrite') || !(error instanceof DbError) || !/^2[23]/.test(error.sqlstate)) throw error
    // An invalid literal fails on any table.
    if (error.position !== undefined) throw error
    yield* checkEachRow(session, table, () => {
      throw error
    })
    throw new DbError(
      'feature_not_supported',
      `the new column must have a valid default, although "${table.name}" is empty`,
      {
        detail: `Other nodes may still write rows without it, which would fail: ${error.message}.`,
        hint: 'Give the column a constant default that meets its constraints.',
      },
    )
  }
}

/** Calls a compiled expression again after each suspension. */
export function* untilDone<T>(session: DdlContext, evaluate: () => T): Writing<T> {
  for (;;) {
    try {
      return evaluate()
    } catch (error) {
      if (error !== suspended) throw error
      session.blocker = session.running!.blocker
      yield session.running!.suspendedStep
    }
  }
}
