/**
 * Splits a SELECT into the part that each node runs on its share of the rows, and the rest for the gateway.
 *
 *   GROUP BY a table's first key    the nodes return finished groups, if that table is the one that is divided
 *   aggregates that can be merged   the nodes group their rows and return partial states
 *   ORDER BY with LIMIT             the nodes return their own first rows
 *   otherwise                       the nodes return the columns that the rest reads
 */
import { functionRow } from '../../bind/calls.ts'
import { walkQuery } from '../../bind/expression-walk.ts'
import { exprKey } from '../../bind/scope.ts'
import { emptyQuery } from '../../bind/select.ts'
import { aggregateOf } from '../../functions/registry.ts'
import type { Aggregate, Expr, Query, Var } from '../../query.ts'
import { firstUserOid } from '../../types/oids.ts'
import { aggregateParts } from '../clauses/aggregate-plan.ts'
import { groupingKey } from '../clauses/gapfill-plan.ts'
import { firstRows } from '../clauses/row-goals.ts'
import { typeOf } from '../expressions/compile.ts'
import type { PlanScope } from '../scope.ts'
import { isShippable } from './portable.ts'

export interface SplitQuery {
  readonly kind: 'Aggregate' | 'Partial Aggregate' | 'Top-N' | 'Projection'
  readonly query: Query
  /** The expressions of its first columns. */
  readonly values: readonly Expr[]
  /** The aggregates whose states follow. */
  readonly aggregates: readonly Aggregate[]
}

/** Returns the possible splits, the most selective first. */
export function splitsOf(scope: PlanScope): SplitQuery[] {
  const { query } = scope
  const grouped = query.groupBy.length > 0 || query.groupingSets !== undefined || query.hasAggregates
  const streams = !grouped && query.windows.length === 0 && query.distinct === undefined && !query.hasSrf
  // The gateway alone stops after a few rows.
  if (!grouped && query.limit !== undefined && query.orderBy.length === 0) return []
  const columns = columnsRead(query)
  const projection: SplitQuery = { kind: 'Projection', query: over(query, columns), values: columns, aggregates: [] }
  const selective = grouped ? [wholeGroups(scope), partialAggregate(scope)] : streams ? [topN(scope, projection)] : []
  const splits = [...selective, projection]
  const canShip = (e: Expr): boolean => isShippable(typeOf(scope, e.type)) && (e.kind !== 'var' || e.column > 0)
  return splits.filter((split): split is SplitQuery => split?.values.every(canShip) === true)
}

function over({ entries, from, where }: Query, exprs: readonly Expr[]): Query {
  return {
    ...emptyQuery(),
    entries,
    from,
    where,
    targets: exprs.map((expr) => ({ expr, name: 'column', junk: false })),
  }
}

function wholeGroups(scope: PlanScope): SplitQuery | undefined {
  const { query } = scope
  const { groupBy, having } = query
  const isPlain = query.groupingSets === undefined && !query.hasSrf && groupBy.every((e) => groupingKey(e) === e)
  if (!isPlain || !groupBy.some(({ kind }) => kind === 'var') || aggregateParts(query).groupings.length > 0)
    return undefined
  const { aggregates, vars } = aggregateParts({ ...query, having: undefined })
  const values = distinct([...groupBy, ...vars, ...aggregates])
  const fragment = { ...over(query, values), groupBy, having, hasAggregates: query.hasAggregates }
  const streams = query.windows.length === 0 && query.distinct === undefined && query.orderBy.length > 0
  const limit = streams ? firstRows(scope) : undefined
  return {
    kind: 'Aggregate',
    query: { ...fragment, ...(limit && { orderBy: query.orderBy, limit }) },
    values,
    aggregates: [],
  }
}

function partialAggregate(scope: PlanScope): SplitQuery | undefined {
  const { query } = scope
  const { aggregates, groupings, vars } = aggregateParts(query)
  const merges = ({ func, distinct, orderBy, direct }: Aggregate): boolean =>
    func < firstUserOid &&
    !distinct &&
    orderBy.length === 0 &&
    direct === undefined &&
    aggregateOf(functionRow(scope.builder.context, func)!)?.partial !== undefined
  if (query.groupingSets !== undefined || groupings.length > 0 || query.hasSrf || !aggregates.every(merges))
    return undefined
  // Columns that depend on a grouped primary key do not change the groups.
  const values = distinct([...query.groupBy.map(groupingKey), ...vars])
  const fragment = { ...over(query, [...values, ...aggregates]), groupBy: values, hasAggregates: true }
  return { kind: 'Partial Aggregate', query: fragment, values, aggregates }
}

function topN(scope: PlanScope, projection: SplitQuery): SplitQuery | undefined {
  const limit = firstRows(scope)
  return limit && { ...projection, kind: 'Top-N', query: { ...projection.query, orderBy: scope.query.orderBy, limit } }
}

/** The columns of FROM that the clauses after WHERE read. */
function columnsRead(query: Query): Var[] {
  const found: Var[] = []
  walkQuery({ ...query, ctes: [], entries: [], from: [], where: undefined }, (e, depth) => {
    if (e.kind === 'var' && e.up === depth) found.push({ ...e, up: 0 })
  })
  return distinct(found)
}

function distinct<E extends Expr>(exprs: readonly E[]): E[] {
  return [...new Map(exprs.map((e) => [exprKey(e), e])).values()]
}
