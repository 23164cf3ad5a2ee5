/**
 * Correlation: whether a subquery's rows depend on the current row of an outer query. Reading an outer CTE counts only if
 * that CTE is correlated itself, or is the work table of a recursion.
 */

import type { QueryLevel } from '../bind/collation.ts'
import { forEachChild, forEachQueryExpr, forEachSubquery } from '../bind/scope.ts'
import type { CommonTable, Entry, Expr, Query } from '../query.ts'
import type { PlanScope } from './scope.ts'

/** Keeps the search linear in a chain of CTEs. */
const correlatedCtes = new WeakMap<CommonTable, boolean>()

type CteEntry = Entry & { kind: 'cte' }

/** @param counts whether reading a CTE of an outer query makes the subquery correlated */
export function isCorrelated(parent: QueryLevel | undefined, query: Query, counts = isCorrelatedCte): boolean {
  if (parent === undefined) return false
  let found = false
  const visitQuery = (q: Query, depth: number): void => {
    const visit = (e: Expr): void => {
      found ||= 'up' in e && e.up > depth
      if (found) return
      if (e.kind === 'sublink') visitQuery(e.query, depth + 1)
      forEachChild(e, visit)
    }
    for (const entry of q.entries) {
      if (entry.kind !== 'cte' || entry.up <= depth) continue
      let owner: QueryLevel | undefined = parent
      for (let up = depth + 1; up < entry.up; up++) owner = owner?.parent
      found ||= counts(owner, entry)
    }
    forEachQueryExpr(q, visit)
    if (!found) forEachSubquery(q, (inner) => visitQuery(inner, depth + 1))
  }
  visitQuery(query, 0)
  return found
}

/** @param owner the query whose WITH defines the CTE */
export function isCorrelatedCte(owner: QueryLevel | undefined, { name, self }: CteEntry): boolean {
  const table = owner?.query.ctes.find((cte) => cte.name === name)
  if (self || table === undefined) return true
  const counts: typeof isCorrelatedCte = (level, entry) =>
    (level !== owner || entry.name !== name) && isCorrelatedCte(level, entry)
  if (!correlatedCtes.has(table)) correlatedCtes.set(table, isCorrelated(owner, table.query, counts))
  return correlatedCtes.get(table)!
}

/**
 * Returns registers that change whenever the subquery's rows may: the run counters of the correlated CTEs that it reads.
 * Returns undefined if it reads outer columns or a work table.
 */
export function runCounters(scope: PlanScope, query: Query): number[] | undefined {
  const owners = new Set<PlanScope>()
  const isDirect = isCorrelated(scope, query, (owner, entry) => {
    if (isCorrelatedCte(owner, entry)) owners.add(owner as PlanScope)
    return entry.self
  })
  const counters = [...owners].map((owner) => owner.runCounter)
  return !isDirect && counters.every((counter) => counter !== undefined) ? counters : undefined
}
