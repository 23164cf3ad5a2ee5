/** Rules for GROUP BY, HAVING, WINDOW and ORDER BY. */
import { contains } from '../../bind/function-call.ts'
import { conjuncts, sameExpr, someChild, usesLevel } from '../../bind/scope.ts'
import { conjunction } from '../../bind/view-target.ts'
import type { Expr, Query, Var } from '../../query.ts'
import { aggregateParts } from '../clauses/aggregate-plan.ts'
import { groupingKey } from '../clauses/gapfill-plan.ts'
import { isFixed } from '../expressions/constant-folding.ts'
import { acts } from '../expressions/volatility.ts'
import type { PlanScope } from '../scope.ts'
import { dropDecidedBranches } from './branches.ts'
import { equatedSides, keepsGroups, uncast } from './operands.ts'

export function isGrouped({ groupBy, groupingSets, hasAggregates }: Query): boolean {
  return groupBy.length > 0 || groupingSets !== undefined || hasAggregates
}

/** `GROUP BY a HAVING a = 1` becomes `WHERE a = 1 GROUP BY a`, so that the other groups are not computed. */
export function moveHavingToWhere(scope: PlanScope, query: Query): Query | undefined {
  const { having, groupBy, groupingSets } = query
  // Without keys there is a group even if no row passes.
  if (having === undefined || groupBy.length === 0 || groupingSets?.some((set) => set.length === 0)) return undefined
  // Gap filling adds groups, and takes its range from WHERE.
  const keys = groupBy.filter(
    (key, i) => groupingKey(key) === key && (groupingSets?.every((set) => set.includes(i)) ?? true),
  )
  const isKey = (e: Expr): boolean => keys.some((key) => sameExpr(key, e)) && !contains(e, 'srf')
  const others = groupBy.filter((key) => !keys.includes(key))
  const readsOther = (e: Expr): boolean => others.some((key) => sameExpr(key, e)) || someChild(e, readsOther)
  const parts = conjuncts(having)
  const moved = parts.filter((part) => keepsGroups(scope, part, isKey) && !readsOther(part) && !acts(scope, part))
  if (moved.length === 0 || (groupingSets !== undefined && !moved.every((part) => usesLevel(part, 0)))) return undefined
  const rest = parts.filter((part) => !moved.includes(part))
  return { ...query, where: conjunction([...conjuncts(query.where), ...moved]), having: conjunction(rest) }
}

/** `GROUP BY id, name` becomes `GROUP BY id` if that is the primary key, so that a group is found by fewer values. */
export function dropDependentGroupKeys(scope: PlanScope, query: Query): Query | undefined {
  const { groupBy, groupingSets, hasSrf } = query
  // GROUPING() and gap filling refer to the keys as they were written.
  if (groupBy.length < 2 || groupingSets !== undefined || hasSrf || groupBy.some((key) => groupingKey(key) !== key))
    return undefined
  const { catalog } = scope.builder.context.names
  const columns = groupBy.filter((key): key is Var => key.kind === 'var' && key.up === 0 && key.column > 0)
  const dependent: Expr[] = columns.filter(({ entry: index, column }) => {
    const entry = query.entries[index]
    const table = entry.kind === 'relation' ? catalog.relation(entry.relation) : undefined
    if (table === undefined || table.heirs !== undefined) return false
    const primary = table.indexes.map((oid) => catalog.relationOf(oid).index!).find((info) => info.primary)
    const key = primary?.unique && !primary.build ? primary.columns.map((part) => part.column) : [column]
    return !key.includes(column) && key.every((n) => columns.some((v) => v.entry === index && v.column === n))
  })
  if (dependent.length === 0 || aggregateParts(query).groupings.length > 0) return undefined
  return { ...query, groupBy: groupBy.filter((key) => !dependent.includes(key)) }
}

/** Windows whose functions nobody reads would keep a subquery from being merged into its parent. */
export function dropUnusedWindows(_scope: PlanScope, query: Query): Query | undefined {
  if (query.windows.length === 0) return undefined
  const exprs = [...[...query.targets, ...query.orderBy].map(({ expr }) => expr), ...(query.distinct ?? [])]
  const hasEffects = query.hasAggregates || query.hasSrf
  return hasEffects || exprs.some((e) => contains(e, 'window')) ? undefined : { ...query, windows: [] }
}

/** Returns a test of whether WHERE leaves an expression only one value. */
function constantTest(scope: PlanScope, { where }: Query): (e: Expr) => boolean {
  const equated = conjuncts(where).flatMap((part) => equatedSides(scope, part))
  return (e) => equated.some(([a, b]) => sameExpr(a, uncast(e)) && !usesLevel(b, 0) && !acts(scope, b))
}

/** `WHERE a = $1` leaves `PARTITION BY a` one partition, so the window needs only its ORDER BY. */
export function simplifyPartitionKeys(scope: PlanScope, query: Query): Query | undefined {
  if (query.windows.length === 0 || query.groupingSets !== undefined || query.hasSrf) return undefined
  const isConstant = constantTest(scope, query)
  if (!query.windows.some(({ partitionBy }) => partitionBy.some(isConstant))) return undefined
  const windows = query.windows.map((w) => ({ ...w, partitionBy: w.partitionBy.filter((key) => !isConstant(key)) }))
  return { ...query, windows }
}

/** `WHERE a = $1 ORDER BY a, CASE WHEN $2 THEN b END` sorts by `b` or not at all, which an index may serve. */
export function simplifySortKeys(scope: PlanScope, query: Query): Query | undefined {
  // Grouping, DISTINCT and ties refer to the keys as they were written.
  if (query.orderBy.length === 0 || isGrouped(query) || query.distinct !== undefined || query.withTies || query.hasSrf)
    return undefined
  const isConstant = constantTest(scope, query)
  const orderBy = query.orderBy.flatMap((key) => {
    const isPlain = key.expr.kind === 'var'
    if (!isPlain && acts(scope, key.expr)) return key
    const expr = (isPlain ? undefined : dropDecidedBranches(scope, key.expr)) ?? key.expr
    if (isFixed(scope, expr) || isConstant(expr)) return []
    return expr === key.expr ? key : { ...key, expr }
  })
  const isSame = orderBy.length === query.orderBy.length && orderBy.every((key, i) => key === query.orderBy[i])
  return isSame ? undefined : { ...query, orderBy }
}
