/** Chooses the incremental view that fits a query's shape. */
import { functionRow } from '../../sql/bind/calls.ts'
import { conjuncts, forEachChild, forEachQueryExpr } from '../../sql/bind/scope.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { familiesOf } from '../../sql/functions/registry.ts'
import { rowConditions } from '../../sql/plan/row-security.ts'
import type { PlanScope } from '../../sql/plan/scope.ts'
import type { Expr, FromNode, Var } from '../../sql/query.ts'
import { aggregateView } from './aggregate-view.ts'
import type { BoundQuery } from './bound-query.ts'
import { hashedOperands, isColumn } from './dependencies.ts'
import type { ResultView } from './result-view.ts'
import { FilterView, JoinView, type Link } from './select-views.ts'

/** A table of a left-deep join, with the ON clause that joins it. */
interface Joined {
  readonly entry: number
  readonly table: RelationDescriptor
  readonly on: Expr | undefined
  readonly isOuter: boolean
}

/** Returns undefined for a query that must run again after each change. */
export function incrementalView(bound: BoundQuery): ResultView | undefined {
  const { query } = bound
  const scope = bound.scope()
  const joined = query.from.flatMap((node) => tablesOf(bound, node))
  if (joined.length === 0 || joined.includes(undefined) || !hasPlainClauses(bound, scope)) return undefined
  const isGrouped = query.hasAggregates || query.groupBy.length > 0 || query.having !== undefined
  if (joined.length > 1) return isGrouped ? undefined : joinView(bound, scope, joined as Joined[])
  const { entry, table } = joined[0]!
  // The change feed carries neither system columns nor whole-row values.
  let readsOnlyColumns = entry === 0
  const visit = (expr: Expr): void => {
    if (expr.kind === 'var' && !isColumn(expr)) readsOnlyColumns = false
    forEachChild(expr, visit)
  }
  forEachQueryExpr(query, visit)
  rowConditions(scope, entry, table).forEach(visit)
  if (!readsOnlyColumns) return undefined
  return isGrouped ? aggregateView(bound, table) : new FilterView(bound, table)
}

function hasPlainClauses(bound: BoundQuery, { builder }: PlanScope): boolean {
  const { query, dependencies } = bound
  if (!dependencies.isRowLocal || query.ctes.length > 0 || query.windows.length > 0 || query.hasSrf) return false
  if (query.setOperation || query.groupingSets || query.distinct || query.withTies) return false
  if ([query.limit, query.offset].some((expr) => expr !== undefined && bound.constant(expr) < 0)) return false
  // A vector index orders by distance only approximately.
  const isDistance = (expr: Expr): boolean =>
    expr.kind === 'func' && familiesOf(expr.operator ?? 0).some(({ purpose }) => purpose === 'o')
  // Gap filling adds rows.
  const fillsGaps = (expr: Expr): boolean =>
    expr.kind === 'func' && functionRow(builder.context, expr.func)?.name === 'time_bucket_gapfill'
  return !query.orderBy.some(({ expr }) => isDistance(expr)) && !query.groupBy.some(fillsGaps)
}

/** An undefined item stands for anything but a plain table under inner and left joins. */
function tablesOf(bound: BoundQuery, node: FromNode, on?: Expr, isOuter = false): (Joined | undefined)[] {
  if (node.kind === 'join') {
    if (node.right.kind === 'join' || (node.join !== 'inner' && node.join !== 'left')) return [undefined]
    return [...tablesOf(bound, node.left), ...tablesOf(bound, node.right, node.on, node.join === 'left')]
  }
  const entry = bound.query.entries[node.entry]
  const table = entry.kind === 'relation' ? bound.dependencies.relations.get(entry.relation) : undefined
  const isPlain = table !== undefined && table.relkind !== 'v' && !table.partitioning && !table.heirs
  return [isPlain ? { entry: node.entry, table, on, isOuter } : undefined]
}

function joinView(bound: BoundQuery, { builder }: PlanScope, joined: readonly Joined[]): ResultView | undefined {
  const identifying: number[] = []
  const links: Link[] = []
  for (const [i, { entry, table, on, isOuter }] of joined.entries()) {
    const { keyColumns } = builder.tableAccess(table.oid)
    const isEarlier = (expr: Expr): expr is Var => joined.slice(0, i).some((other) => isColumn(expr, other.entry))
    /** The columns of earlier tables that this table's columns are joined with. */
    const equals = new Map<number, Var>()
    for (const condition of conjuncts(on))
      for (const [own, other] of hashedOperands(builder, condition))
        if (isColumn(own, entry) && isEarlier(other)) equals.set(own.column, other)
    // A table that is joined by its key adds nothing to a row's identity, so a new foreign key shows as an update.
    if (keyColumns.length === 0 || !keyColumns.every((column) => equals.has(column))) identifying.push(entry)
    // The columns of a left-joined table are NULL in some of the rows that it affects.
    if (isOuter || keyColumns.length === 0)
      links.push({ table, columns: [...equals.keys()], exprs: [...equals.values()] })
    else {
      const exprs = keyColumns.map((column): Expr => {
        const { type, typmod } = table.columns[column - 1]
        return { kind: 'var', up: 0, entry, column, type, typmod }
      })
      links.push({ table, columns: keyColumns, exprs })
    }
  }
  return links.some(({ columns }) => columns.length === 0) ? undefined : new JoinView(bound, identifying, links)
}
