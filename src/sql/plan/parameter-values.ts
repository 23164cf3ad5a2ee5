/**
 * Plans for one execution's parameters: PostgreSQL's custom plans. One that serves all values cannot use a partial index by
 * `state = $1`, the beginning of `LIKE $1`, or `$1 IS NULL OR id = $1`. Where that costs more than planning, the plan says so,
 * and the statement is planned again with its values in the conditions.
 *
 * Not here: when that is done (session/portals/query-portal.ts).
 */
import { contains } from '../bind/function-call.ts'
import { columnsOf, forEachChild, mapChildren } from '../bind/scope.ts'
import type { TableAccess } from '../execute/tables.ts'
import type { Expr } from '../query.ts'
import { plainContext } from '../types/type.ts'
import { typeOf } from './expressions/compile.ts'
import { constantOf, isFixed } from './expressions/constant-folding.ts'
import type { Condition, Rel } from './joins/rel.ts'
import { asStored } from './paths/key-bounds.ts'
import { likeOperator } from './paths/like-prefix.ts'
import type { PlanScope } from './scope.ts'

/** Whether an index might serve the condition if its parameters were known. */
export function wantsValues(rel: Rel, access: TableAccess, { expr, scope }: Condition): boolean {
  if (!contains(expr, 'param')) return false
  if (expr.kind === 'or' && expr.args.some((e) => isFixed(scope, e))) return true
  const read = columnsOf(asStored(rel, scope, expr))
  const reads = (e: Expr | undefined) => e !== undefined && columnsOf(e).some((c) => read.includes(c))
  const like = expr.kind === 'func' && expr.operator === likeOperator
  const mayMatch = (e: Expr | undefined) => reads(e) && (like || e!.kind !== 'func' || passesParameter(expr, e!.func))
  return access.searchable.some(
    ({ info }) =>
      reads(info.predicate) || info.columns.some((c) => mayMatch(c.expr) || (like && read.includes(c.column))),
  )
}

/** Whether a call of the function within the expression depends on a parameter. */
function passesParameter(expr: Expr, func: number): boolean {
  let found = expr.kind === 'func' && expr.func === func && contains(expr, 'param')
  forEachChild(expr, (child) => {
    found ||= passesParameter(child, func)
  })
  return found
}

/** The condition with the values that are known, and without the alternatives that they rule out. */
export function withValues(scope: PlanScope, expr: Expr): Expr {
  const {
    types,
    parameters: { values },
  } = scope.builder.context
  const known = (e: Expr): Expr => {
    if (e.kind !== 'param') return mapChildren(e, known)
    const [type, value] = [typeOf(scope, e.type), values![e.number - 1]]
    // The texts of others may be long, or mean something else when they are read again.
    if (value !== null && (type.kind === 'd' || type.name.startsWith('reg') || !'BENSU'.includes(type.category)))
      return e
    return {
      kind: 'const',
      text: value === null ? undefined : type.format(value, plainContext(types)),
      type: e.type,
      typmod: -1,
    }
  }
  if (expr.kind !== 'or') return values === undefined ? expr : known(expr)
  const isGiven = (e: Expr) =>
    e.kind === 'isnull' && !e.negated && !e.row && e.arg.kind === 'param' && values !== undefined
  const args = (values === undefined ? expr.args : expr.args.map(known)).filter(
    (e) => !isGiven(e) && constantOf(scope, e) !== false,
  )
  return args.length === 1 ? args[0] : args.length === 0 ? expr : { ...expr, args }
}
