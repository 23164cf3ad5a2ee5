/**
 * Subexpressions that do not depend on the row are computed once in an execution: `to_tsquery($1)`, `now() - $2`. They are
 * made of parameters and constants by built-in functions that are immutable or stable. In a condition, a user's may be too.
 */
import { knobs, probe } from '../../../base/index.ts'
import { functionRow } from '../../bind/calls.ts'
import type { Expr } from '../../query.ts'
import { firstUserOid } from '../../types/oids.ts'
import type { PlanScope } from '../scope.ts'
import type { Node } from './compile.ts'
import { isFixed, isImmutable, withCaseValue } from './constant-folding.ts'

export function hasSteadyParts(scope: PlanScope, parts: readonly Node[]): boolean {
  if (!knobs.steadyExpressions) return false
  // Without FROM there is one row, and PL/pgSQL evaluates such expressions again with other parameters.
  if (!scope.builder.runsWhole || (scope.query.entries.length === 0 && scope.parent === undefined)) return false
  return parts.every((part) => part.steady || part.constant !== undefined)
}

export function isSteady(scope: PlanScope, expr: Expr, parts: readonly Node[]): boolean {
  if (!hasSteadyParts(scope, parts)) return false
  if (expr.kind === 'arraycoerce') {
    const type = scope.builder.context.types.types.type(expr.arg.type).element
    return type !== 0 && isFixed(scope, withCaseValue(expr.each, { kind: 'param', number: 1, type, typmod: -1 }))
  }
  if (expr.kind !== 'func') return expr.kind === 'sqlvalue' || expr.kind === 'viatext' || isImmutable(scope, expr)
  return expr.func < firstUserOid && functionRow(scope.builder.context, expr.func)?.volatility !== 'v'
}

/** @param readsSession the value is cached only until the session's epoch changes */
export function oncePerExecution({ builder, inlined }: PlanScope, node: Node, readsSession: boolean): Node {
  if (node.missing) return node
  probe('steadyExpressions')
  // Registers start as undefined in each execution.
  const register = builder.allocate()
  const cachedAt = builder.allocate()
  // The arguments of an inlined function were compiled before its body.
  const expires = readsSession || inlined !== undefined
  const compute = node.eval
  return {
    steady: true,
    eval: (x) => {
      if (builder.running !== x) return compute(x)
      const epoch = expires ? x.session.epoch.value : 0
      if (x.r[cachedAt] !== epoch) {
        x.r[register] = compute(x)
        x.r[cachedAt] = epoch
      }
      return x.r[register]
    },
  }
}
