/**
 * What PostgreSQL's planner computes before any row is read: the parts of expressions that immutable functions make of
 * constants and parameters. What they raise is raised although no row, no branch and no NULL beside them needs their value.
 *
 *   a + 1/0              raises, also over an empty table       a/0 + NULL           is NULL: `a/0` is not computed
 *   CASE WHEN a THEN 1/0 raises                                 CASE WHEN false THEN 1/0  does not: the branch is dropped
 *
 * A plan is shared by executions with other parameters, so this runs as each of them starts. A routine's variables are not
 * constants. PostgreSQL also folds users' functions, which cannot run here: nothing is computed behind such a guard.
 *
 * Not here: results that are known while planning (compile.ts).
 */

import { functionRow } from '../../bind/calls.ts'
import { holdsDomain } from '../../bind/domain-calls.ts'
import { spend } from '../../bind/effort.ts'
import { contains } from '../../bind/function-call.ts'
import { forEachChild, forEachQueryExpr, mapChildren, someChild } from '../../bind/scope.ts'
import type { Execution } from '../../execute/execution.ts'
import type { FunctionCode } from '../../functions/function.ts'
import type { BoolExpr, Case, Coalesce, Expr, Func } from '../../query.ts'
import { firstUserOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import type { PlanScope } from '../scope.ts'
import { callable, compile, typeOf } from './compile.ts'

/** Expressions never change, and the system's functions neither. */
const known = new WeakMap<Expr, boolean>()

/** Whether the expression has one value for a whole execution, by immutable functions of the system. */
export function isFixed(scope: PlanScope, expr: Expr): boolean {
  if (expr.kind === 'param') return true
  if (expr.kind === 'const')
    return expr.text === undefined || !holdsDomain(scope.builder.context.types.types, expr.type)
  let fixed = known.get(expr)
  if (fixed === undefined) {
    fixed = isImmutable(scope, expr)
    const arg = expr.kind === 'case' ? expr.arg : undefined
    forEachChild(expr, (e) => {
      fixed = fixed && isFixed(scope, arg === undefined ? e : withCaseValue(e, arg))
    })
    known.set(expr, fixed!)
  }
  return fixed!
}

/** The value of an expression that is known while planning; undefined for others. */
export function constantOf(scope: PlanScope, expr: Expr): Value {
  return isFixed(scope, expr) ? compile(scope, expr).constant?.value : undefined
}

/** Whether it makes the same of the same parts, by functions of the system. */
export function isImmutable(scope: PlanScope, expr: Expr): boolean {
  const immutable = (func: number) =>
    func < firstUserOid && functionRow(scope.builder.context, func)?.volatility === 'i'
  switch (expr.kind) {
    case 'func':
    case 'distinct':
    case 'nullif':
    case 'anyall':
      return immutable(expr.func)
    case 'viatext':
      return [expr.type, expr.arg.type].every((t) => sameText.has(typeOf(scope, t).category))
    case 'and':
    case 'or':
    case 'not':
    case 'isnull':
    case 'booltest':
    case 'case':
    case 'coalesce':
    case 'minmax':
    case 'array':
    case 'row':
    case 'subscript':
    case 'relabel':
    case 'collate':
      return true
    default:
      return false
  }
}

/** The test of a WHEN with what is compared in its place. */
export function withCaseValue(e: Expr, value: Expr): Expr {
  if (e.kind === 'casevalue') return value
  // These have a value of their own.
  if (e.kind === 'case' || e.kind === 'arraycoerce' || e.kind === 'domain') return e
  return mapChildren(e, (child) => withCaseValue(child, value))
}

/** Categories of types whose text does not depend on settings or the catalog. */
const sameText = new Set(['B', 'N', 'S', 'U', 'V'])

/** Has what is fixed of the query's own expressions computed when an execution starts. */
export function foldQuery(scope: PlanScope): void {
  const { written: query, builder } = scope
  const seen = new Set<Expr>()
  forEachQueryExpr(query, (expr) => {
    if (seen.has(expr) || !mayRaise(scope, expr)) return
    seen.add(expr)
    // The one row there is computes it anyway.
    if (query === scope.query && query.entries.length === 0 && query.where === undefined && isFixed(scope, expr)) return
    const { raises, value } = aheadOf(scope, expr)
    if (raises) builder.resets.push(value)
  })
}

/** A look at the tree that spares most statements the rest: whether anything in it is computed from fixed parts. */
function mayRaise(scope: PlanScope, expr: Expr): boolean {
  if (expr.kind === 'const' || expr.kind === 'param') return false
  if (computed.has(expr.kind) && isFixed(scope, expr)) return true
  const inlined = inlinedSource(scope, expr)
  if (inlined !== undefined) return mayRaise(...inlined)
  return someChild(expr, (e) => mayRaise(scope, e))
}

const computed = new Set<Expr['kind']>(['func', 'viatext', 'distinct', 'nullif', 'anyall', 'subscript'])

/** Where a column of a sub-query that was opened up comes from. */
function inlinedSource(scope: PlanScope, expr: Expr): [PlanScope, Expr] | undefined {
  if (expr.kind !== 'var' || expr.column <= 0) return undefined
  const source = scope.outer(expr.up).source(expr.entry)
  return source.kind === 'inlined' ? [source.scope, source.exprs[expr.column - 1]] : undefined
}

/** An expression as far as it is known before there is a row. */
interface Ahead {
  /** Undefined when a row has to say. Raises what computing the fixed parts raises. */
  readonly value: (x: Execution) => Value | undefined
  /** Whether it may be known, and whether finding out may raise. */
  readonly known: boolean
  readonly raises: boolean
  /** PostgreSQL may know the value although `value` does not, and then drops the branches that it guards. */
  readonly opaque?: boolean
  /** It reads a column or the like, so it is known only if another part decides it. */
  readonly readsRow?: boolean
}

const open: Ahead = { value: () => undefined, known: false, raises: false, readsRow: true }
const opaque: Ahead = { ...open, opaque: true, readsRow: false }
/** Operands of CASE, by what stands for them in its tests. */
const operands = new WeakMap<Expr, Ahead>()

function aheadOf(scope: PlanScope, expr: Expr): Ahead {
  spend(20)
  const readsVariable = scope.builder.context.parameters.areVariables && isFixed(scope, expr) && contains(expr, 'param')
  if (readsVariable && expr.kind === 'param') return opaque
  if (isFixed(scope, expr) && !readsVariable) {
    const { eval: value, constant, uses } = compile(scope, expr)
    // One that is grouped by, say, is in a register that rows fill.
    return uses.size > 0 ? open : { value, known: true, raises: constant === undefined && expr.kind !== 'param' }
  }
  const inlined = inlinedSource(scope, expr)
  if (inlined !== undefined) return aheadOf(...inlined)
  switch (expr.kind) {
    case 'and':
    case 'or':
      return untilDecided(scope, expr, (v) => v === (expr.kind === 'or'))
    case 'coalesce':
      return untilDecided(scope, expr, (v) => v !== null)
    case 'case':
      return caseAhead(scope, expr)
    case 'casevalue':
      return operands.get(expr) ?? open
    default:
      return partsAhead(scope, expr)
  }
}

function partsAhead(scope: PlanScope, expr: Expr): Ahead {
  const parts: Ahead[] = []
  forEachChild(expr, (e) => parts.push(aheadOf(scope, e)))
  const strict = expr.kind === 'func' && functionRow(scope.builder.context, expr.func)?.strict === true
  // A branch that is all that is left of a CASE may make the arguments known.
  const code = expr.kind === 'func' && parts.every((p) => p.known) ? immutableCode(scope, expr) : undefined
  const isFolded = mayBeFolded(scope, expr, parts)
  return {
    readsRow: !isFolded,
    opaque: isFolded || parts.some((p) => p.opaque),
    raises: code !== undefined || parts.some((p) => p.raises),
    known: code !== undefined || (strict && parts.some((p) => p.known)),
    value: (x) => {
      const values = parts.map((part) => part.value(x))
      if (strict && values.includes(null)) return null
      return code === undefined || values.includes(undefined) ? undefined : code(...(values as Value[]), x.types)
    },
  }
}

/** Whether PostgreSQL's planner may reduce the expression to a constant. */
function mayBeFolded({ builder: { context } }: PlanScope, expr: Expr, parts: readonly Ahead[]): boolean {
  // It inlines SQL functions, whatever their declared volatility.
  if (expr.kind === 'func' && context.names.catalog.function(expr.func)?.language === 'sql') return true
  if (parts.some((p) => p.readsRow)) return false
  if (expr.kind === 'func') return functionRow(context, expr.func)?.volatility === 'i'
  return parts.length > 0 && !['agg', 'window', 'srf', 'sublink'].includes(expr.kind)
}

function immutableCode(scope: PlanScope, expr: Func): FunctionCode | undefined {
  if (!isImmutable(scope, expr)) return undefined
  const types = expr.args.map((a) => a.type)
  const site = { variadicArray: expr.variadic === false ? true : undefined, columns: expr.columns, args: expr.args }
  return callable(scope, expr.func, types, expr.type, expr.typmod, site)
}

/** Arguments up to the first that is known and decides: those after it are dropped. */
function untilDecided(scope: PlanScope, expr: BoolExpr | Coalesce, decides: (v: Value) => boolean): Ahead {
  const parts = expr.args.map((e) => aheadOf(scope, e))
  return {
    raises: parts.some((p) => p.raises),
    known: parts.some((p) => p.known),
    readsRow: parts.every((p) => p.readsRow),
    opaque: parts.some((p) => p.opaque) || !parts.some((p) => p.readsRow),
    value: (x) => {
      // One false decides AND wherever it stands; COALESCE takes the first.
      let known = true
      for (const part of parts) {
        const value = part.value(x)
        if (value === undefined && part.opaque) return undefined
        if (value === undefined) known = expr.kind !== 'coalesce'
        else if (decides(value)) return known ? value : undefined
      }
      return undefined
    },
  }
}

/** Branches whose conditions are known not to be true are dropped, and what comes after one that is. */
function caseAhead(scope: PlanScope, { arg, whens, otherwise }: Case): Ahead {
  // The operand once, not for each WHEN: it may be such a CASE itself.
  const operand = arg === undefined ? open : aheadOf(scope, arg)
  let compared: Value | undefined
  const mark: Expr | undefined = arg && { kind: 'casevalue', type: arg.type, typmod: arg.typmod }
  if (mark !== undefined) operands.set(mark, { ...operand, value: () => compared })
  const branches = whens.map(({ when, then }) => ({
    when: aheadOf(scope, arg === undefined ? when : withCaseValue(when, isFixed(scope, arg) ? arg : mark!)),
    then: aheadOf(scope, then),
  }))
  const last = otherwise === undefined ? open : aheadOf(scope, otherwise)
  return {
    raises: last.raises || branches.some((b) => b.when.raises || b.then.raises),
    known: branches[0].when.known,
    readsRow: branches[0].when.readsRow,
    opaque: !branches[0].when.readsRow,
    value: (x) => {
      compared = operand.value(x)
      let known = true
      for (const { when, then } of branches) {
        const test = when.value(x)
        if (test === undefined && when.opaque) return undefined
        if (test !== undefined && test !== true) continue
        const value = then.value(x)
        if (test === true) return known ? value : undefined
        known = false
      }
      const value = last.value(x)
      return known ? value : undefined
    },
  }
}
