/**
 * Values that an estimate may look at before they are computed: constants, parameters, the time, and the session's settings and
 * role, also inside `(SELECT …)`, SQL functions of one expression and scalar calls in FROM.
 * Only built-in functions run, without their errors and notices.
 *
 * An estimate from a parameter or from the session is an assumption of the plan (../parameter-values.ts).
 */
import { knobs, probe, unlessDbError } from '../../../base/index.ts'
import { functionRow } from '../../bind/calls.ts'
import { contains } from '../../bind/function-call.ts'
import { exprKey, mapChildren } from '../../bind/scope.ts'
import type { Execution } from '../../execute/execution.ts'
import { mayInspectSession } from '../../functions/registry.ts'
import type { Entry, Expr, Func } from '../../query.ts'
import { firstUserOid } from '../../types/oids.ts'
import type { TypeContext, Value } from '../../types/type.ts'
import { compile } from '../expressions/compile.ts'
import { isFixed, isImmutable } from '../expressions/constant-folding.ts'
import { inlinable } from '../expressions/inline.ts'
import { isOneExpression } from '../expressions/routine.ts'
import { expectRows, type OfValues } from '../parameter-values.ts'
import { PlanBuilder, PlanScope } from '../scope.ts'

export interface Foreseen {
  /** Has no column, subquery or call of a user's function. */
  readonly expr: Expr
  /** It reads a parameter or the session. The time is near enough for as long as a plan is kept. */
  readonly varies: boolean
}

const sessionFunctions = /^(current_(setting|user|database)|session_user)$/
/** The OIDs of the functions behind SQL's keywords. */
const roleFunctions: Readonly<Record<string, number>> = {
  current_user: 745,
  current_role: 745,
  user: 745,
  session_user: 746,
}
const clockValues = /^(current_(timestamp|date|time)|localtime(stamp)?)$/

/** Returns the call of an entry such as `FROM plainto_tsquery($1) q`, which has one row. */
function scalarCall(entry: Entry | undefined): Expr | undefined {
  const call = entry?.kind === 'function' && entry.functions.length === 1 ? entry.functions[0].call : undefined
  return call?.kind === 'func' ? call : undefined
}

/** Returns undefined if only an execution can compute the value. */
export function foresee(scope: PlanScope, expr: Expr): Foreseen | undefined {
  if (expr.kind === 'var') {
    const owner = scope.outer(expr.up)
    const call = expr.column === 1 ? scalarCall(owner.entry(expr.entry)) : undefined
    if (call?.type === expr.type) return foresee(owner, call)
    // A subquery sees its parent's value as a column.
    const source = expr.up > 0 && expr.column > 0 ? owner.sources[expr.entry] : undefined
    return source?.kind === 'inlined' ? foresee(source.scope, source.exprs[expr.column - 1]) : undefined
  }
  let [isKnown, varies] = [true, false]
  const visit = (e: Expr, functions: readonly number[], args?: readonly Expr[]): Expr => {
    if (!isKnown) return e
    if (args !== undefined && e.kind === 'param') return args[e.number - 1]
    if (args === undefined && isFixed(scope, e)) {
      varies ||= contains(e, 'param')
      return e
    }
    if (e.kind === 'sublink' && e.link === 'scalar' && isOneExpression(e.query))
      return visit(e.query.targets[0].expr, functions, args)
    if (e.kind === 'sqlvalue' && Object.hasOwn(roleFunctions, e.name))
      return visit({ kind: 'func', func: roleFunctions[e.name], args: [], type: e.type, typmod: -1 }, functions)
    const own = mapChildren(e, (child) => visit(child, functions, args))
    if (e.kind === 'func' && e.func >= firstUserOid) {
      const body = isKnown ? unlessDbError(() => inlinable(scope, e, functions)) : undefined
      if (body !== undefined) return visit(body.expr, [...functions, e.func], (own as Func).args)
      isKnown = false
    } else if (e.kind === 'func') {
      const row = functionRow(scope.builder.context, e.func)!
      if (sessionFunctions.test(row.name)) varies = true
      // A failover replays each result of statement_timestamp().
      else isKnown &&= row.volatility !== 'v' && !mayInspectSession(row) && row.name !== 'statement_timestamp'
    } else if (e.kind === 'sqlvalue') isKnown &&= clockValues.test(e.name)
    else isKnown &&= ['const', 'viatext', 'arraycoerce', 'casevalue', 'field'].includes(e.kind) || isImmutable(scope, e)
    return own
  }
  const plain = visit(expr, [])
  return isKnown ? { expr: plain, varies } : undefined
}

function quietly<T>(types: TypeContext, work: () => T): T | undefined {
  const { notice } = types
  types.notice = () => {}
  try {
    return unlessDbError(work)
  } finally {
    types.notice = notice
  }
}

/** Compiles it apart from the plan, which must not record its calls. The code returns undefined for NULL and for errors. */
export function codeOf({ builder, query }: PlanScope, { expr }: Foreseen): OfValues<Value> {
  if (builder.isGeneric && contains(expr, 'param')) return () => undefined
  if (expr.kind === 'param') return (p) => p[expr.number - 1] ?? undefined
  const { types } = builder.context
  const context = builder.context.reads === undefined ? builder.context : { ...builder.context, reads: undefined }
  const scope = new PlanScope(new PlanBuilder(context, builder.tables, builder.rows), query, undefined)
  const compiled = quietly(types, () => compile(scope, expr))
  if (compiled === undefined || compiled.suspends) return () => undefined
  const { eval: compute, constant } = compiled
  if (constant !== undefined) return () => constant.value ?? undefined
  return (p) => quietly(types, () => compute({ types, p, r: [] as Value[] } as Execution)) ?? undefined
}

/**
 * Returns the fraction of a table's rows that a condition keeps, by the values of its operands. Undefined if one is unknown.
 * @param key tells the estimate from others on the same operands
 */
export function fractionByValues(
  scope: PlanScope,
  key: string,
  rows: number,
  operands: readonly Expr[],
  fractionOf: (...values: Value[]) => number | undefined,
): number | undefined {
  const foreseen = operands.flatMap((operand) => foresee(scope, operand) ?? [])
  if (foreseen.length < operands.length) return undefined
  const make = (): OfValues<number> => {
    const codes = foreseen.map((one) => codeOf(scope, one))
    return (parameters) => {
      const values = codes.map((code) => code(parameters))
      const fraction = values.includes(undefined) ? undefined : fractionOf(...values)
      return fraction === undefined ? undefined : fraction * rows
    }
  }
  const varies = foreseen.some((one) => one.varies)
  if (varies && rows < knobs.minSampledRows) return undefined
  if (varies) probe('estimatesByValue')
  const expected = varies ? expectRows(scope, `${key} ${foreseen.map(({ expr }) => exprKey(expr))}`, make) : make()([])
  return expected === undefined ? undefined : expected / rows
}
