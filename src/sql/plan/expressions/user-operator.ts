/** A user-defined operator in ANY, ALL, IS DISTINCT FROM or NULLIF. Its function may wait, be volatile, or accept NULL. */
import type { Execution } from '../../execute/execution.ts'
import type { Expr, SubLink } from '../../query.ts'
import { boolOid, firstUserOid, recordArrayOid, recordOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import type { PlanScope } from '../scope.ts'
import { type Build, buildCall, type Collector, type Node } from './compile.ts'

export type PairTest = (left: Value, right: Value, x: Execution) => boolean | null

/** Returns undefined for a built-in operator. @param args give the operands' types and collation, and are not evaluated */
export function userOperatorTest(
  scope: PlanScope,
  { func, operator }: { readonly func: number; readonly operator: number },
  args: readonly [Expr, Expr],
  c: Collector,
): PairTest | undefined {
  if (operator < firstUserOid) return undefined
  const registers = args.map(() => scope.builder.allocate())
  const operands = args.map((arg) => ({ ...arg }))
  const call = buildCall(
    scope,
    { kind: 'func', func, operator, args: operands, type: boolOid, typmod: -1 },
    (operand) => {
      const register = registers[operands.indexOf(operand)]
      return { eval: (x) => x.r[register], register }
    },
    c,
  ).eval
  return (left, right, x) => {
    x.r[registers[0]] = left
    x.r[registers[1]] = right
    return call(x)
  }
}

/** Tests a value against each item, for ANY or ALL. */
export function quantify(
  any: boolean,
  value: Value,
  items: readonly Value[],
  test: PairTest,
  x: Execution,
): boolean | null {
  let result: boolean | null = !any
  for (const item of items) {
    const outcome = test(value, item, x)
    if (outcome === any) return any
    if (outcome === null) result = null
  }
  return result
}

/** Reads the subquery into an array first, because a subplan cannot be suspended in the middle of a row. */
export function userOperatorSublink(scope: PlanScope, expr: SubLink, sub: Build, c: Collector): Node {
  const { query, link } = expr
  const [output, ...others] = query.targets
  const scalar: SubLink = { kind: 'sublink', link: 'scalar', query, type: output.expr.type, typmod: -1 }
  const test = userOperatorTest(
    scope,
    { func: expr.funcs![0], operator: expr.operators![0] },
    [expr.left![0], scalar],
    c,
  )!
  const left = sub(expr.left![0]).eval
  // A row around each value keeps arrays from being stacked.
  const row: Expr = { kind: 'row', items: [output.expr], type: recordOid, typmod: -1 }
  const wrapped = { ...query, targets: [{ ...output, expr: row }, ...others] }
  const rows = sub({
    ...scalar,
    query: wrapped,
    ...(link === 'row' ? { type: recordOid } : { link: 'array', type: recordArrayOid }),
  }).eval
  const testRow: PairTest = (value, one, x) => (one === null ? null : test(value, one.values[0], x))
  c.journal?.repeats()
  return {
    eval: (x) =>
      link === 'row' ? testRow(left(x), rows(x), x) : quantify(link === 'any', left(x), rows(x).items, testRow, x),
  }
}
