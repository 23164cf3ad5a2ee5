/** Reads a table through its method's access path, for DDL that validates rows outside the transactional store. */
import { DbError, END, ROW } from '../../../base/index.ts'
import { quoteIdentifier } from '../../bind/type-name.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { supports } from '../../catalog/table-traits.ts'
import { suspended } from '../../execute/execution.ts'
import type { Writing } from '../../execute/modify/row-writer.ts'
import { parse } from '../../parse/parser.ts'
import type { DdlContext, WorkerContext } from '../../session/contexts.ts'
import { superuser } from '../../session/database/database.ts'
import { PlanRun } from '../../session/portals/run-plan.ts'
import { asOwner } from '../../session/restricted.ts'
import type { Value } from '../../types/type.ts'
import { forEachRow } from '../index/indexes.ts'

/** Calls `check` with each row of a table in any mode, and once more when it was suspended. */
export function* checkEachRow(
  session: DdlContext,
  table: RelationDescriptor,
  check: (values: Value[]) => undefined,
): Writing {
  const { catalog, statementCache } = session
  if (supports(table, 'rewrite'))
    return yield* forEachRow(session, session.tables.access(catalog, table), (_key, values) => check(values))
  const columns = table.columns.map(({ name, dropped, virtual }) =>
    dropped || virtual ? 'NULL' : quoteIdentifier(name),
  )
  const sql = `SELECT ${columns} FROM ${quoteIdentifier(catalog.schema(table.schema)!.name)}.${quoteIdentifier(table.name)}`
  // Validation needs no privilege on the table, and this query runs no user's code.
  const plan = yield* asOwner(session, superuser, function* () {
    return statementCache.planOf(statementCache.prepare(sql, parse(sql)[0], []))
  })
  const run = new PlanRun(session as WorkerContext, plan, [], Number.POSITIVE_INFINITY)
  try {
    for (let step = run.next(false); step !== END; step = run.next(false)) {
      if (step !== ROW) yield step
      else yield* untilDone(session, () => check(plan.fields!.map(({ slot }) => run.x.r[slot])))
    }
  } finally {
    run.close()
  }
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
