/**
 * Rewriting all rows of a table with new values of a column, for ALTER TABLE.
 *
 * Not here: how rows move to a new storage (indexes.ts).
 */

import { assert, type Step } from '../../../base/index.ts'
import { tableOidColumn } from '../../bind/scope.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { type Eval, Execution } from '../../execute/execution.ts'
import type { TableAccess } from '../../execute/tables.ts'
import { compile } from '../../plan/expressions/compile.ts'
import { inputsOf, standaloneWriter } from '../../plan/modify/plan-modify.ts'
import type { Expr } from '../../query.ts'
import type { Value } from '../../types/type.ts'
import { contextOf, type DdlContext } from '../context.ts'
import { type Rewriting, rewriteTable } from '../index/indexes.ts'
import { mayQuery, type RowConversion, withPrecomputedRows } from './precomputed-rows.ts'

/** Rewrites all rows with a column's value computed for each. */
export function* recompute(
  session: DdlContext,
  before: RelationDescriptor,
  after: RelationDescriptor,
  column: number,
  value: Expr,
): Generator<Step, void, void> {
  const plan = rowExpression(session, before, value)
  const convert: RowConversion = (values) => {
    const out = [...values]
    out[column - 1] = plan(values)
    return out
  }
  const rewrite = (rows: RowConversion): Generator<Step, void, void> =>
    rewriteWith(
      session,
      before,
      { ...after, emptiedStorage: before.storage },
      { convert: rows, columns: [column, ...inputsOf(value)] },
    )
  if (!mayQuery(session, value)) return yield* rewrite(convert)
  // The function may read the new column, which is NULL until the rewrite.
  session.change('relation', after.oid, {
    ...after,
    columns: after.columns.with(column - 1, { ...after.columns[column - 1], notNull: false }),
  })
  yield* withPrecomputedRows(session, before, after.columns, convert, rewrite)
}

/** Rows with new contents: a new storage for the table and its indexes. */
export function* rewriteWith(
  session: DdlContext,
  source: RelationDescriptor | TableAccess,
  after: RelationDescriptor,
  rewriting?: Rewriting,
): Generator<Step, void, void> {
  const before = 'descriptor' in source ? source.descriptor : source
  const storage = session.newOid()
  const indexes = after.indexes.map((oid) => session.catalog.relationOf(oid))
  for (const index of indexes) {
    const own = index.storage === before.storage
    if (!own) session.catalogWriter.dropStorage(index.storage)
    session.change('relation', index.oid, { ...index, storage: own ? storage : session.newOid() })
  }
  // The old rows are read by the old form of the table, whose descriptor still has its own storage.
  yield* rewriteTable(session, source, { ...after, storage }, rewriting)
}

/** Returns a function of a row's values. Call it inside `asOwner`: the first call compiles the expression with the current role. */
export function rowExpression(
  session: DdlContext,
  table: RelationDescriptor,
  expr: Expr,
): (values: readonly Value[]) => Value {
  let evaluate: ((values: readonly Value[]) => Value) | undefined
  return (values) => {
    assert(session.restricted, "a table's expression runs outside a restricted operation")
    evaluate ??= compileOverRow(session, table, expr)
    return evaluate(values)
  }
}

function compileOverRow(
  session: DdlContext,
  table: RelationDescriptor,
  expr: Expr,
): (values: readonly Value[]) => Value {
  const builder = session.planBuilder(contextOf(session))
  const { writer, scope } = standaloneWriter(builder, { ...table, constraints: [], indexes: [] })
  const compiled: Eval = compile(scope, expr).eval
  const tableoid = scope.register(0, tableOidColumn)
  const x = new Execution(builder.registers + 64, [], session.transaction(), session)
  builder.running = x
  x.r[tableoid] = table.oid
  return (values) => {
    session.running = x
    writer.load(x, values)
    return compiled(x)
  }
}
