/** Inlining: a call of a SQL function whose body is one expression is compiled as that expression. */
import { knobs, probe } from '../../../base/index.ts'
import type { FunctionDescriptor } from '../../catalog/descriptors.ts'
import type { Expr, Func } from '../../query.ts'
import { firstUserOid } from '../../types/oids.ts'
import { PlanScope } from '../scope.ts'
import { ownCollationOf } from './collation.ts'
import { type Node, sameCatalog } from './compile.ts'
import { bodyExpression } from './routine.ts'

/** @param functions those whose bodies the call stands in */
export function inlinable(
  scope: PlanScope,
  call: Func,
  functions: readonly number[],
): { f: FunctionDescriptor; expr: Expr } | undefined {
  if (!knobs.inlinedFunctions) return undefined
  const { builder } = scope
  const f = call.func < firstUserOid ? undefined : builder.context.names.catalog.function(call.func)
  if (f === undefined || !builder.runsWhole || functions.includes(f.oid) || functions.length >= knobs.maxInlineDepth)
    return undefined
  // The body's parameters would be taken for the caller's, and get their collations.
  const isCollated = call.args.some((_, i) => builder.context.parameters.collationOf?.(i + 1) !== undefined)
  const expr = isCollated || ownCollationOf(scope, call.args) !== undefined ? undefined : bodyExpression(scope, f, call)
  if (expr !== undefined) probe('inlinedFunctions')
  return expr && { f, expr }
}

/** Returns undefined unless the function can be inlined. Each argument is computed once at most. */
export function inlinedCall(
  scope: PlanScope,
  call: Func,
  args: readonly Node[],
  build: (body: PlanScope, expr: Expr) => Node,
): Node | undefined {
  const { builder } = scope
  const functions = scope.inlined?.functions ?? []
  const inlined = inlinable(scope, call, functions)
  if (inlined === undefined) return undefined
  const { f, expr } = inlined
  sameCatalog(scope)
  const isCheap = (arg: Node): boolean =>
    arg.constant !== undefined || arg.register !== undefined || arg.steady === true
  const registers = args.map((arg) => (isCheap(arg) ? -1 : builder.allocate()))
  const body = new PlanScope(builder, scope.query, scope.parent, scope.problem, scope.reader)
  body.inlined = {
    args: args.map((arg, i) => (registers[i] < 0 ? arg : { eval: (x) => x.r[registers[i]], register: registers[i] })),
    functions: [...functions, f.oid],
  }
  const result = build(body, expr)
  if (args.length === 0) return result
  const { strict } = f
  const evals = args.map((arg) => arg.eval)
  return {
    steady:
      (result.steady || result.constant !== undefined) && args.every((arg) => arg.steady || arg.constant !== undefined),
    eval: (x) => {
      let hasNull = false
      for (let i = 0; i < evals.length; i++) {
        const value = evals[i](x)
        if (registers[i] >= 0) x.r[registers[i]] = value
        if (value === null) hasNull = true
      }
      return strict && hasNull ? null : result.eval(x)
    },
    emit: (out) => {
      const names = registers.map((register) => (register < 0 ? out.temporary() : `r[${register}]`))
      const hasNull = strict ? names.map((name) => `${name} === null`).join(' || ') : 'false'
      return `(${args.map((arg, i) => `${names[i]} = ${out.of(arg)}`)}, ${hasNull} ? null : ${out.of(result)})`
    },
  }
}
