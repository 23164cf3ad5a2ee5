/** Chooses the incremental view that fits a query's shape. */

import { DbError } from '../../base/index.ts'
import { functionRow } from '../../sql/bind/calls.ts'
import { conjuncts, forEachChild, forEachQueryExpr } from '../../sql/bind/scope.ts'
import { isNondeterministic } from '../../sql/catalog/collations.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { supports } from '../../sql/catalog/table-traits.ts'
import { familiesOf, operatorByOid } from '../../sql/functions/registry.ts'
import { compile } from '../../sql/plan/expressions/compile.ts'
import { rowConditions } from '../../sql/plan/row-security.ts'
import type { PlanBuilder, PlanScope } from '../../sql/plan/scope.ts'
import { tablePlanners } from '../../sql/plan/table-planner.ts'
import type { Expr, FromNode, Var } from '../../sql/query.ts'
import type { Type } from '../../sql/types/type.ts'
import { aggregateView } from './aggregate-view.ts'
import type { BoundQuery } from './bound-query.ts'
import type { ResultView } from './result-view.ts'
import { FilterView, JoinView, type Link } from './select-views.ts'

/** Types whose values share `Type.key` across the types of one list. */
const keyFamilies = [
  [20, 21, 23],
  [25, 1043, 19],
]

/** A table of a left-deep join, with the ON clause that joins it. */
interface Joined {
  readonly entry: number
  readonly table: RelationDescriptor
  readonly on: Expr | undefined
  readonly isOuter: boolean
}

/** Returns undefined for a query that must run again after each change. */
export function incrementalView(bound: BoundQuery): ResultView | undefined {
  try {
    return bound.binding.isRowLocal ? viewOf(bound) : undefined
  } catch (error) {
    // The query's own run decides whether this is an error.
    if (error instanceof DbError) return undefined
    throw error
  }
}

function viewOf(bound: BoundQuery): ResultView | undefined {
  const { query } = bound
  const scope = bound.scope()
  const joined = query.from.flatMap((node) => tablesOf(bound, node))
  if (joined.length === 0 || joined.includes(undefined)) return undefined
  bound.binding.isRowLocal = isRowLocal(scope, joined as Joined[])
  if (!bound.binding.isRowLocal || !hasPlainClauses(bound, scope)) return undefined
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

/** Incremental views run no subquery, match keys by their bytes, and read columns from the stored rows. */
function isRowLocal(scope: PlanScope, joined: readonly Joined[]): boolean {
  const { builder, query } = scope
  const isFolding = ({ collation = 0 }: { readonly collation?: number }): boolean =>
    isNondeterministic(builder.context.names.catalog, collation)
  let isLocal = true
  const visit = (expr: Expr): void => {
    if (expr.kind === 'sublink' || (expr.kind === 'collate' && isFolding(expr))) isLocal = false
    forEachChild(expr, visit)
  }
  forEachQueryExpr(query, visit)
  for (const { entry, table } of joined) {
    if (!supports(table, 'changeFeed')) return false
    if (table.columns.some((column) => column.virtual || isFolding(column))) return false
    if (tablePlanners.of(table).visibleRows?.(table, entry, builder) !== undefined) return false
    rowConditions(scope, entry, table).forEach(visit)
  }
  return isLocal
}

function hasPlainClauses(bound: BoundQuery, scope: PlanScope): boolean {
  const { query, builder } = scope
  if (query.ctes.length > 0 || query.windows.length > 0 || query.hasSrf) return false
  if (query.setOperation || query.groupingSets || query.distinct || query.withTies) return false
  if ([query.limit, query.offset].some((expr) => expr && (compile(scope, expr).suspends || bound.constant(expr) < 0)))
    return false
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
  const table = entry.kind === 'relation' ? bound.session.catalog.relation(entry.relation) : undefined
  const isPlain = table !== undefined && 'rm'.includes(table.relkind) && !table.partitioning && !table.heirs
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

/** The operands of a built-in `=` whose result is that of comparing `Type.key`, in both orders. Otherwise empty. */
function hashedOperands(builder: PlanBuilder, expr: Expr): (readonly [Expr, Expr])[] {
  if (expr.kind !== 'func' || operatorByOid(expr.operator ?? 0)?.name !== '=') return []
  const { types } = builder.context.types
  const operands = expr.args.map((arg) => (arg.kind === 'relabel' && arg.typmod < 0 ? arg.arg : arg))
  const familyOf = ({ oid }: Type): number => keyFamilies.find((family) => family.includes(oid))?.[0] ?? oid
  const [left, right] = operands.map(({ type }) => types.type(type))
  const compared = types.type(expr.args[0].type)
  if (!left.hashable || familyOf(left) !== familyOf(right)) return []
  if (familyOf(compared) !== familyOf(left) && compared.kind !== 'p') return []
  return [
    [operands[0], operands[1]],
    [operands[1], operands[0]],
  ]
}

function isColumn(expr: Expr, entry?: number): expr is Var {
  return expr.kind === 'var' && expr.up === 0 && expr.column > 0 && (entry ?? expr.entry) === expr.entry
}
