/**
 * Comparisons of a sub-query's columns, tested where its rows are read as well: below UNION, and below GROUP BY, DISTINCT and
 * windows for the columns that these go by. They take whole groups away, so the others come out as they would.
 *
 *   (SELECT owner, count(*) FROM pet GROUP BY owner) p ON p.owner = person.id      reads one person's pets, by an index
 *
 * Not here: sub-queries that only select and join, which are opened up (from-problem.ts).
 */

import { knobs, probe } from '../../../base/index.ts'
import { spend } from '../../bind/effort.ts'
import { conjuncts, mapChildren, mapVars, raise, sameExpr } from '../../bind/scope.ts'
import { conjunction } from '../../bind/view-target.ts'
import { familiesOf } from '../../functions/registry.ts'
import type { Expr, Query } from '../../query.ts'
import { varcharOid } from '../../types/oids.ts'
import { columnOf, distinctCount, isIndexed } from '../cost/estimate.ts'
import { foldingOf, icuCollationOf, orderOf } from '../expressions/collation.ts'
import { isFixed } from '../expressions/constant-folding.ts'
import { asStored, bare, equal } from '../paths/key-bounds.ts'
import { PlanScope } from '../scope.ts'
import { type Condition, type Rel, relsOf } from './rel.ts'

export interface Narrowed {
  readonly query: Query
  /** Of the rows that it would read, as far as indexes spare it the others. */
  readonly share: number
}

/** The sub-query of `rel`, which has no effects, with those of the conditions that it can take. */
export function pushDown(rel: Rel, whole: Query, conditions: readonly Condition[]): Narrowed {
  if (!knobs.subqueryPushdown) return { query: whole, share: 1 }
  let out: Narrowed = { query: whole, share: 1 }
  for (const c of conditions) {
    const test = comparison(rel, c)
    const next = test && narrowedBy(rel.scope, out.query, test, 1)
    // With another row's value it runs once for each: that pays only by an index.
    if (next !== undefined && (next.share < 1 || test!.fixed))
      out = { query: next.query, share: Math.min(out.share, next.share) }
  }
  if (out.query !== whole) probe('subqueryPushdown')
  return out
}

interface Comparison {
  readonly column: number
  readonly fixed: boolean
  readonly equality: boolean
  /** Of the expression that the column is, so many levels further in. */
  of(source: Expr, levels: number): Expr
}

function comparison(rel: Rel, { expr: e, scope, hasSublink, volatile }: Condition): Comparison | undefined {
  if (hasSublink || volatile || (e.kind !== 'func' && e.kind !== 'anyall')) return undefined
  const family = familiesOf(e.operator ?? 0).find((f) => f.method === 403)
  if (family === undefined) return undefined
  const sides = e.kind === 'func' ? e.args : [e.left, e.right]
  if (family.strategy !== equal && orderOf(scope, sides) !== undefined) return undefined
  const [side, value] = relsOf(scope, sides[0]).has(rel) ? sides : sides.toReversed()
  if (foldingOf(scope, sides) ?? foldingOf(scope, [side])) return undefined
  const stored = asStored(rel, scope, side)
  const column = bare(stored)
  if (column.kind !== 'var' || column.entry !== 0 || column.column <= 0 || relsOf(scope, value).has(rel))
    return undefined
  // citext as text tells apart what is one group.
  if (column.type !== stored.type && column.type !== varcharOid) return undefined
  const fixed = isFixed(scope, value)
  if (!fixed && scope !== rel.scope) return undefined
  return {
    column: column.column,
    fixed,
    equality: family.strategy === equal,
    of: (source, levels) =>
      mapChildren(e, (part) => (part === side ? mapVars(stored, () => source) : raise(part, levels))),
  }
}

function narrowedBy(outer: PlanScope, query: Query, test: Comparison, levels: number): Narrowed | undefined {
  if (query.command !== 'select' || query.limit || query.offset || query.hasSrf || query.groupingSets) return undefined
  spend(20)
  const scope = new PlanScope(outer.builder, query, outer)
  if (query.setOperation !== undefined) {
    const parts = query.entries.map((e) =>
      e.kind === 'subquery' ? narrowedBy(scope, e.query, test, levels + 1) : null,
    )
    if (parts.includes(undefined)) return undefined
    const entries = query.entries.map((e, i) => (parts[i] ? { ...e, query: parts[i].query } : e))
    return { query: { ...query, entries }, share: parts.reduce((most, p) => Math.max(most, p?.share ?? 0), 0) }
  }
  const source = query.targets.filter((t) => !t.junk)[test.column - 1]?.expr
  if (source === undefined || bare(source).kind !== 'var') return undefined
  // A branch of a set operation may have another collation than the result.
  if (!test.equality && icuCollationOf(scope, [source]) !== undefined) return undefined
  if (foldingOf(scope, [source]) !== undefined) return undefined
  const keys = query.windows.map((w) => w.partitionBy)
  if (query.hasAggregates || query.groupBy.length > 0) keys.push(query.groupBy)
  if (query.distinct?.length) keys.push(query.distinct)
  if (!keys.every((list) => list.some((key) => sameExpr(key, source)))) return undefined
  const column = columnOf(scope, source)
  const searched = test.equality && column !== undefined && query.entries.length === 1 && isIndexed(scope, column)
  return {
    query: { ...query, where: conjunction([...conjuncts(query.where), test.of(source, levels)]) },
    share: searched ? 1 / distinctCount(scope, source) : 1,
  }
}
