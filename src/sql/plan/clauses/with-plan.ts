/** Common tables: planned where they are used when one place uses them, else computed once and shared. */

import { forEachChild, forEachQueryExpr, forEachSubquery } from '../../bind/scope.ts'
import { CteScan, SharedRows, WithTables } from '../../execute/operators/cte.ts'
import { LateRegisters, Rename } from '../../execute/operators/rename.ts'
import type { CommonTable, Entry, Expr, Query } from '../../query.ts'
import { hasVolatile } from '../expressions/volatility.ts'
import { planSubquery } from '../modify/write-subquery.ts'
import { type Planned, planQuery } from '../plan-query.ts'
import type { PlanScope } from '../scope.ts'
import { planRecursive } from './set-operation-plan.ts'

/** Makes the query's common tables known to its scope; the result wraps the finished plan when some are shared. */
export function planCommonTables(scope: PlanScope): (planned: Planned) => Planned {
  const shared: SharedRows[] = []
  const references = countReferences(scope.query)
  const { modify } = scope.query
  const writesLast = modify !== undefined && modify.returning === undefined
  const read: SharedRows[] = []
  const unread: SharedRows[] = []
  if (scope.query.ctes.length > 0 && scope.correlated) scope.runCounter = scope.builder.allocate()
  for (const table of scope.query.ctes) {
    const count = references.get(table.name) ?? 0
    const rows = addTable(scope, table, count, shared)
    // In the order in which PostgreSQL calls their triggers: what nobody reads comes last, and the last of it first.
    if (rows !== undefined) count > 0 && !writesLast ? read.push(rows) : unread.unshift(rows)
  }
  const writing = [...read, ...unread]
  return (planned) =>
    shared.length === 0 && scope.runCounter === undefined
      ? planned
      : { ...planned, operator: new WithTables(planned.operator, shared, writing, writesLast, scope.runCounter) }
}

/** @returns the rows of a table that changes data. */
function addTable(
  scope: PlanScope,
  table: CommonTable,
  references: number,
  shared: SharedRows[],
): SharedRows | undefined {
  const plain = !table.recursive && table.query.modify === undefined && table.query.command === 'select'
  if (
    plain &&
    table.materialized !== 'always' &&
    (references <= 1 || table.materialized === 'never') &&
    !hasVolatile(scope, table.query)
  ) {
    scope.commonTables.push({
      name: table.name,
      inline: table.query,
      scan: (reader, byColumn) => {
        const planned =
          reader.builder === scope.builder
            ? planSubquery(scope, table.query)
            : planQuery(reader.builder, table.query, scope)
        return new Rename(planned.operator, byColumn, planned.outputs)
      },
    })
    return undefined
  }
  let rows: SharedRows | undefined
  const plan = (): SharedRows => {
    if (rows === undefined) {
      const { builder } = scope
      const planned = table.recursive ? planRecursive(scope, table) : planSubquery(scope, table.query)
      builder.complete(planned.operator, planned.outputs)
      rows = new SharedRows(
        planned.operator,
        planned.outputs,
        planned.outputs.map((r) => builder.typeOfRegister(r)),
      )
      shared.push(rows)
      builder.subplans.push({ name: `CTE ${table.name}`, plan: planned.operator })
    }
    return rows
  }
  scope.commonTables.push({
    name: table.name,
    inline: undefined,
    scan: (_reader, byColumn, alias) => {
      const read = plan()
      return new LateRegisters(
        (registers) =>
          new CteScan(
            read,
            read.outputs.map((_, i) => registers.get(i + 1) ?? -1),
            table.name,
            alias,
          ),
        byColumn,
      )
    },
  })
  return table.query.modify === undefined ? undefined : plan()
}

/** How often each of the query's common tables is read, in it and in the queries inside. */
function countReferences(query: Query): ReadonlyMap<string, number> {
  const counts = new Map<string, number>()
  if (query.ctes.length === 0) return counts
  const inQuery = (q: Query, level: number): void => {
    for (const e of q.entries as readonly Entry[])
      if (e.kind === 'cte' && e.up === level && !e.self) counts.set(e.name, (counts.get(e.name) ?? 0) + 1)
    forEachQueryExpr(q, (e) => inExpr(e, level))
    forEachSubquery(q, (s) => inQuery(s, level + 1))
  }
  const inExpr = (e: Expr, level: number): void => {
    if (e.kind === 'sublink') inQuery(e.query, level + 1)
    forEachChild(e, (x) => inExpr(x, level))
  }
  inQuery(query, 0)
  return counts
}
