/**
 * Filters and orders enter a subquery that cannot be merged into its parent: below UNION, GROUP BY, DISTINCT and windows.
 *
 *   (SELECT owner, count(*) FROM pet GROUP BY owner) p ON p.owner = person.id      reads one person's pets, by an index
 *
 * The parent still tests each filter, so a subquery may apply one to only some of its branches.
 */

import { deriveAll, outputsOf } from '../../bind/collation.ts'
import { spend } from '../../bind/effort.ts'
import { contains } from '../../bind/function-call.ts'
import { conjuncts, mapChildren, repeated, sameExpr, someChild } from '../../bind/scope.ts'
import { conjunction } from '../../bind/view-target.ts'
import { familiesOf, operatorByOid } from '../../functions/registry.ts'
import type { Expr, Query, SetOperation, SortItem, Var } from '../../query.ts'
import { firstUserOid } from '../../types/oids.ts'
import { rankingKind } from '../clauses/window-plan.ts'
import { acts } from '../expressions/volatility.ts'
import { containsSublink, getRel, type Rel, relsOf } from '../joins/rel.ts'
import { equal } from '../paths/key-bounds.ts'
import { isInteger } from '../paths/key-values.ts'
import { PlanScope } from '../scope.ts'
import { viewQuery } from '../view.ts'
import { isGrouped } from './clauses.ts'
import { collatesAlike, keepsGroups, uncast } from './operands.ts'
import { inlinableBody } from './table-functions.ts'

/** The entry whose columns are a subquery's outputs. */
export type Outputs = Pick<Rel, 'scope' | 'entry'>

/**
 * Restates an expression in the scope of `rel`, through merged subqueries. Its other columns and its subqueries become
 * values from outside. Returns undefined if that is impossible.
 */
export function restated(rel: Rel, scope: PlanScope, expr: Expr): Expr | undefined {
  let holds = true
  const visit = (at: PlanScope, e: Expr): Expr => {
    if (e.kind !== 'var' && e.kind !== 'sublink' && e.kind !== 'agg' && e.kind !== 'grouping')
      return mapChildren(e, (child) => visit(at, child))
    if (!relsOf(at, e).has(rel)) {
      if (at === rel.scope && e.kind === 'var') return e
      holds &&= deriveAll(at.builder.context, at, [e]).strength === 'default'
      return rel.scope.borrow(at, e)
    }
    if (e.kind !== 'var' || e.column <= 0) {
      holds = false
      return e
    }
    const source = at.outer(e.up).sources[e.entry]
    if (source?.kind !== 'inlined') return getRel(at.outer(e.up), e.entry) === rel ? { ...e, up: 0 } : e
    const definition = source.exprs[e.column - 1]
    holds &&= collatesAlike(at, e, source.scope, definition)
    return visit(source.scope, definition)
  }
  const result = visit(scope, expr)
  return holds ? result : undefined
}

/** Restates an expression over a subquery's outputs inside the subquery. Returns undefined if an output must not be repeated. */
function inside({ scope, entry }: Outputs, inner: PlanScope, expr: Expr, isBarrier = false): Expr | undefined {
  const outputs = outputsOf(inner.query)
  let holds = true
  const visit = (e: Expr): Expr => {
    if (e.kind !== 'var') return mapChildren(e, visit)
    if (e.up > 0 || e.entry !== entry) return { ...e, up: e.up + 1 }
    const output = outputs[e.column - 1].expr
    holds &&= output.type === e.type && !containsSublink(output) && !contains(output, 'srf') && !acts(inner, output)
    holds &&= collatesAlike(scope, e, inner, output) && (!isBarrier || isStored(inner, output))
    return output.kind === 'var' ? output : repeated(output)
  }
  const result = visit(expr)
  return holds ? result : undefined
}

/** Whether reading the output computes nothing, so that it cannot fail on a row that a barrier hides. */
function isStored(scope: PlanScope, output: Expr): boolean {
  spend(10)
  const column = uncast(output)
  if (column.kind !== 'var' || column.up > 0 || column.column <= 0) return column.kind === 'const'
  const entry = scope.entry(column.entry)
  const owner = entry.kind === 'cte' ? scope.outer(entry.up) : scope
  const cte = entry.kind === 'cte' ? owner.query.ctes.find(({ name }) => name === entry.name) : undefined
  const body = inlinableBody(scope, entry)
  const stored = entry.kind === 'relation' ? viewQuery(scope, entry.relation) : (cte?.query ?? body)
  const query = entry.kind === 'subquery' ? entry.query : stored
  // Only a subquery that is merged into this one computes its outputs here. The branches of a set operation are asked in turn.
  if (query === undefined || cte?.recursive) return true
  return isStored(new PlanScope(scope.builder, query, owner), outputsOf(query)[column.column - 1].expr)
}

export function isUnionAll(node: SetOperation['left']): boolean {
  // Chains lean to the left, and may be long.
  let at = node
  for (; at.kind === 'setop'; at = at.left) if (at.op !== 'union' || !at.all || !isUnionAll(at.right)) return false
  return true
}

/** Returns the outputs of a set operation, which are those of each branch. */
export function resultOf(scope: PlanScope): Outputs {
  return { scope, entry: scope.query.entries.findIndex(({ kind }) => kind === 'result') }
}

/**
 * Returns the subquery with a filter on its outputs applied as early as possible, or undefined if that gains nothing.
 * @param isBarrier the subquery is a security barrier. The filter must then be leakproof.
 */
export function withFilter(outputs: Outputs, query: Query, filter: Expr, isBarrier: boolean): Query | undefined {
  if (query.command !== 'select' || query.limit !== undefined || query.offset !== undefined) return undefined
  spend(20)
  const scope = new PlanScope(outputs.scope.builder, query, outputs.scope)
  const test = inside(outputs, scope, filter, isBarrier)
  if (test === undefined || contains(test, 'agg') || contains(test, 'window')) return undefined
  const keepsGroupsOf = (keys: readonly Expr[]): boolean =>
    keepsGroups(scope, test, (e) => keys.some((key) => sameExpr(key, e)))
  const all = (): Expr[] => outputsOf(query).map(({ expr }) => expr)
  if (query.setOperation !== undefined) {
    if (!isUnionAll(query.setOperation) && !keepsGroupsOf(all())) return undefined
    const entries = query.entries.map((entry) => {
      const branch = entry.kind === 'subquery' ? withFilter(resultOf(scope), entry.query, test, isBarrier) : undefined
      return branch === undefined ? entry : { ...entry, query: branch }
    })
    return entries.some((entry, i) => entry !== query.entries[i]) ? { ...query, entries } : undefined
  }
  if (!query.windows.every(({ partitionBy }) => keepsGroupsOf(partitionBy))) return undefined
  if (query.distinct !== undefined && !keepsGroupsOf(query.distinct.length > 0 ? query.distinct : all()))
    return undefined
  if (isGrouped(query) || query.having) return { ...query, having: conjunction([...conjuncts(query.having), test]) }
  return { ...query, where: conjunction([...conjuncts(query.where), test]) }
}

/** If a filter such as `n <= 10` bounds an output that numbers the subquery's rows in their order, returns its two sides. */
export function rankBound(
  { scope, entry }: Outputs,
  query: Query,
  filter: Expr,
): { rank: Var; bound: Expr } | undefined {
  const [window, second] = query.windows
  if (filter.kind !== 'func' || window?.partitionBy.length !== 0 || second !== undefined) return undefined
  if (query.distinct !== undefined || query.hasSrf || !startsWith(window.orderBy, query.orderBy)) return undefined
  const isOutput = (e: Expr): e is Var => e.kind === 'var' && e.up === 0 && e.entry === entry
  const readsOutput = (e: Expr): boolean => isOutput(e) || someChild(e, readsOutput)
  const side = filter.args.findIndex(isOutput)
  const [rank, bound] = [filter.args[side], filter.args[1 - side]]
  const operator = side === 0 ? filter.operator : operatorByOid(filter.operator ?? 0)?.commutator
  const isUpper = familiesOf(operator ?? 0).some(({ method, strategy }) => method === 403 && strategy <= equal)
  if (side < 0 || !isUpper || !isOutput(rank) || !isInteger(bound.type) || readsOutput(bound)) return undefined
  const call = outputsOf(query)[rank.column - 1].expr
  if (call.kind !== 'window') return undefined
  const counts =
    call.star &&
    window.frame.start.kind === 'unbounded preceding' &&
    window.frame.exclude === 'none' &&
    call.func < firstUserOid
  return counts || rankingKind(scope, call) >= 0 ? { rank, bound } : undefined
}

/** Returns the subquery sorted by keys over its outputs: itself if it has that order, and undefined if it cannot take it. */
export function withOrder(outputs: Outputs, query: Query, keys: readonly SortItem[]): Query | undefined {
  // A row that changes while its lock is awaited leaves the order.
  if (query.command !== 'select' || query.marks.length > 0) return undefined
  const scope = new PlanScope(outputs.scope.builder, query, outputs.scope)
  const orderBy: SortItem[] = []
  for (const key of keys) {
    const expr = inside(outputs, scope, key.expr)
    if (expr === undefined || (query.distinct !== undefined && key.expr.kind !== 'var')) return undefined
    orderBy.push({ ...key, expr })
  }
  if (startsWith(query.orderBy, orderBy)) return query
  const isFree = query.orderBy.length === 0 && !query.limit && !query.offset && !query.distinct?.length
  return isFree ? { ...query, orderBy } : undefined
}

/** Whether rows in the first order are in the second as well. */
export function startsWith(order: readonly SortItem[], prefix: readonly SortItem[]): boolean {
  return prefix.every(({ expr, descending, nullsFirst }, i) => {
    const key = order[i]
    return key?.descending === descending && key.nullsFirst === nullsFirst && sameExpr(key.expr, expr)
  })
}
