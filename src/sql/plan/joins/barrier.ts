/**
 * Rows that policies or a `security_barrier` view hide are gone before anything sees them that could tell of them, by an error
 * or a notice. What hides them is a join problem of its own, and one item of the problem around:
 *
 *   scans, with its conditions and the comparisons from outside → its sub-queries │ other conditions, joins, lateral calls
 *
 * Not here: what policies ask (row-security.ts).
 */

import { functionRow } from '../../bind/calls.ts'
import { spend } from '../../bind/effort.ts'
import { everyChild, rowCtid } from '../../bind/scope.ts'
import { familiesOf, operatorByOid } from '../../functions/registry.ts'
import type { Expr } from '../../query.ts'
import { firstUserOid } from '../../types/oids.ts'
import { selectivity } from '../cost/estimate.ts'
import { filtered } from '../cost/plan-estimates.ts'
import { built } from '../paths/access-path.ts'
import type { PlanScope } from '../scope.ts'
import { emptyProblem, type Problem, remembered } from './from-problem.ts'
import type { Item } from './join-order.ts'
import { problemPath } from './problem-path.ts'
import { type Rel, relsOf, subset } from './rel.ts'

/** @param fill adds what is behind the barrier, which refers to nothing outside of it */
export function addBarrier(problem: Problem, fill: (inner: Problem) => void): void {
  const inner = emptyProblem([])
  fill(inner)
  const rels = new Set(inner.items.flatMap((i) => [...i.rels]))
  const needs = new Set<Rel>()
  const paths: Item['paths'] = (available, conditions, order) => {
    const known = new Set([...available, ...rels])
    const usable = conditions.filter((c) => subset(c.rels, known))
    const early = usable.filter((c) => !c.volatile && isDiscreet(c.scope, c.expr, rels))
    const late = usable.filter((c) => !early.includes(c))
    const path = problemPath(inner, early, available, order)
    if (late.length === 0) return [path]
    const rows = late.reduce((n, c) => n * selectivity(c), path.rows)
    return [{ ...path, rows: Math.max(1e-6, rows), build: () => filtered(built(path), late) }]
  }
  problem.items.push({ rels, needs, paths: remembered(rels, needs, paths), builder: inner.items[0].builder })
}

/** Whether testing rows of `hidden` can say nothing of them but that they pass: PostgreSQL's LEAKPROOF. */
export function isDiscreet(scope: PlanScope, e: Expr, hidden: ReadonlySet<Rel>): boolean {
  spend(1)
  if (e.kind === 'var') {
    const source = scope.outer(e.up).sources[e.entry]
    if (source?.kind !== 'inlined') return true
    if (e.column > 0) return isDiscreet(source.scope, source.exprs[e.column - 1], hidden)
  }
  if (!isQuiet(scope, e)) return ![...relsOf(scope, e)].some((r) => hidden.has(r))
  return everyChild(e, (child) => isDiscreet(scope, child, hidden))
}

const quiet = new Set(['and', 'or', 'not', 'isnull', 'booltest', 'case', 'coalesce', 'collate'])

const leakproofFunctions = /^(int48|int28|i2toi4|text_starts_with)$/

/** Whether it is a comparison of a built-in B-tree family, or the negation of one. */
function isComparison(operator = 0): boolean {
  const negator = operatorByOid(operator)?.negator ?? 0
  return [operator, negator].some((oid) => familiesOf(oid).some(({ method }) => method === 403))
}

function isQuiet(scope: PlanScope, e: Expr): boolean {
  if (e.kind === 'func' && e.operator === undefined)
    return (
      e.func === rowCtid ||
      (e.func < firstUserOid && leakproofFunctions.test(functionRow(scope.builder.context, e.func)!.source))
    )
  if (e.kind === 'func' || e.kind === 'anyall') return isComparison(e.operator)
  if (e.kind === 'rowcompare') return e.operators.every((operator) => isComparison(operator))
  if (e.kind === 'distinct') return e.operator < firstUserOid
  if (e.kind === 'relabel') return e.coerce === undefined || e.typmod < 0
  return e.kind === 'array' ? !e.nested : quiet.has(e.kind)
}
