/**
 * Conditions that are not independent, whatever the data:
 *
 *   x >= a AND x < b                 the two ends of one range
 *   t.a = u.a AND t.b = u.b          a join on all columns of a unique key of t, which matches one row of t
 */

import { knobs } from '../../../base/index.ts'
import { exprKey } from '../../bind/scope.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Expr, Func } from '../../query.ts'
import { type Condition, type Rel, relsOf } from '../joins/rel.ts'
import { type ColumnRef, rangeEnd, rangeGuess, selectivity, subjectOf } from './estimate.ts'
import { foresee, fractionByValues } from './foreseen-values.ts'

/** PostgreSQL's guess for a range whose ends are unknown. */
const boundedGuess = 0.005

/** A column, and how a condition compares it with something outside its relation. */
interface Comparison {
  readonly condition: Condition
  readonly rel: Rel | undefined
  readonly column: ColumnRef
  readonly kind: 'lower' | 'upper' | 'equal'
}

const kinds: Readonly<Record<string, readonly Comparison['kind'][]>> = {
  '=': ['equal', 'equal'],
  '<': ['upper', 'lower'],
  '<=': ['upper', 'lower'],
  '>': ['lower', 'upper'],
  '>=': ['lower', 'upper'],
}

function sidesOf(expr: Expr): readonly Comparison['kind'][] | undefined {
  return expr.kind === 'func' && expr.args.length === 2
    ? kinds[operatorByOid(expr.operator ?? 0)?.name ?? '']
    : undefined
}

const known = new WeakMap<Condition, readonly Comparison[]>()

function comparisonsOf(condition: Condition): readonly Comparison[] {
  const { scope, expr } = condition
  if (expr.kind !== 'func' || expr.operator === undefined || condition.selectivity !== undefined) return []
  let found = known.get(condition)
  if (found === undefined) {
    const sides = sidesOf(expr)
    found = (sides ?? []).flatMap((kind, i) => {
      const column = subjectOf(scope, expr.args[i])
      const [rel] = relsOf(scope, expr.args[i])
      const other: Expr = expr.args[1 - i]
      const isOwn = rel === undefined ? subjectOf(scope, other) !== undefined : relsOf(scope, other).has(rel)
      return column === undefined || isOwn ? [] : [{ condition, rel, column, kind }]
    })
    known.set(condition, found)
  }
  return found
}

/** The fraction of rows that pass all conditions. Unrelated conditions count as independent. */
export function conjunctionSelectivity(conditions: readonly Condition[]): number {
  if (conditions.length === 0) return 1
  if (conditions.length === 1 && sidesOf(conditions[0].expr)?.[0] === 'equal') return selectivity(conditions[0])
  const left = new Set(conditions)
  const comparisons = conditions.flatMap(comparisonsOf)
  const open = (): Comparison[] => comparisons.filter((c) => left.has(c.condition))
  let fraction = 1
  for (const first of comparisons) {
    if (!left.has(first.condition)) continue
    const same = open().filter((c) => c.rel === first.rel && c.column.relation === first.column.relation)
    const group = first.kind === 'equal' ? keyJoin(first, same) : range(first, same)
    if (group === undefined) continue
    fraction *= group.fraction
    for (const { condition } of group.members) left.delete(condition)
  }
  for (const ends of computedRanges(left)) {
    fraction *= boundedGuess
    for (const end of ends) left.delete(end)
  }
  for (const c of left) fraction *= selectivity(c)
  return fraction
}

/** Finds the pairs `f(x) >= $1 AND f(x) < $2`, about which statistics say nothing. */
function computedRanges(conditions: ReadonlySet<Condition>): Condition[][] {
  if (conditions.size < 2) return []
  const ends = [...conditions].flatMap((condition) => {
    const { scope, expr } = condition
    if (expr.kind !== 'func' || expr.operator === undefined || selectivity(condition) !== rangeGuess) return []
    const kind = sidesOf(expr)?.[0]
    if (kind === undefined || relsOf(scope, expr.args[1]).size > 0) return []
    return [{ condition, kind, key: exprKey(expr.args[0]) }]
  })
  return [...Map.groupBy(ends, (end) => end.key).values()].flatMap((same) => {
    const lower = same.find((end) => end.kind === 'lower')?.condition
    const upper = same.find((end) => end.kind === 'upper' && end.condition.scope === lower?.scope)?.condition
    return lower && upper ? [[lower, upper]] : []
  })
}

interface Group {
  readonly members: readonly Comparison[]
  readonly fraction: number
}

function range({ column }: Comparison, same: readonly Comparison[]): Group | undefined {
  const members = same.filter((c) => c.kind !== 'equal' && c.column.column === column.column)
  const expected = rangeByValues(column, members)
  if (expected !== undefined) return { members, fraction: expected }
  if (members.length < 2) return undefined
  const [lower, upper] = ['lower', 'upper'].map((kind) =>
    Math.min(...members.filter((c) => c.kind === kind).map((c) => selectivity(c.condition))),
  )
  if (!Number.isFinite(lower + upper)) return { members, fraction: Math.min(lower, upper) }
  if (lower === rangeGuess || upper === rangeGuess) return { members, fraction: boundedGuess }
  const between = lower + upper - (1 - (column.statistics?.nullFraction ?? 0))
  return { members, fraction: Math.max(between, 1 / Math.max(1, column.rows)) }
}

/** Returns the fraction of rows in a range whose ends differ between executions, if their values are known. */
function rangeByValues(column: ColumnRef, ends: readonly Comparison[]): number | undefined {
  if (column.rows < knobs.minSampledRows || column.statistics === undefined) return undefined
  const { scope } = ends[0].condition
  const varies = ({ condition: c }: Comparison): boolean =>
    (c.expr as Func).args.some((e) => foresee(c.scope, e)?.varies)
  if (!ends.some(varies)) return undefined
  const fractions = ends.flatMap(
    ({ condition: c }) =>
      rangeEnd(c.scope, c.expr as Func, operatorByOid((c.expr as Func).operator!)!.name[0] === '<') ?? [],
  )
  if (fractions.length < ends.length) return undefined
  const present = 1 - column.statistics.nullFraction
  const kindsOfEnds = ends.map(({ kind }) => kind)
  const key = `${column.relation}.${column.column} ${kindsOfEnds}`
  const operands = fractions.map(({ value }) => value)
  return fractionByValues(scope, key, column.rows, operands, (...limits) => {
    const kept = { lower: present, upper: present, equal: present }
    for (const [i, kind] of kindsOfEnds.entries()) {
      const fraction = fractions[i].of(limits[i])
      if (fraction === undefined) return undefined
      kept[kind] = Math.min(kept[kind], fraction)
    }
    return Math.max(1 / column.rows, kept.lower + kept.upper - present)
  })
}

function keyJoin({ condition, column }: Comparison, same: readonly Comparison[]): Group | undefined {
  const joins = same.filter((c) => c.kind === 'equal' && comparisonsOf(c.condition).length === 2)
  if (joins.length < 2) return undefined
  const { catalog } = condition.scope.builder.context.names
  for (const oid of catalog.relation(column.relation)?.indexes ?? []) {
    const { unique, columns, predicate } = catalog.relationOf(oid).index!
    if (!unique || predicate !== undefined || columns.length < 2) continue
    const members = columns.flatMap((key) => joins.find((c) => c.column.column === key.column) ?? [])
    if (members.length === columns.length) return { members, fraction: 1 / Math.max(1, column.rows) }
  }
  return undefined
}
