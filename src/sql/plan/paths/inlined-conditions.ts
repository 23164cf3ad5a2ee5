/**
 * Conditions that follow from the bodies of SQL functions, for indexes to search by. The call itself is still tested.
 *
 *   is_due(at, $1)       implies   at <= $1
 *   normal(email) = $1   implies   lower(email) = $1
 */
import { knobs, probe } from '../../../base/index.ts'
import { columnNumber, conjuncts, mapChildren, repeated } from '../../bind/scope.ts'
import type { Expr } from '../../query.ts'
import { firstUserOid } from '../../types/oids.ts'
import { inlinable } from '../expressions/inline.ts'
import { type Condition, condition } from '../joins/rel.ts'
import type { PlanScope } from '../scope.ts'
import { strictOperands } from './key-bounds.ts'

const known = new WeakMap<Condition, readonly Condition[]>()

const isUserCall = (e: Expr): boolean => e.kind === 'func' && e.func >= firstUserOid

/** Returns the same array if no condition implies another. */
export function withInlinedConditions(conditions: readonly Condition[]): readonly Condition[] {
  if (!knobs.inlinedConditions) return conditions
  const calls = conditions.filter(
    ({ expr, volatile, hasSublink }) =>
      expr.kind === 'func' && !volatile && !hasSublink && (isUserCall(expr) || expr.args.some(isUserCall)),
  )
  if (calls.length === 0) return conditions
  for (const c of calls) if (!known.has(c)) known.set(c, impliedBy(c))
  probe('inlinedConditions')
  return [...conditions, ...calls.flatMap((c) => known.get(c)!)]
}

function impliedBy({ scope, expr }: Condition): Condition[] {
  const expand = (e: Expr, functions: readonly number[]): Expr[] => {
    const body = bodyOf(scope, e, functions)
    if (body !== undefined && e.kind === 'func')
      return conjuncts(body)
        .slice(0, knobs.maxInlinedConditions >> functions.length)
        .flatMap((part) => expand(part, [...functions, e.func]))
    // A strict function may be NULL where its body is not, but then so is a strict operator on it.
    const operands = e.kind === 'func' ? strictOperands(scope, e) : []
    return [mapChildren(e, (arg) => (operands.includes(arg) && bodyOf(scope, arg, functions)) || arg)]
  }
  return expand(expr, [])
    .slice(0, knobs.maxInlinedConditions)
    .filter((e) => e !== expr)
    .map((e) => condition(scope, e))
    .filter((c) => !c.volatile)
}

/** Turns a field of a table's whole row into the column. */
function asColumn(scope: PlanScope, e: Expr): Expr {
  if (e.kind !== 'field' || e.arg.kind !== 'var' || e.arg.column !== 0) return e
  const entry = scope.outer(e.arg.up).entry(e.arg.entry)
  const column = entry.kind === 'relation' && !entry.columnAliases ? columnNumber(entry, e.name) : 0
  return column > 0 ? { ...e.arg, column, type: e.type, typmod: e.typmod } : e
}

/** The body of a function, with the call's arguments in the place of its parameters. */
function bodyOf(scope: PlanScope, call: Expr, functions: readonly number[]): Expr | undefined {
  if (call.kind !== 'func') return undefined
  const body = inlinable(scope, call, functions)?.expr
  const substituted = (e: Expr): Expr =>
    e.kind === 'param' ? repeated(call.args[e.number - 1]) : asColumn(scope, mapChildren(e, substituted))
  return body && substituted(body)
}
