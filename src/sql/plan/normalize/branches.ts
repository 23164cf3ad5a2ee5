/** Branches of CASE and COALESCE that constants and parameters decide. */
import { mapChildren, someChild } from '../../bind/scope.ts'
import type { Case, Coalesce, Expr } from '../../query.ts'
import { isFixed, withCaseValue } from '../expressions/constant-folding.ts'
import { decide } from '../parameter-values.ts'
import type { PlanScope } from '../scope.ts'
import { collatesAlike } from './operands.ts'

/** `CASE WHEN $1 THEN a ELSE b END` becomes `a` or `b`, and `coalesce($1, a)` becomes `$1` or `a`, anywhere in an expression. */
export function dropDecidedBranches(scope: PlanScope, expr: Expr): Expr | undefined {
  const hasBranches = (e: Expr): boolean => e.kind === 'case' || e.kind === 'coalesce' || someChild(e, hasBranches)
  if (!hasBranches(expr)) return undefined
  const visit = (e: Expr): Expr => {
    // A fixed value is a key for an index as it is, and needs no plan for each outcome.
    if (isFixed(scope, e)) return e
    const chosen =
      e.kind === 'case' ? chosenBranch(scope, e) : e.kind === 'coalesce' ? chosenValue(scope, e) : undefined
    return chosen?.type === e.type && collatesAlike(scope, chosen, scope, e) ? visit(chosen) : mapChildren(e, visit)
  }
  const simplified = visit(expr)
  return simplified === expr ? undefined : simplified
}

function chosenBranch(scope: PlanScope, { arg, whens, otherwise, type, typmod }: Case): Expr | undefined {
  if (arg !== undefined && !isFixed(scope, arg)) return undefined
  for (const { when, then } of whens) {
    const outcome = decide(scope, arg === undefined ? when : withCaseValue(when, arg))
    if (outcome !== false) return outcome && then
  }
  return otherwise ?? { kind: 'const', text: undefined, type, typmod }
}

function chosenValue(scope: PlanScope, { args }: Coalesce): Expr | undefined {
  for (const arg of args.slice(0, -1)) {
    const isNull = decide(scope, arg, 'is null', (value) => value === null)
    if (isNull !== true) return isNull === false ? arg : undefined
  }
  return args.at(-1)
}
