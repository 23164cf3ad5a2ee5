/** Filters that follow from OR: `(t.x AND u.y) OR (t.z AND u.w)` implies `t.x OR t.z` and `u.y OR u.w`. */
import { knobs, probe } from '../../../base/index.ts'
import { conjuncts } from '../../bind/scope.ts'
import { conjunction } from '../../bind/view-target.ts'
import type { Expr } from '../../query.ts'
import { selectivity } from '../cost/estimate.ts'
import { type Condition, condition, relsOf } from './rel.ts'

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
