/**
 * min and max by the first row in an order, if the planner finds a path that needs no sort:
 *
 *   SELECT max(x) FROM t WHERE c   →   SELECT (SELECT x FROM t WHERE c AND x IS NOT NULL ORDER BY x DESC LIMIT 1)
 */

import { knobs, probe } from '../../../base/index.ts'
import { functionRow } from '../../bind/calls.ts'
import { conjuncts, everyChild, exprKey, mapChildren, queryUsesLevel, raise } from '../../bind/scope.ts'
import { emptyQuery } from '../../bind/select.ts'
import { conjunction } from '../../bind/view-target.ts'
import type { Aggregate, Expr, Query } from '../../query.ts'
import { boolOid, firstUserOid, int8Oid } from '../../types/oids.ts'
import { hasVolatile } from '../expressions/volatility.ts'
import { containsSublink } from '../joins/rel.ts'
import { prepareQuery } from '../plan-query.ts'
import { type PlanScope, refersOut } from '../scope.ts'

export function minMaxByOrder(scope: PlanScope, query: Query): Query | undefined {
  if (!knobs.minMaxByIndex) return undefined
  if (!query.hasAggregates || query.groupBy.length > 0 || query.groupingSets) return undefined
  if (query.windows.length > 0 || query.hasSrf || scope.builder.partialQueries.has(scope.written)) return undefined
  if (query.from.length !== 1 || query.from[0].kind !== 'entry' || query.ctes.some((cte) => cte.query.modify))
    return undefined
  const aggregates = new Map<string, Aggregate>()
  const isPlain = (e: Expr): boolean => {
    if (e.kind !== 'agg') return (e.kind !== 'sublink' || !queryUsesLevel(e.query, 1)) && everyChild(e, isPlain)
    aggregates.set(exprKey(e), e)
    return isMinOrMax(scope, e)
  }
  const exprs = [...query.targets, ...query.orderBy].map(({ expr }) => expr)
  if (
    ![...exprs, ...(query.distinct ?? []), query.having, query.limit, query.offset].every(
      (e) => e === undefined || isPlain(e),
    )
  )
    return undefined
  if (aggregates.size === 0 || hasVolatile(scope, query)) return undefined
  const replaced = new Map<string, Expr>()
  for (const [key, call] of aggregates) {
    const first = firstValue(scope, query, call)
    if (!prepareQuery(scope.builder, first, scope).estimate().isSorted) return undefined
    replaced.set(key, { kind: 'sublink', link: 'scalar', query: first, type: call.type, typmod: call.typmod })
  }
  const map = (e: Expr): Expr => (e.kind === 'agg' ? replaced.get(exprKey(e))! : mapChildren(e, map))
  probe('minMaxByIndex')
  const targets = query.targets.map((target) => ({ ...target, expr: map(target.expr) }))
  return {
    ...emptyQuery(),
    targets,
    where: query.having && map(query.having),
    limit: query.limit,
    offset: query.offset,
  }
}

function isMinOrMax(scope: PlanScope, { func, up, filter, orderBy, args, type }: Aggregate): boolean {
  const name = func < firstUserOid ? functionRow(scope.builder.context, func)?.name : undefined
  if ((name !== 'min' && name !== 'max') || up > 0 || filter !== undefined || orderBy.length > 0) return false
  return args.length === 1 && args[0].type === type && !containsSublink(args[0])
}

function firstValue(scope: PlanScope, query: Query, { func, args: [arg] }: Aggregate): Query {
  const descending = functionRow(scope.builder.context, func)!.name === 'max'
  const present: Expr = { kind: 'isnull', arg, negated: true, row: false, type: boolOid, typmod: -1 }
  const first: Query = {
    ...emptyQuery(),
    ctes: query.ctes,
    entries: query.entries,
    from: query.from,
    where: conjunction([...conjuncts(query.where), present]),
    targets: [{ expr: arg, name: 'extreme', junk: false }],
    orderBy: [{ expr: arg, descending, nullsFirst: descending }],
    limit: { kind: 'const', text: '1', type: int8Oid, typmod: -1 },
  }
  return refersOut(scope.parent, (level) => queryUsesLevel(first, level)) ? raise(first, 1, 1) : first
}
