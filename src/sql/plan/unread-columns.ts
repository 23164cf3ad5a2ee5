/**
 * Columns of a sub-query that the query around it does not read are NULL, so that nothing decodes or computes them: neither
 * functions nor aggregates nor sub-queries, nor what 1/0 would raise.
 *
 *   SELECT id FROM (SELECT id, (SELECT count(*) …) AS n, 1/0 AS bad …)    →    SELECT id FROM (SELECT id, NULL, NULL …)
 *
 * As in PostgreSQL what calls volatile functions or returns sets is computed all the same, unless all that counts is
 * whether there is a row (EXISTS).
 */

import { getOrInsert } from '../../base/index.ts'
import { walkQuery } from '../bind/expression-walk.ts'
import { contains } from '../bind/function-call.ts'
import type { Expr, Query } from '../query.ts'
import { acts } from './expressions/volatility.ts'
import { isUnionAll } from './normalize/push-down.ts'
import type { PlanScope } from './scope.ts'

/** Queries never change. By entry the columns that are read of it; 0 is the whole row. */
const known = new WeakMap<Query, readonly ReadonlySet<number>[]>()

/** The query of an entry, without what is computed for nobody. */
export function withoutUnread(scope: PlanScope, entry: number, query: Query): Query {
  const read = scope.query.modify === undefined ? columnsRead(scope.query)[entry] : undefined
  return read === undefined || read.has(0) ? query : withOnly(scope, query, read)
}

function withOnly(scope: PlanScope, query: Query, read: ReadonlySet<number>): Query {
  // Rows that are compared with each other need all their columns.
  if (query.distinct?.length === 0) return query
  if (query.setOperation !== undefined) {
    if (query.orderBy.length > 0 || !isUnionAll(query.setOperation)) return query
    const entries = query.entries.map((e) =>
      e.kind === 'subquery' ? { ...e, query: withOnly(scope, e.query, read) } : e,
    )
    return { ...query, entries }
  }
  let column = 0
  let changed = false
  const targets = query.targets.map((t) => {
    if (t.junk || read.has(++column) || isCheap(t.expr) || contains(t.expr, 'srf') || acts(scope, t.expr)) return t
    changed = true
    const { type, typmod } = t.expr
    return { ...t, expr: { kind: 'const' as const, text: undefined, type, typmod } }
  })
  return changed ? { ...query, targets } : query
}

/** A query of which only the existence of rows counts. */
export function withoutTargets(query: Query): Query {
  const plain =
    query.command === 'select' &&
    query.setOperation === undefined &&
    !query.hasAggregates &&
    !query.hasSrf &&
    query.groupBy.length === 0 &&
    query.groupingSets === undefined &&
    query.windows.length === 0 &&
    !query.withTies &&
    (query.distinct === undefined || (query.limit === undefined && query.offset === undefined)) &&
    query.marks.length === 0
  return plain ? { ...query, targets: [], distinct: undefined, orderBy: [] } : query
}

function isCheap({ kind }: Expr): boolean {
  return kind === 'const' || kind === 'param'
}

export function columnsRead(query: Query): readonly ReadonlySet<number>[] {
  return getOrInsert(known, query, () => {
    const found = query.entries.map(() => new Set<number>())
    walkQuery(query, (e, level) => {
      if (e.kind === 'var' && e.up === level) found[e.entry].add(e.column)
    })
    return found
  })
}
