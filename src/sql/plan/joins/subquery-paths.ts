/** Paths through a subquery that is not merged into its parent. Each is the subquery with some filters or an order inside it. */
import { getOrInsert, knobs, probe } from '../../../base/index.ts'
import type { Rights } from '../../catalog/privileges.ts'
import type { Operator } from '../../execute/execution.ts'
import { Filter } from '../../execute/operators/basic.ts'
import { Rename } from '../../execute/operators/rename.ts'
import { RunCondition } from '../../execute/operators/run-condition.ts'
import type { Expr, Query, SortItem, Var } from '../../query.ts'
import { isCorrelated } from '../correlation.ts'
import { rowsExpected, selectivity } from '../cost/estimate.ts'
import { limited } from '../cost/plan-estimates.ts'
import { compile } from '../expressions/compile.ts'
import { exprText } from '../expressions/expr-text.ts'
import { acts, hasVolatile } from '../expressions/volatility.ts'
import { planSubquery } from '../modify/write-subquery.ts'
import { isGrouped } from '../normalize/clauses.ts'
import { rankBound, restated, withFilter, withOrder } from '../normalize/push-down.ts'
import { compileAll, type Order, type Path, rowCost } from '../paths/access-path.ts'
import { withAutomaticIndex } from '../paths/automatic-path.ts'
import { type PreparedQuery, prepareQuery } from '../plan-query.ts'
import { isDiscreet } from './barrier.ts'
import type { Item } from './join-order.ts'
import { type Condition, type Rel, subset } from './rel.ts'

const startCost = 0.2
/** A subquery with effects must not run again for each row of a join, unless it is LATERAL. */
const repetitionCost = 1e10

/** The subquery with some conditions inside it. */
class Variant {
  readonly query: Query
  readonly pushed: readonly Condition[]
  /** By a further condition. */
  readonly narrower = new Map<Condition, Variant>()
  prepared: PreparedQuery | undefined = undefined
  /** Set if a condition ends its rows early. */
  stop: { readonly rank: Var; readonly bound: Expr; readonly text: () => string } | undefined = undefined

  constructor(query: Query, pushed: readonly Condition[]) {
    this.query = query
    this.pushed = pushed
  }
}

export function subqueryPaths(rel: Rel, query: Query, reader: Rights | undefined, isBarrier: boolean): Item['paths'] {
  const { scope } = rel
  const { builder } = scope
  const isVolatile = hasVolatile(scope, query)
  const hasEffects = isVolatile || query.marks.length > 0
  // As in PostgreSQL, a filter spares the calls and locks of the rows that it rejects.
  const isPlain = !isGrouped(query) && query.windows.length === 0 && !query.distinct && !query.setOperation
  const takesFilters = hasEffects ? isPlain : knobs.subqueryPushdown
  const whole = new Variant(query, [])
  const narrowed = (variant: Variant, c: Condition): Variant =>
    getOrInsert(variant.narrower, c, () => {
      const isSafe =
        c.rels.has(rel) && !acts(c.scope, c.expr) && (!isBarrier || isDiscreet(c.scope, c.expr, new Set([rel])))
      const filter = takesFilters && isSafe ? restated(rel, c.scope, c.expr) : undefined
      const stop = filter && c.rels.size === 1 && !variant.stop ? rankBound(rel, variant.query, filter) : undefined
      if (stop !== undefined)
        return Object.assign(new Variant(variant.query, variant.pushed), {
          stop: { ...stop, text: () => exprText(c.scope, c.expr) },
        })
      const narrow = filter && withFilter(rel, variant.query, filter, isBarrier)
      if (narrow === undefined) return variant
      if (!hasEffects) probe('subqueryPushdown')
      return Object.assign(new Variant(narrow, [...variant.pushed, c]), { stop: variant.stop })
    })
  const takenOf = ({ stop }: Variant): number | undefined => stop && (rowsExpected(scope, stop.bound) ?? 100)
  const prepare = (variant: Variant): PreparedQuery =>
    (variant.prepared ??= prepareQuery(builder, variant.query, scope, reader, takenOf(variant)))
  /** Subqueries within subqueries would multiply their variants. */
  const mayVary = (): boolean => !hasEffects && ++builder.subqueryVariants <= knobs.maxSubqueryVariants

  const pathOf = (variant: Variant, prepared: PreparedQuery, tests: readonly Condition[], isRepeated = false): Path => {
    const { query: planned, pushed, stop } = variant
    const estimate = stop === undefined ? prepared.estimate() : limited(takenOf(variant), 0)(prepared.estimate())
    const kept = tests.reduce((rows, c) => (pushed.includes(c) ? rows : rows * selectivity(c)), estimate.rows)
    const start = hasEffects && isRepeated && rel.needs.size === 0 ? repetitionCost : startCost
    const scan = (): Operator => {
      const { operator, outputs } = planSubquery(scope, planned, reader, prepared.build)
      const source = scope.source(rel.entry)
      if (source.kind !== 'registers') throw new Error('a merged subquery has no paths')
      const renamed = new Rename(operator, source.byColumn, outputs)
      renamed.estimate = (input) => input
      if (stop === undefined) return renamed
      const bound = { eval: compile(scope, stop.bound).eval, text: stop.text() }
      return new RunCondition(renamed, scope.register(rel.entry, stop.rank.column), bound)
    }
    return {
      rows: Math.max(1e-6, kept),
      startup: start + estimate.startup,
      cost: start + estimate.cost + estimate.rows * rowCost * 0.25 * (1 + tests.length),
      ordered: false,
      build: () => (tests.length === 0 ? scan() : new Filter(scan(), compileAll(tests))),
    }
  }

  const inOrder = (variant: Variant, tests: readonly Condition[], order: Order): Path[] => {
    if (variant.stop !== undefined) return []
    const keys: SortItem[] = []
    for (const key of order.keys) {
      const expr = acts(order.scope, key.expr) ? undefined : restated(rel, order.scope, key.expr)
      if (expr === undefined) return []
      keys.push({ ...key, expr })
    }
    const sorted = withOrder(rel, variant.query, keys)
    const hasOrder = sorted === variant.query
    const stops = order.goal !== undefined && knobs.limitPushdown && sorted?.limit === undefined
    if (sorted === undefined || !(stops && mayVary()))
      return hasOrder ? [{ ...pathOf(variant, prepare(variant), tests), ordered: keys.length > 0 }] : []
    const taken = Math.max(1, order.share * prepare(variant).estimate().rows)
    const prepared = prepareQuery(builder, sorted, scope, reader, taken)
    if (!hasOrder && !prepared.estimate().isSorted) return []
    return [{ ...pathOf(new Variant(sorted, variant.pushed), prepared, tests), ordered: keys.length > 0 }]
  }

  const paths: Item['paths'] = (available, conditions, order) => {
    const known = new Set([...available, rel])
    const tests = conditions.filter((c) => subset(c.rels, known))
    const own = tests.filter((c) => c.rels.size <= 1).reduce(narrowed, whole)
    const joined = hasEffects ? own : tests.filter((c) => c.rels.size > 1).reduce(narrowed, own)
    const variants = joined !== own && (joined.prepared !== undefined || mayVary()) ? [own, joined] : [own]
    const ordered = order === undefined ? [] : inOrder(variants.at(-1)!, tests, order)
    return ordered.length > 0
      ? ordered
      : variants.map((variant) => pathOf(variant, prepare(variant), tests, available.size > 0))
  }
  return isVolatile || isCorrelated(scope, query) ? paths : withAutomaticIndex(rel, paths, false)
}
