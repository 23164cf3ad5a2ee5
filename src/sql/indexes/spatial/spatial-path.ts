/** Matches spatial predicates and `ORDER BY column <-> value` to a spatial index. */
import type { Execution } from '../../execute/execution.ts'
import { KeyedScan } from '../../execute/scan/keyed-scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import { familiesOf } from '../../functions/registry.ts'
import { checkedRadius } from '../../functions/spatial/planar.ts'
import { spatialPredicateOf } from '../../functions/spatial/predicates.ts'
import { remoteCost } from '../../plan/cluster-planning.ts'
import { selectivity } from '../../plan/cost/estimate.ts'
import { compile } from '../../plan/expressions/compile.ts'
import { exprText } from '../../plan/expressions/expr-text.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import { type Condition, type Rel, relsOf } from '../../plan/joins/rel.ts'
import { isRepeated, lookupCost, type Path, scanOptions, withReadsAbove } from '../../plan/paths/access-path.ts'
import { keyedRowCost } from '../../plan/paths/intersection-path.ts'
import { matchesKey } from '../../plan/paths/key-bounds.ts'
import type { PlanScope } from '../../plan/scope.ts'
import type { Expr, Func } from '../../query.ts'
import { geometryOid, pointOid } from '../../types/oids.ts'
import { type Box, Kind, requireSameSrid } from '../../types/spatial/geometry.ts'
import { kindOfTypmod, sridOfTypmod } from '../../types/spatial/geometry-type.ts'
import type { CellIndex } from './cell-reader.ts'
import { NearestScan } from './nearest-scan.ts'
import { spaceOf } from './spaces.ts'
import { type SearchWindow, type Vicinity, WindowScan } from './window-scan.ts'

/** The key spans of a typical window. */
const spans = 5
/** A row from the priority queue costs more than sorting it, so the search pays only under a LIMIT. */
const nearestRowCost = 0.15

function cellIndexOf({ info: { columns }, codec }: IndexAccess): CellIndex {
  const [column] = columns
  const pointsOnly = column.type === pointOid || kindOfTypmod(column.typmod) === Kind.point
  return { storage: codec.storage, space: spaceOf(column)!, pointsOnly }
}

/** Returns the operand that the indexed column is compared with, if the call's other arguments are fixed for the scan. */
function otherOperand(rel: Rel, scope: PlanScope, { info }: IndexAccess, { args }: Func): Expr | undefined {
  const side = [0, 1].find((i) => matchesKey(rel, scope, args[i], info.columns[0]))
  if (side === undefined) return undefined
  const varies = (arg: Expr, i: number): boolean => i !== side && (relsOf(scope, arg).has(rel) || scope.isVolatile(arg))
  return args.some(varies) ? undefined : args[1 - side]
}

/**
 * Returns a function that computes the operand's bounds: null for NULL. A search that finds no row would hide mixed SRIDs,
 * so it checks the column's.
 */
function compileBounds(
  scope: PlanScope,
  { info }: IndexAccess,
  operand: Expr,
  needsSrid: boolean,
): (x: Execution) => Box | undefined | null {
  const [column] = info.columns
  const space = spaceOf(column)!
  const read = compile(scope, operand).eval
  const srid = column.type === geometryOid ? sridOfTypmod(column.typmod) : 0
  return (x) => {
    const value = read(x)
    if (value === null) return null
    if (srid !== 0 && (needsSrid || value.srid !== 0)) requireSameSrid(srid, value.srid)
    return space.boundsOf(value)
  }
}

interface Match {
  readonly condition: Condition
  /** The estimated rows in the window. */
  readonly count: number
  compile(): SearchWindow
}

function matchOf(index: IndexAccess, { rel, total }: IndexRequest, condition: Condition): Match | undefined {
  const { expr, scope } = condition
  if (expr.kind !== 'func') return undefined
  const predicate = spatialPredicateOf(expr.func)
  const operand = predicate && otherOperand(rel, scope, index, expr)
  if (operand === undefined) return undefined
  const compileWindow = (): SearchWindow => {
    const bounds = compileBounds(scope, index, operand, predicate !== 'box')
    const radius = predicate === 'radius' ? compile(scope, expr.args[2]).eval : () => 0
    const vicinity = (x: Execution): Vicinity | null => {
      const box = bounds(x)
      const distance = radius(x)
      return box && distance !== null ? { box, radius: checkedRadius(distance) } : null
    }
    return { vicinity, text: exprText(scope, expr) }
  }
  return { condition, count: Math.max(1, total * selectivity(condition)), compile: compileWindow }
}

/** @param count the rows that are fetched */
function costOf({ rel, conditions }: IndexRequest, count: number, perRow: number): Pick<Path, 'startup' | 'cost'> {
  const { builder } = rel.scope
  const startup = builder.penalty('indexscan') + lookupCost
  const remote = remoteCost(builder, { rounds: 2, spans, rows: count, keys: count }, isRepeated(rel, conditions))
  return { startup, cost: startup + count * perRow * (0.75 + 0.25 * conditions.length) + remote }
}

function windowPath(index: IndexAccess, request: IndexRequest, match: Match): Path {
  const { rel, access, conditions, rows } = request
  const { condition, count } = match
  const keys = (): WindowScan => new WindowScan(index, cellIndexOf(index), match.compile())
  return {
    rows: Math.min(rows, count),
    ...costOf(request, count, keyedRowCost),
    ordered: false,
    keys: { served: [condition], count, build: keys },
    build: () => withReadsAbove(conditions, (own) => new KeyedScan(scanOptions(rel, access, own), keys())),
  }
}

function nearestPath(index: IndexAccess, request: IndexRequest, match: Match | undefined): Path | undefined {
  const { rel, access, conditions, order, total, rows } = request
  if (order?.keys.length !== 1) return undefined
  const { scope } = order
  const [{ expr, descending, nullsFirst }] = order.keys
  if (descending || nullsFirst || expr.kind !== 'func') return undefined
  const isOrdering = familiesOf(expr.operator ?? 0).some(({ purpose }) => purpose === 'o')
  const operand = isOrdering ? otherOperand(rel, scope, index, expr) : undefined
  if (operand === undefined) return undefined
  const scan = (own: readonly Condition[]): NearestScan =>
    new NearestScan({
      ...scanOptions(rel, access, own),
      index,
      cells: cellIndexOf(index),
      origin: compileBounds(scope, index, operand, true),
      distance: compile(scope, expr).eval,
      text: exprText(scope, expr),
      window: match?.compile(),
    })
  const cost = costOf(request, match?.count ?? total, nearestRowCost)
  return { rows, ...cost, ordered: true, build: () => withReadsAbove(conditions, scan) }
}

export function spatialPaths(index: IndexAccess, request: IndexRequest): Path[] {
  const matches = request.conditions.flatMap((condition) => matchOf(index, request, condition) ?? [])
  const nearest = nearestPath(index, request, matches[0])
  return [...matches.map((match) => windowPath(index, request, match)), ...(nearest === undefined ? [] : [nearest])]
}
