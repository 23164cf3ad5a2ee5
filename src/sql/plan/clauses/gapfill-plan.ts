/** GROUP BY time_bucket_gapfill(…): groups by `time_bucket`, sorts the groups, and fills the gaps before HAVING. */
import { DbError } from '../../../base/index.ts'
import { tryCoerce } from '../../bind/coerce.ts'
import { conjuncts, forEachChild, sameExpr, usesLevel } from '../../bind/scope.ts'
import type { Operator } from '../../execute/execution.ts'
import { type Computation, Project } from '../../execute/operators/basic.ts'
import { type Fill, GapFill, type RangeBound, unbounded } from '../../execute/operators/gap-fill.ts'
import { familiesOf } from '../../functions/registry.ts'
import type { Expr, Func } from '../../query.ts'
import { callable, compile, typeOf } from '../expressions/compile.ts'
import { acts } from '../expressions/volatility.ts'
import { atLeast, atMost, equal, greater } from '../paths/key-bounds.ts'
import { planSort } from '../plan-query.ts'
import type { PlanScope } from '../scope.ts'

/** For each overload of time_bucket_gapfill: that of time_bucket, and its argument count. The range follows those. */
const plainBuckets: ReadonlyMap<number, readonly [func: number, args: number]> = new Map([
  [14420, [14400, 2]],
  [14421, [14400, 2]],
  [14422, [14401, 2]],
  [14423, [14401, 2]],
  [14424, [14407, 3]],
  [14425, [14407, 3]],
])
const fillMethods: ReadonlyMap<number, Fill['method']> = new Map([
  [14430, 'locf'],
  [14431, 'locf'],
  [14432, 'interpolate'],
])

const isGapfill = (expr: Expr): expr is Func => expr.kind === 'func' && plainBuckets.has(expr.func)

/** Returns the expression that computes a grouping key. */
export function groupingKey(expr: Expr): Expr {
  if (!isGapfill(expr)) return expr
  const [func, count] = plainBuckets.get(expr.func)!
  return { ...expr, func, args: expr.args.slice(0, count) }
}

/** Returns `groups` itself unless the query is grouped by time_bucket_gapfill. */
export function planGapFill(scope: PlanScope, groups: Operator): Operator {
  const { query } = scope
  const [call, second] = query.groupBy.filter(isGapfill)
  if (call === undefined) return groups
  if (second !== undefined || query.groupingSets !== undefined)
    throw new DbError('feature_not_supported', 'time_bucket_gapfill must occur once in GROUP BY, without grouping sets')
  if (call.args.some((arg, i) => i !== 1 && !isSteady(scope, arg)))
    throw new DbError('feature_not_supported', 'only the time argument of time_bucket_gapfill may vary between rows')
  const others = query.groupBy.filter((key) => key !== call)
  const computations: Computation[] = []
  const fills = planFills(scope, computations)
  const order = [...others, call].map((expr) => ({ expr, descending: false, nullsFirst: false }))
  const sorted = planSort(scope, fills.length === 0 ? groups : new Project(groups, computations), order, undefined)
  const { func, args, type } = groupingKey(call) as Func
  const types = args.map((arg) => arg.type)
  const code = callable(scope, func, types, type, -1, { args })
  const [width, zone] = [args[0], args[2]].map((arg) => arg && compile(scope, arg).eval)
  return new GapFill(sorted, {
    bucket: compile(scope, call).register!,
    series: others.map((key) => ({ register: compile(scope, key).register!, type: typeOf(scope, key.type) })),
    fills,
    width,
    bucketOf(x, time) {
      const values = zone === undefined ? [width(x), time] : [width(x), time, zone(x)]
      return values.includes(null) ? null : code(...values, x.types)
    },
    ...rangeOf(scope, call, call.args.slice(args.length)),
  })
}

function isSteady(scope: PlanScope, expr: Expr): boolean {
  return !usesLevel(expr, 0) && !acts(scope, expr)
}

function planFills(scope: PlanScope, computations: Computation[]): Fill[] {
  const { targets, having, orderBy, windows, distinct = [] } = scope.query
  const calls: Func[] = []
  const visit = (expr: Expr): void => {
    if (expr.kind !== 'func' || !fillMethods.has(expr.func)) forEachChild(expr, visit)
    else if (!calls.some((known) => sameExpr(known, expr))) calls.push(expr)
  }
  for (const { expr } of [...targets, ...orderBy, ...windows.flatMap((window) => window.orderBy)]) visit(expr)
  for (const expr of [...distinct, ...conjuncts(having), ...windows.flatMap((window) => window.partitionBy)])
    visit(expr)
  const fills = calls.map(({ func, args: [value, replacesNull], type }): Fill => {
    if (replacesNull !== undefined && replacesNull.kind !== 'const' && replacesNull.kind !== 'param')
      throw new DbError('feature_not_supported', 'treat_null_as_missing must be a constant or a parameter')
    const { eval: evaluate, uses, suspends } = compile(scope, value)
    const register = scope.builder.allocate(typeOf(scope, type))
    computations.push({ eval: evaluate, register, uses, suspends })
    return { register, method: fillMethods.get(func)!, replacesNull: replacesNull && compile(scope, replacesNull).eval }
  })
  for (const [i, call] of calls.entries()) scope.substitute(call, fills[i].register)
  return fills
}

/** Takes the range from the call's last two arguments, or else from the comparisons of its time in WHERE. */
function rangeOf(scope: PlanScope, call: Func, given: readonly Expr[]): Record<'starts' | 'finishes', RangeBound[]> {
  const bound = (expr: Expr, shift: 0 | 1): RangeBound => ({ value: compile(scope, expr).eval, shift })
  if (given.length > 0) return { starts: [bound(given[0], 0)], finishes: [bound(given[1], 0)] }
  const time = call.args[1]
  const starts: RangeBound[] = []
  const finishes: RangeBound[] = []
  for (const test of conjuncts(scope.query.where)) {
    if (test.kind !== 'func' || test.operator === undefined) continue
    const written = familiesOf(test.operator).find(({ method }) => method === 403)?.strategy
    const side = test.args.findIndex((arg) => sameExpr(arg, time))
    // A date, or a timestamp of the other kind, compares as the time's type.
    const value =
      side < 0 ? undefined : tryCoerce(scope.builder.context, test.args[1 - side], time.type, -1, 'assignment')
    if (written === undefined || value === undefined || !isSteady(scope, value)) continue
    const strategy = side === 0 ? written : 2 * equal - written
    if (strategy >= equal) starts.push(bound(value, strategy === greater ? 1 : 0))
    if (strategy <= equal) finishes.push(bound(value, strategy >= atMost && strategy < atLeast ? 1 : 0))
  }
  if (starts.length === 0 || finishes.length === 0) throw unbounded()
  return { starts, finishes }
}
