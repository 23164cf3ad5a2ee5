/**
 * Rewrites of OR that expose join keys and filters:
 *
 *   (A AND B) OR (A AND C)              becomes   A AND (B OR C)
 *   (t.x AND u.y) OR (t.z AND u.w)      implies   t.x OR t.z   and   u.y OR u.w
 */
import { knobs, probe } from '../../../base/index.ts'
import { conjuncts, exprKey } from '../../bind/scope.ts'
import { conjunction } from '../../bind/view-target.ts'
import type { Expr } from '../../query.ts'
import { selectivity } from '../cost/estimate.ts'
import type { PlanScope } from '../scope.ts'
import { type Condition, condition, containsSublink, relsOf } from './rel.ts'

/** Returns the conjuncts of a condition, with those that all arms of an OR share factored out. */
export function factoredConjuncts(scope: PlanScope, expr: Expr | undefined): Expr[] {
  if (!knobs.orRewrites) return conjuncts(expr)
  return conjuncts(expr).flatMap((e) => (e.kind === 'or' ? factorOut(scope, e) : [e]))
}

function factorOut(scope: PlanScope, or: Expr & { kind: 'or' | 'and' }): Expr[] {
  if (or.args.length > knobs.maxFactoredOrArms || !or.args.some((arm) => arm.kind === 'and')) return [or]
  const arms = or.args.map((arm) => conjuncts(arm))
  const keys = arms.map((arm) => new Set(arm.map(exprKey)))
  const shared = arms[0].filter(
    (e) => keys.every((arm) => arm.has(exprKey(e))) && !scope.isVolatile(e) && !containsSublink(e),
  )
  if (shared.length === 0) return [or]
  const taken = new Set(shared.map(exprKey))
  const rests = arms.map((arm) => arm.filter((e) => !taken.has(exprKey(e))))
  // A OR (A AND B) is A.
  if (rests.some((rest) => rest.length === 0)) return shared
  return [...shared, { ...or, args: rests.map((rest) => conjunction(rest)!) }]
}

/** Returns the condition, after the filters on single relations that follow from it. */
export function withDerivedFilters(c: Condition): Condition[] {
  if (!knobs.orRewrites) return [c]
  const { scope, expr } = c
  if (expr.kind !== 'or' || c.rels.size < 2 || c.volatile || c.hasSublink || expr.args.length > knobs.maxFactoredOrArms)
    return [c]
  const derived = [...c.rels].flatMap((rel) => {
    const isOwn = (e: Expr): boolean => {
      const rels = relsOf(scope, e)
      return rels.size === 1 && rels.has(rel)
    }
    const arms = expr.args.map((arm) => conjunction(conjuncts(arm).filter(isOwn)))
    if (!arms.every((arm) => arm !== undefined)) return []
    const filter = condition(scope, { ...expr, args: arms })
    return selectivity(filter) <= knobs.maxDerivedFilterSelectivity ? [filter] : []
  })
  if (derived.length === 0) return [c]
  // The filters remove no row that the condition keeps, so the join's estimate must not shrink.
  const remaining = derived.reduce((fraction, filter) => fraction / selectivity(filter), selectivity(c))
  if (derived.length > 0) probe('orRewrites')
  return [...derived, { ...c, selectivity: Math.min(1, remaining) }]
}
