/**
 * A sub-query with few rows as a list that an index is searched by, where a semi-join would read the whole table:
 *
 *   id IN (SELECT owner FROM …)                    id = ANY (ARRAY(SELECT owner FROM …))
 *   EXISTS (SELECT FROM … WHERE owner = id)        the same
 *   id = 1 OR id IN (SELECT owner FROM …)          the same in each arm
 *
 * Not here: which of the two is taken (problem-path.ts).
 */
import { knobs, probe } from '../../../base/index.ts'
import { conjuncts, raise, rowCtid, usesLevel } from '../../bind/scope.ts'
import { conjunction } from '../../bind/view-target.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Expr, Query, SubLink } from '../../query.ts'
import { isTrueArray } from '../../types/container/array.ts'
import { boolOid } from '../../types/oids.ts'
import { isCorrelated } from '../correlation.ts'
import { columnOf, isIndexed } from '../cost/estimate.ts'
import { querySize } from '../cost/query-size.ts'
import { typeOf } from '../expressions/compile.ts'
import { hasVolatile } from '../expressions/volatility.ts'
import { type Condition, condition, containsSublink, relsOf } from '../joins/rel.ts'
import { isJoinable } from '../joins/semi-join.ts'
import type { PlanScope } from '../scope.ts'

/** Undefined for other conditions, and where it would not pay. */
export function listLookup(scope: PlanScope, link: Expr): Condition | undefined {
  if (link.kind === 'or') {
    const args = link.args.map((arm) => listLookup(scope, arm)?.expr ?? arm)
    return args.some((arm, i) => arm !== link.args[i]) ? condition(scope, { ...link, args }) : undefined
  }
  const list = link.kind === 'sublink' ? keyList(link) : undefined
  return list && lookup(scope, list.left, list.operator, list.query)
}

/**
 * In a live query, a short filtered subquery, such as the user's teams, always becomes a list, also without an index. The scan
 * then records its values, and other teams' rows cause no run.
 */
export function membershipList(scope: PlanScope, link: Expr): Condition | undefined {
  if (scope.builder.context.reads === undefined || link.kind !== 'sublink') return undefined
  const list = keyList(link)
  if (list === undefined || isCorrelated(scope, list.query)) return undefined
  const hasTables = list.query.entries.some(({ kind }) => kind !== 'function')
  if (hasTables && list.query.where === undefined) return undefined
  return lookup(
    scope,
    list.left,
    list.operator,
    list.query,
    hasTables ? knobs.maxLiveListItems : Number.POSITIVE_INFINITY,
  )
}

/** Restates EXISTS or IN as `(left) operators ANY (query)`. */
export function subqueryKeys(
  link: SubLink,
): { left: readonly Expr[]; operators: readonly number[]; query: Query } | undefined {
  const { query } = link
  if (link.link === 'any') return { left: link.left!, operators: link.operators!, query }
  if (link.link !== 'exists' || !isJoinable(query)) return undefined
  const parts = conjuncts(query.where)
  const joining = parts.filter((e) => usesLevel(e, 1))
  const keys = joining.flatMap((e) => {
    if (e.kind !== 'func' || e.operator === undefined || e.args.length !== 2) return []
    const outer = e.args.findIndex((arg) => !usesLevel(arg, 0))
    const operator = outer === 0 ? e.operator : (operatorByOid(e.operator)?.commutator ?? 0)
    return outer < 0 ? [] : { left: raise(e.args[outer], -1, 1), operator, expr: e.args[1 - outer] }
  })
  if (keys.length === 0 || keys.length < joining.length || keys.some(({ left }) => containsSublink(left)))
    return undefined
  const targets = keys.map(({ expr }) => ({ expr, name: 'key', junk: false }))
  const where = conjunction(parts.filter((e) => !joining.includes(e)))
  return {
    left: keys.map(({ left }) => left),
    operators: keys.map(({ operator }) => operator),
    query: { ...query, targets, where, distinct: undefined, orderBy: [] },
  }
}

/** The same for one column. */
export function keyList(link: SubLink): { left: Expr; operator: number; query: Query } | undefined {
  const keys = subqueryKeys(link)
  return keys?.left.length === 1 ? { left: keys.left[0], operator: keys.operators[0], query: keys.query } : undefined
}

/** @param maxItems replaces the test of whether an index makes it pay */
function lookup(
  scope: PlanScope,
  left: Expr,
  operator: number,
  query: Query,
  maxItems?: number,
): Condition | undefined {
  if (!knobs.listLookup) return undefined
  const column = columnOf(scope, left)
  const row = operatorByOid(operator)
  const isCtid = left.kind === 'func' && left.func === rowCtid && maxItems === undefined
  const isSearchable = isCtid || (column !== undefined && (maxItems !== undefined || isIndexed(scope, column, true)))
  if (row?.name !== '=' || !isSearchable) return undefined
  const type = typeOf(scope, query.targets.find((t) => !t.junk)!.expr.type)
  if (type.array === 0 || isTrueArray(type) || hasVolatile(scope, query)) return undefined
  const right: Expr = { kind: 'sublink', link: 'array', query, type: type.array, typmod: -1 }
  if (
    relsOf(scope, right).size > 0 ||
    querySize(scope, query).rows >
      (maxItems ?? Math.min(knobs.maxLookupListItems, (column?.rows ?? Number.POSITIVE_INFINITY) / 10))
  )
    return undefined
  probe('listLookup')
  return condition(scope, {
    kind: 'anyall',
    any: true,
    func: row.code,
    operator,
    left,
    right,
    type: boolOid,
    typmod: -1,
  })
}
