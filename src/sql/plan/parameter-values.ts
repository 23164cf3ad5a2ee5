/**
 * Parameter-sensitive plans. The planner may look at the values of the first execution, and records what it concluded
 * from them as assumptions. The plan then serves every execution whose values satisfy those (plan-cache.ts).
 *
 *   required    `state = $1` implies a partial index's predicate; `LIKE $1` has a prefix; `$1 IS NULL OR …` is decided
 *   preferred   `id < $1` keeps about as many rows; so does `tenant = current_setting(…)`; LIMIT $1 and a list are about as long
 */
import { knobs, unlessDbError } from '../../base/index.ts'
import { deriveAll } from '../bind/collation.ts'
import { contains } from '../bind/function-call.ts'
import { exprKey, forEachChild, mapChildren } from '../bind/scope.ts'
import { hasPart, isObjectName, withStoredConstants } from '../catalog/stored-constants.ts'
import type { Execution } from '../execute/execution.ts'
import type { Expr } from '../query.ts'
import { plainContext, type Value } from '../types/type.ts'
import { codeOf, foresee } from './cost/foreseen-values.ts'
import { compile, typeOf } from './expressions/compile.ts'
import { constantOf, isFixed } from './expressions/constant-folding.ts'
import type { PlanScope } from './scope.ts'

/** A function of an execution's parameters. Returns undefined where it cannot tell. */
export type OfValues<T> = (values: readonly Value[]) => T | undefined

export interface Assumption {
  /** Whether the plan returns wrong rows without it. Otherwise it is only slower. */
  readonly required: boolean
  holds(values: readonly Value[]): boolean
}

/** Returns the code of an expression over parameters. An error is left for the execution to raise. */
function overValues(scope: PlanScope, expr: Expr): OfValues<Value> {
  const value = compile(scope, expr).eval
  const { types } = scope.builder.context
  return (p) => {
    return unlessDbError(() => value({ types, p, r: [] as Value[] } as Execution))
  }
}

function assumed<T>(
  { builder }: PlanScope,
  key: string,
  required: boolean,
  make: () => OfValues<T>,
  alike: (planned: T | undefined, now: T | undefined) => boolean,
): T | undefined {
  if (builder.isGeneric && required) return undefined
  const values = builder.isGeneric ? [] : builder.context.parameters.values
  let known = builder.assumptions.get(key)
  if (known === undefined) {
    builder.lacksValues ||= values === undefined
    if (values === undefined) return undefined
    const outcomeOf = make()
    const outcome = outcomeOf(values)
    known = { required, outcome, holds: (now) => alike(outcome, outcomeOf(now)) }
    builder.assumptions.set(key, known)
  }
  return known.outcome as T | undefined
}

/**
 * Returns whether the value of a fixed expression passes a test, or undefined if the value is unknown or an error.
 * @param name tells the test from others on the same expression
 */
export function decide(
  scope: PlanScope,
  expr: Expr,
  name = 'is true',
  test = (value: Value): boolean => value === true,
): boolean | undefined {
  const passes = (value: Value): boolean | undefined => (value === undefined ? undefined : test(value))
  if (!isFixed(scope, expr)) return undefined
  if (!contains(expr, 'param')) return passes(constantOf(scope, expr))
  const make = (): OfValues<boolean> => {
    const value = overValues(scope, expr)
    return (values) => passes(value(values))
  }
  return assumed(scope, `${name} ${exprKey(expr)}`, true, make, Object.is)
}

/** Returns a row count that depends on the parameters. @param key tells the count from others in the plan */
export function expectRows(scope: PlanScope, key: string, make: () => OfValues<number>): number | undefined {
  return assumed(scope, key, false, make, (planned, now) => {
    if (planned === undefined || now === undefined) return planned === now
    const ratio = Math.max(knobs.planRowFloor, planned) / Math.max(knobs.planRowFloor, now)
    return ratio < knobs.planRowTolerance && ratio > 1 / knobs.planRowTolerance
  })
}

/** Returns the count that a parameter or a setting gives, such as a limit or the length of an array. */
export function expectCount(scope: PlanScope, expr: Expr, countOf: (value: Value) => number): number | undefined {
  const foreseen = foresee(scope, expr)
  if (!foreseen?.varies) return undefined
  return expectRows(scope, `count ${exprKey(expr)}`, () => {
    const value = codeOf(scope, foreseen)
    return (values) => {
      const known = value(values)
      return known === undefined ? undefined : countOf(known)
    }
  })
}

function sameCollation(scope: PlanScope, a: Expr, b: Expr): boolean {
  const [first, second] = [a, b].map((e) => deriveAll(scope.builder.context, scope, [e]))
  return first.collation === second.collation && first.strength === second.strength
}

/** Whether an expression is the same as a stored one, given the values of its parameters: `a ->> $1` and `a ->> 'k'`. */
export function sameWithValues(scope: PlanScope, expr: Expr, stored: Expr): boolean {
  if (exprKey(expr) === exprKey(stored)) return true
  if (!contains(expr, 'param') && (expr.kind !== stored.kind || !contains(expr, 'const'))) return false
  const { types } = scope.builder.context
  const pairs: [given: Expr, wanted: Value][] = []
  const aligned = (e: Expr, other: Expr | undefined): Expr => {
    if (other === undefined) return e
    // A descriptor names objects by OID.
    if (e.kind === 'const' && other.kind === 'const' && e.text !== other.text)
      return hasPart(types.types, e.type, isObjectName) ? withStoredConstants(types, e) : e
    const wanted =
      e.type === other.type && isFixed(scope, e) && contains(e, 'param') ? constantOf(scope, other) : undefined
    if (wanted !== undefined && wanted !== null && sameCollation(scope, e, other)) {
      pairs.push([e, wanted])
      return other
    }
    const others = new Map<Expr, Expr>()
    const children: Expr[] = []
    forEachChild(other, (child) => children.push(child))
    forEachChild(e, (child) => others.set(child, children.shift()!))
    return mapChildren(e, (child) => aligned(child, others.get(child)))
  }
  if (exprKey(aligned(expr, stored)) !== exprKey(stored)) return false
  const plain = plainContext(types)
  return pairs.every(([given, wanted]) => {
    // By text, since equal values can be told apart: 1.0 and 1.00.
    const type = typeOf(scope, given.type)
    const text = type.format(wanted, plain)
    return decide(scope, given, `is '${text}'`, (value) => value !== null && type.format(value, plain) === text)
  })
}
