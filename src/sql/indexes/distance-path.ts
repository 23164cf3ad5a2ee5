/** Matches `ORDER BY key <-> value` to an index, and plans the parts of its scan (distance-scan.ts). */
import { functionRow } from '../bind/calls.ts'
import { conjuncts, rowKey, sameExpr } from '../bind/scope.ts'
import type { Operator } from '../execute/execution.ts'
import { Project } from '../execute/operators/basic.ts'
import { Sort } from '../execute/operators/sort.ts'
import type { IndexAccess } from '../execute/tables.ts'
import { compile, typeOf } from '../plan/expressions/compile.ts'
import { constantOf } from '../plan/expressions/constant-folding.ts'
import { exprText } from '../plan/expressions/expr-text.ts'
import type { IndexRequest } from '../plan/index-planner.ts'
import { type Condition, condition, type Rel, relsOf } from '../plan/joins/rel.ts'
import { built, cheapest, type Path, relationPaths, scanOptions, withReadsAbove } from '../plan/paths/access-path.ts'
import { keyedRowCost } from '../plan/paths/intersection-path.ts'
import { asStored, type KeyColumn } from '../plan/paths/key-bounds.ts'
import { type Operand, operandOf } from '../plan/paths/operands.ts'
import { uncounted } from '../plan/paths/scan-counts.ts'
import type { PlanScope } from '../plan/scope.ts'
import type { Expr } from '../query.ts'
import { firstUserOid } from '../types/oids.ts'
import type { DistanceScanOptions, ExactPlan } from './distance-scan.ts'

/** A row from the search costs more than sorting it, so the search pays only under a LIMIT. */
const rowCost = 0.2

/** Returns the operand of the requested order, if that is one ascending distance from the key. Its condition is the distance. */
export function distanceOperand<Rule>(
  { rel, order }: IndexRequest,
  key: KeyColumn,
  rules: Parameters<typeof operandOf<Rule>>[3],
): Operand<Rule> | undefined {
  if (order?.keys.length !== 1 || order.keys[0].descending || order.keys[0].nullsFirst) return undefined
  const { scope, expr } = definitionOf(order.scope, order.keys[0].expr)
  return expr.kind === 'func' ? operandOf(rel, condition(scope, expr), key, rules) : undefined
}

/** Looks through the columns of inlined subqueries. */
function definitionOf(scope: PlanScope, expr: Expr): { scope: PlanScope; expr: Expr } {
  const source = expr.kind === 'var' && expr.column > 0 ? scope.outer(expr.up).sources[expr.entry] : undefined
  return expr.kind === 'var' && source?.kind === 'inlined'
    ? definitionOf(source.scope, source.exprs[expr.column - 1])
    : { scope, expr }
}

/** @param startup the cost of finding the first candidates */
export function distancePath(
  index: IndexAccess,
  request: IndexRequest,
  { condition: distance, value }: Operand,
  startup: number,
  scanOf: (options: DistanceScanOptions) => Operator,
): Path {
  const { rel, access, conditions, order, total, rows } = request
  const { scope, expr } = distance
  const build = (own: readonly Condition[]): Operator => {
    // An approximate search has to stop at a bound that is tested above it, too.
    const written = conjuncts(order!.scope.query.where).map((e) => condition(order!.scope, e))
    return scanOf({
      ...scanOptions(rel, access, own),
      index,
      total,
      origin: compile(scope, value).eval,
      distance: compile(scope, expr).eval,
      text: exprText(scope, expr),
      bounds: [...conditions, ...written.filter((w) => !conditions.some((c) => c.expr === w.expr))]
        .filter((c) => !c.volatile && trendOf(rel, distance, c.scope, c.expr) === -1)
        .map((c) => compile(c.scope, c.expr).eval),
      exact: uncounted(() => exactPlan(request, own, distance)),
    })
  }
  const first = scope.builder.penalty('indexscan') + startup
  return {
    rows,
    startup: first,
    cost: first + total * rowCost,
    ordered: true,
    build: () => withReadsAbove(conditions, build),
  }
}

function exactPlan(
  { rel, access }: IndexRequest,
  conditions: readonly Condition[],
  { scope, expr }: Condition,
): ExactPlan {
  const paths = relationPaths(rel, conditions, new Set(conditions.flatMap((c) => [...c.rels])), access)
  const best = cheapest(paths)
  // It runs where few rows qualify, so any index beats the whole table, whatever the estimate.
  const keyed = paths.filter(({ keys }) => keys !== undefined)
  const path = best.batched === undefined || keyed.length === 0 ? best : cheapest(keyed)
  const type = typeOf(scope, expr.type)
  const keyRegister = rel.scope.register(rel.entry, rowKey)
  const register = scope.builder.allocate(type)
  const sorted = new Sort(
    new Project(built(path), [{ ...compile(scope, expr), register }]),
    [{ register, type, descending: false, nullsFirst: false, text: '' }],
    (r) => scope.builder.typeOfRegister(r),
  )
  const fetches = conditions.length === 0 ? Number.POSITIVE_INFINITY : path.cost / keyedRowCost + path.rows
  return { sorted, keyRegister, distanceRegister: register, keys: path.keys?.build(), fetches }
}

/** By operator: how its result follows each argument. False is less than true. None of them can fail on a distance. */
const slopes: Readonly<Record<string, readonly number[]>> = {
  lt: [-1, 1],
  le: [-1, 1],
  gt: [1, -1],
  ge: [1, -1],
  pl: [1, 1],
  mi: [1, -1],
  um: [-1],
}

/** Returns 1 if an expression never falls as the distance grows, -1 if it never rises, 0 if it is fixed, and otherwise NaN. */
function trendOf(rel: Rel, distance: Condition, outer: PlanScope, given: Expr): number {
  const { scope, expr } = definitionOf(outer, given)
  if (relsOf(scope, expr).size === 0) return 0
  if (expr.kind !== 'func' || expr.func >= firstUserOid) return Number.NaN
  if (sameExpr(asStored(rel, scope, expr), asStored(rel, distance.scope, distance.expr))) return 1
  const name = /^float\d+(\w+)$/.exec(functionRow(scope.builder.context, expr.func)!.source)?.[1] ?? ''
  // The inner product is written (a <#> b) * -1.
  const signs = name === 'mul' ? expr.args.map((_, i) => unitOf(scope, expr.args[1 - i])) : slopes[name]
  if (signs === undefined) return Number.NaN
  const trends = expr.args.map((arg) => trendOf(rel, distance, scope, arg))
  const moving = trends.flatMap((trend, i) => (trend === 0 ? [] : trend * signs[i]))
  return moving.length === 1 ? moving[0] : Number.NaN
}

function unitOf(scope: PlanScope, expr: Expr): number {
  return constantOf(scope, expr) === -1 ? -1 : Number.NaN
}
