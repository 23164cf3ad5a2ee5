/**
 * EXISTS, NOT EXISTS and IN (sub-query) as conditions of a WHERE clause: semi- and anti-joins. The sub-query's own
 * relations are joined among themselves; conditions that mention outer columns become the join's. Sub-queries within it are
 * joined to its relations first.
 */
import { knobs, probe } from '../../../base/index.ts'
import { conjuncts, raise, someChild, usesLevel } from '../../bind/scope.ts'
import type { Operator } from '../../execute/execution.ts'
import { Filter } from '../../execute/operators/basic.ts'
import type { Expr, Query, SubLink } from '../../query.ts'
import { unbatchedCost } from '../cluster-planning.ts'
import { isCorrelated } from '../correlation.ts'
import { distinctCount, subjectOf } from '../cost/estimate.ts'
import { acts } from '../expressions/volatility.ts'
import { normalize } from '../normalize/normalize.ts'
import { hasOuterJoin } from '../normalize/outer-joins.ts'
import { built, compileAll, type Path, rowCost } from '../paths/access-path.ts'
import { type PlanBuilder, PlanScope, refersOut } from '../scope.ts'
import { filteredTable } from './empty-check.ts'
import { addFrom, emptyProblem } from './from-problem.ts'
import {
  fitsInMemory,
  hashingCost,
  hashJoin,
  hashKeys,
  lookupJoin,
  loopCost,
  pairLoop,
  probingCost,
} from './join-methods.ts'
import { type Item, isOneTable, joinAll } from './join-order.ts'
import { type Condition, condition, containsSublink, type EquiKey, type Rel, relsOf, subset } from './rel.ts'

export interface SemiJoin {
  /** How to join so many rows. @param ordered they have an order that is worth keeping */
  plan(leftRows: number, ordered: boolean): SemiWay
  /** Of reading all the sub-query's rows, without the left ones. */
  wholeCost(): number
  /** The relations that it must follow. None if it has to follow all. */
  needs(): ReadonlySet<Rel>
  /** See `Item.required`. */
  required(budget: number): Path | undefined
}

interface SemiWay {
  readonly rows: number
  /** Beside those of the left rows. */
  readonly startup: number
  readonly cost: number
  readonly ordered: boolean
  build(left: Operator): Operator
}

/** The left rows joined. */
export function joinedBy(way: SemiWay, left: Operator): Operator {
  probe('semiJoins')
  const operator = way.build(left)
  operator.estimate = (input) => ({
    rows: way.rows,
    startup: input.startup + way.startup,
    cost: input.cost + way.cost,
  })
  return operator
}

/** Lets the search of a join order place it. */
export function semiItem(join: SemiJoin, builder: PlanBuilder): Item {
  const joinTo = (input: Path): Path => {
    const way = join.plan(input.rows, input.ordered)
    const [startup, cost] = [input.startup + way.startup, input.cost + way.cost]
    return { rows: way.rows, ordered: way.ordered, startup, cost, build: () => joinedBy(way, built(input)) }
  }
  return { rels: new Set(), needs: join.needs(), builder, paths: () => [], joinTo, required: join.required }
}

/** A join for the condition, undefined when it has another form. */
export function extractSemiJoins(scope: PlanScope, expr: Expr): SemiJoin | undefined {
  if (!knobs.semiJoins) return undefined
  if (expr.kind === 'sublink' && expr.link === 'exists') return make(scope, expr, 'semi')
  if (expr.kind === 'not' && expr.arg.kind === 'sublink' && expr.arg.link === 'exists')
    return make(scope, expr.arg, 'anti')
  if (expr.kind === 'sublink' && expr.link === 'any' && expr.test === '=') return make(scope, expr, 'semi')
  return undefined
}

export function isJoinable(query: Query): boolean {
  return (
    query.command === 'select' &&
    query.setOperation === undefined &&
    !query.hasAggregates &&
    !query.hasSrf &&
    query.groupBy.length === 0 &&
    !query.groupingSets &&
    !query.having &&
    query.windows.length === 0 &&
    query.limit === undefined &&
    query.offset === undefined &&
    query.ctes.length === 0 &&
    query.marks.length === 0 &&
    query.from.length > 0 &&
    (query.distinct === undefined || query.distinct.length === 0)
  )
}

function make(scope: PlanScope, link: SubLink, type: 'semi' | 'anti'): SemiJoin | undefined {
  const query = link.link === 'exists' ? unlimited(link.query) : link.query
  if (!isJoinable(query) || query.from.some(hasOuterJoin)) return undefined
  if (link.left?.some(containsSublink) || query.targets.some((t) => containsSublink(t.expr))) return undefined
  // A join may compute either side again for each row of the other.
  if (link.link === 'any' && acts(scope, link)) return undefined
  // Sub-queries of the sub-query narrow its rows before they are joined: they must do without the left ones.
  const readsLeft = (c: Expr) => containsSublink(c) && refersOut(scope, (level) => usesLevel(c, level))
  if (conjuncts(query.where).some(readsLeft)) return undefined
  // Asked for several numbers of rows, and sub-queries within it for more: it is prepared once.
  let prepared: SemiJoin | undefined
  const join = () => (prepared ??= prepare(scope, link, query, type))
  return {
    plan: (leftRows, ordered) => join().plan(leftRows, ordered),
    wholeCost: () => join().wholeCost(),
    required: (budget) => (type === 'semi' ? join().required(budget) : undefined),
    needs: () => (acts(scope, link) ? new Set() : join().needs()),
  }
}

/** One row or more are enough for EXISTS. */
function unlimited(query: Query): Query {
  const { limit } = query
  const count = limit?.kind === 'func' && limit.args.length === 1 ? limit.args[0] : limit
  const some = count?.kind === 'const' && count.text !== undefined && Number(count.text) >= 1
  return some ? { ...query, limit: undefined } : query
}

function prepare(scope: PlanScope, link: SubLink, written: Query, type: 'semi' | 'anti'): SemiJoin {
  const { builder } = scope
  const inner = normalize(new PlanScope(builder, written, scope, scope.problem))
  const { query } = inner
  const problem = emptyProblem()
  for (const node of query.from) addFrom(problem, inner, node, false)
  const innerRels = new Set(problem.items.flatMap((i) => [...i.rels]))
  const where = conjuncts(query.where)
  const nested = where.filter(containsSublink)
  const within = nested.map((expr) => ({ expr, join: extractSemiJoins(inner, expr) }))
  const all = [
    ...problem.conditions,
    ...where.filter((c) => !nested.includes(c)).map((c) => condition(inner, c)),
    ...comparisons(inner, link),
  ]
  const own = all.filter((c) => subset(c.rels, innerRels))
  const joining = all.filter((c) => !subset(c.rels, innerRels))
  const outerRels = new Set<Rel>()
  const read = [...joining.map((c) => c.rels), ...problem.items.map((i) => i.needs)]
  for (const rels of read) for (const r of rels) if (!innerRels.has(r)) outerRels.add(r)
  const { keys, rest } = hashKeys(joining, outerRels, innerRels)
  const parameterized = narrowed(inner, within, joinAll(problem.items, [...own, ...joining], outerRels))
  const alone = problem.items.every((i) => [...i.needs].every((r) => innerRels.has(r)))
    ? narrowed(inner, within, joinAll(problem.items, own, new Set()))
    : undefined
  const share = matchedShare(type, keys, alone?.rows)
  // Hashing the left rows reads all of them, and the whole subquery, before the first result.
  const { command, limit, marks, orderBy, groupBy, hasAggregates } = scope.query
  const stopsEarly = limit !== undefined && orderBy.length + groupBy.length === 0 && !hasAggregates
  const readsAll = command === 'select' && !stopsEarly && marks.length === 0 && !scope.correlated
  const maySwap =
    alone?.batched === true &&
    keys.length > 0 &&
    readsAll &&
    builder.context.reads === undefined &&
    rest.every((c) => !c.hasSublink && !c.volatile) &&
    unbatchedCost(rest, 1) === 0
  const plan = (leftRows: number, ordered: boolean): SemiWay => {
    const rows = leftRows * share
    // Without left rows the subquery is not read. An estimate below one row is only half believed.
    const chance = Math.min(1, (1 + leftRows) / 2)
    const hashCost =
      alone === undefined || keys.length === 0
        ? Number.POSITIVE_INFINITY
        : builder.penalty('hashjoin') +
          chance * (alone.cost + hashingCost(alone)) +
          leftRows * rowCost +
          unbatchedCost(rest, leftRows)
    const whole = isOneTable(problem.items) && nested.length === 0 ? alone : undefined
    const lookup = { builder, left: { rows: leftRows, ordered }, inner: parameterized, whole, keys: { keys, rest } }
    const lookupsCost = loopCost(lookup, keys.length > 0 ? alone : undefined) + leftRows * rowCost
    // A page needs few of the left rows, and all of a hash table.
    const read = ordered && scope.query.limit !== undefined ? 0.1 : 1
    const swappedCost =
      maySwap && !ordered ? chance * swapped(alone!, leftRows) + builder.penalty('hashjoin') : Number.POSITIVE_INFINITY
    if (swappedCost < Math.min(hashCost, lookupsCost)) {
      const turned = keys.map((key) => ({ ...key, left: key.right, right: key.left }))
      const build = (left: Operator) => hashJoin('right', built(alone!), left, turned, rest, builder, type)
      return { rows, ordered: false, startup: swappedCost, cost: swappedCost, build }
    }
    if (alone !== undefined && hashCost <= lookupsCost * read) {
      const inMemory = ordered && fitsInMemory(builder, alone)
      const build = (left: Operator) => {
        const join = hashJoin(type, left, built(alone), keys, rest, builder)
        join.spills &&= !inMemory
        join.peeks = true
        join.expectedRight = alone.rows
        return join
      }
      return { rows, ordered: inMemory, startup: alone.cost, cost: hashCost, build }
    }
    if (alone !== undefined && joining.length === 0) {
      const build = (left: Operator) => pairLoop(type, left, built(alone), [], builder)
      return { rows, ordered, startup: alone.startup, cost: alone.cost + leftRows * rowCost, build }
    }
    const build = (left: Operator) => lookupJoin(type, left, lookup)
    return { rows, ordered, startup: parameterized.startup, cost: lookupsCost, build }
  }
  const required = (budget: number) => filteredTable(problem.items[0], own, budget)
  return { plan, required, needs: () => outerRels, wholeCost: () => alone?.cost ?? Number.POSITIVE_INFINITY }
}

/** The cost of hashing the left rows instead, and marking those that the subquery's rows match. */
function swapped(subquery: Path, leftRows: number): number {
  return subquery.cost + probingCost(subquery) + leftRows * 3 * rowCost
}

/** The share of the left rows that stay: those whose keys are among the right ones, if all of the smaller side's are. */
function matchedShare(type: 'semi' | 'anti', keys: readonly EquiKey[], rightRows: number | undefined): number {
  const shares = keys.flatMap(({ condition: { scope }, left, right }) =>
    subjectOf(scope, left) === undefined || rightRows === undefined
      ? []
      : [Math.min(1, Math.min(distinctCount(scope, right), rightRows) / distinctCount(scope, left))],
  )
  if (shares.length === 0) return 0.5
  const matched = Math.min(...shares)
  // What nobody matches is rarely nothing at all.
  return type === 'semi' ? matched : Math.max(0.02, 1 - matched)
}

/** The sub-query's rows as far as its own sub-queries let them through: by semi-joins where they have the form. */
function narrowed(
  inner: PlanScope,
  nested: readonly { readonly expr: Expr; readonly join: SemiJoin | undefined }[],
  path: Path,
): Path {
  if (nested.length === 0) return path
  let { rows, cost } = path
  const late: Condition[] = []
  const ways: SemiWay[] = []
  for (const { expr, join } of nested) {
    const way = join?.plan(rows, false)
    if (way === undefined) late.push(condition(inner, expr))
    else {
      ways.push(way)
      rows = way.rows
      cost += way.cost
    }
  }
  const build = (): Operator => {
    const joined = ways.reduce((operator, way) => joinedBy(way, operator), built(path))
    return late.length === 0 ? joined : new Filter(joined, compileAll(late))
  }
  return { ...path, rows, cost: cost + rows * lateCost(late), build }
}

/** One run of a correlated subquery, before it is planned: a start, a search of an index and some rows. */
const subplanCost = 1

/** Returns the cost, for one row, of the conditions that are tested after the joins. */
export function lateCost(late: readonly Condition[]): number {
  const repeats = (scope: PlanScope, e: Expr): boolean =>
    (e.kind === 'sublink' && isCorrelated(scope, e.query)) || someChild(e, (child) => repeats(scope, child))
  return late.reduce((sum, c) => sum + (c.hasSublink && repeats(c.scope, c.expr) ? subplanCost : rowCost), 0)
}

/** x IN (SELECT y …) as x = y, read inside the sub-query. */
function comparisons(inner: PlanScope, link: SubLink): Condition[] {
  if (link.left === undefined) return []
  const targets = link.query.targets.filter((t) => !t.junk)
  return link.left.map((l, i) => {
    const expr: Expr = {
      kind: 'func',
      func: link.funcs![i],
      operator: link.operators![i],
      args: [raise(l, 1), targets[i].expr],
      type: 16,
      typmod: -1,
    }
    return { scope: inner, expr, rels: relsOf(inner, expr), hasSublink: false, volatile: false }
  })
}
