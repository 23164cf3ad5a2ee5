/**
 * About how many rows a sub-query gives, and how many it reads for that, before it is planned: the joins that it takes part
 * in are ordered first.
 *
 * Not here: the share of rows that a condition keeps (estimate.ts).
 */

import { conjuncts, queryUsesLevel } from '../../bind/scope.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Entry, Expr, FromNode, Query } from '../../query.ts'
import { functionRows } from '../joins/from-problem.ts'
import { condition } from '../joins/rel.ts'
import { keyList } from '../paths/list-lookup.ts'
import { PlanScope, refersOut } from '../scope.ts'
import { columnOf, distinctCount, namedRows, rowsAsked, valueCount } from './estimate.ts'
import { conjunctionSelectivity } from './related-conditions.ts'

export interface QuerySize {
  readonly rows: number
  readonly read: number
}

/** Sub-queries are looked into so deep: there may be twice as many at each level. */
const mostLevels = 3
const unknown: QuerySize = { rows: 1000, read: 1000 }

export function querySize(parent: PlanScope, query: Query, levels = mostLevels): QuerySize {
  if (levels === 0 || query.command !== 'select' || query.rewritten !== undefined) return unknown
  const scope = new PlanScope(parent.builder, query, parent)
  if (query.setOperation !== undefined) {
    const parts = query.entries.flatMap((e) => (e.kind === 'subquery' ? [querySize(scope, e.query, levels - 1)] : []))
    return asked(query, sum(parts))
  }
  const from = query.from.map((node) => sizeOfNode(scope, node, levels))
  const all: QuerySize = { rows: from.reduce((n, f) => n * f.rows, 1), read: sum(from).read }
  let { rows } = all
  const others: Expr[] = []
  for (const part of conjuncts(query.where)) {
    const share = matchedShare(scope, part, levels)
    if (share === undefined) others.push(part)
    else rows *= share
  }
  rows = kept(scope, others, rows)
  const grouped = query.groupBy.length > 0 || query.groupingSets !== undefined || query.hasAggregates
  if (grouped) rows = Math.min(rows, valueCount(scope, query.groupBy))
  rows = kept(scope, conjuncts(query.having), rows)
  if (query.distinct !== undefined) {
    const { distinct, targets } = query
    const by = distinct.length > 0 ? distinct : targets.filter((t) => !t.junk).map((t) => t.expr)
    rows = Math.min(rows, valueCount(scope, by))
  }
  return asked(query, { rows, read: all.read })
}

function asked({ limit }: Query, { rows, read }: QuerySize): QuerySize {
  return { rows: Math.max(1, limit === undefined ? rows : Math.min(rows, rowsAsked(limit) ?? 100)), read }
}

function sum(sizes: readonly QuerySize[]): QuerySize {
  return sizes.reduce((n, s) => ({ rows: n.rows + s.rows, read: n.read + s.read }), { rows: 0, read: 0 })
}

function kept(scope: PlanScope, parts: readonly Expr[], rows: number): number {
  return rows * conjunctionSelectivity(parts.map((e) => condition(scope, e)))
}

/** The selectivity of EXISTS or IN on a column, if the sub-query has keys for less than half of the column's values. */
function matchedShare(scope: PlanScope, part: Expr, levels: number): number | undefined {
  const list = part.kind === 'sublink' && levels > 1 ? keyList(part) : undefined
  if (list === undefined || operatorByOid(list.operator)?.name !== '=') return undefined
  if (!columnOf(scope, list.left) || refersOut(scope, (level) => queryUsesLevel(list.query, level))) return undefined
  const share = querySize(scope, list.query, levels - 1).rows / distinctCount(scope, list.left)
  return share < 0.5 ? share : undefined
}

function sizeOfNode(scope: PlanScope, node: FromNode, levels: number): QuerySize {
  if (node.kind === 'entry') return sizeOfEntry(scope, scope.entry(node.entry), levels)
  const left = sizeOfNode(scope, node.left, levels)
  const right = sizeOfNode(scope, node.right, levels)
  const least = node.join === 'inner' ? 0 : node.join === 'right' ? right.rows : left.rows
  return {
    rows: Math.max(least, kept(scope, conjuncts(node.on), left.rows * right.rows)),
    read: left.read + right.read,
  }
}

/** A common table's. A recursive one is taken for ten rounds like the first, as in PostgreSQL. */
export function commonSize(scope: PlanScope, entry: Entry & { kind: 'cte' }, levels = mostLevels): QuerySize {
  const owner = scope.outer(entry.up)
  const table = owner.query.ctes.find((c) => c.name === entry.name)
  if (table === undefined) return unknown
  if (!table.recursive) return querySize(owner, table.query, levels - 1)
  const { setOperation, entries } = table.query
  const first = setOperation?.left.kind === 'query' ? entries[setOperation.left.entry] : undefined
  if (first?.kind !== 'subquery') return unknown
  const { rows, read } = querySize(new PlanScope(owner.builder, table.query, owner), first.query, levels - 1)
  return { rows: rows * 10, read }
}

function sizeOfEntry(scope: PlanScope, entry: Entry, levels: number): QuerySize {
  const scanned = (rows: number): QuerySize => ({ rows, read: rows })
  switch (entry.kind) {
    case 'relation': {
      const view = scope.builder.context.names.catalog.relation(entry.relation)?.view
      return view === undefined ? scanned(namedRows(scope, entry).rows) : querySize(scope, view, levels - 1)
    }
    case 'subquery':
      return querySize(scope, entry.query, levels - 1)
    case 'values':
      return scanned(entry.rows.length)
    case 'function':
      return scanned(Math.max(...entry.functions.map((f) => functionRows(scope, f.call))))
    case 'cte':
      return commonSize(scope, entry, levels)
    default:
      return unknown
  }
}
