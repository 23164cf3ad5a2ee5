/** Conditions over decoded rows: row filters and row-level security policies. */

import { ParameterTypes } from '../../sql/bind/context.ts'
import { usesOf } from '../../sql/bind/dependencies.ts'
import { relationEntry } from '../../sql/bind/from.ts'
import { tableOidColumn } from '../../sql/bind/scope.ts'
import { emptyQuery } from '../../sql/bind/select.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { Execution } from '../../sql/execute/execution.ts'
import { compile } from '../../sql/plan/expressions/compile.ts'
import { PlanScope } from '../../sql/plan/scope.ts'
import { withVirtualValues } from '../../sql/plan/virtual-columns.ts'
import type { Expr } from '../../sql/query.ts'
import type { StatementContext } from '../../sql/session/contexts.ts'
import type { Value } from '../../sql/types/type.ts'
import type { Transaction } from '../../transaction/index.ts'

export interface RowTest {
  readonly x: Execution
  /** The attribute numbers that the conditions read. */
  readonly columns: readonly number[]
  readonly conditions: readonly ((x: Execution) => Value)[]
  /** @param holder the table or table partition that stores the row */
  load(row: readonly Value[], holder?: number): void
}

/** @param conditionsOf returns expressions that read the table as entry 0 */
export function compileRowTest(
  session: StatementContext,
  tx: Transaction,
  table: RelationDescriptor,
  conditionsOf: (scope: PlanScope) => readonly Expr[],
): RowTest {
  const builder = session.planBuilder(session.bindContext('', new ParameterTypes([], false)))
  const scope = new PlanScope(builder, { ...emptyQuery(), entries: [relationEntry(table, undefined)] }, undefined)
  const exprs = conditionsOf(scope).map((expr) => withVirtualValues(session.catalog, expr, scope.query))
  const used = usesOf(exprs, table.oid).relations.get(table.oid) ?? new Set()
  const columns = table.columns.filter((c) => !c.dropped && (used.has(c.number) || used.has(0))).map((c) => c.number)
  const registers = columns.map((column) => scope.register(0, column))
  const tableoid = scope.register(0, tableOidColumn)
  const conditions = exprs.map((expr) => compile(scope, expr).eval)
  const x = new Execution(builder.registers + 64, [], tx, session)
  builder.running = x
  const load = (row: readonly Value[], holder = table.oid): void => {
    x.r[tableoid] = holder
    for (let i = 0; i < columns.length; i++) x.r[registers[i]] = row[columns[i] - 1]
  }
  return { x, columns, conditions, load }
}
