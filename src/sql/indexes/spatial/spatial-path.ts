/** Matches spatial predicates and `ORDER BY column <-> value` to a spatial index. */
import type { Eval, Execution } from '../../execute/execution.ts'
import type { KeyScan } from '../../execute/scan/key-scan.ts'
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
import { type Condition, relsOf } from '../../plan/joins/rel.ts'
import { isRepeated, lookupCost, type Path, scanOptions, withReadsAbove } from '../../plan/paths/access-path.ts'
import { keyedRowCost } from '../../plan/paths/intersection-path.ts'
import { keysOfEach, type Operand, operandOf } from '../../plan/paths/operands.ts'
import { geometryOid, pointOid } from '../../types/oids.ts'
import { type Box, Kind, requireSameSrid } from '../../types/spatial/geometry.ts'
import { kindOfTypmod, sridOfTypmod } from '../../types/spatial/geometry-type.ts'
import { distanceOperand } from '../distance-path.ts'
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

/**
 * Returns a function that computes the operand's bounds: null for NULL. A search that finds no row would hide mixed SRIDs,
 * so it checks the column's.
 */
function compileBounds(
  { info }: IndexAccess,
  read: Eval,
  needsSrid: boolean,
): (x: Execution) => Box | undefined | null {
  const [column] = info.columns
  const space = spaceOf(column)!
  const srid = column.type === geometryOid ? sridOfTypmod(column.typmod) : 0
  return (x) => {
    const value = read(x)
    if (value === null) return null
    if (srid !== 0 && (needsSrid || value.srid !== 0)) requireSameSrid(srid, value.srid)
    return space.boundsOf(value)
  }
}

interface Match {
  readonly operand: Operand
  /** The estimated rows in the window. */
  readonly count: number
  windowOf(read: Eval): SearchWindow
}

function matchOf(index: IndexAccess, { rel, total }: IndexRequest, condition: Condition): Match | undefined {
  const { expr, scope } = condition
  const operand = operandOf(rel, condition, index.info.columns[0], (func) => [
    spatialPredicateOf(func),
    spatialPredicateOf(func),
  ])
  const others = expr.kind === 'func' ? expr.args.slice(2) : []
  if (operand === undefined || others.some((arg) => relsOf(scope, arg).has(rel))) return undefined
  const windowOf = (read: Eval): SearchWindow => {
    const bounds = compileBounds(index, read, operand.rule !== 'box')
    const radius = operand.rule === 'radius' ? compile(scope, others[0]).eval : () => 0
    const vicinity = (x: Execution): Vicinity | null => {
      const box = bounds(x)
      const distance = radius(x)
      return box && distance !== null ? { box, radius: checkedRadius(distance) } : null
    }
    return { vicinity, text: exprText(scope, expr) }
  }
  return { operand, count: Math.max(1, total * selectivity(condition)), windowOf }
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
  const { operand, count } = match
  const keys = (): KeyScan =>
    keysOfEach(operand, (read) => new WindowScan(index, cellIndexOf(index), match.windowOf(read)))
  return {
    rows: Math.min(rows, count),
    ...costOf(request, count, keyedRowCost),
    ordered: false,
    keys: { served: [operand.condition], count, build: keys },
    build: () => withReadsAbove(conditions, (own) => new KeyedScan(scanOptions(rel, access, own), keys())),
  }
}

function nearestPath(index: IndexAccess, request: IndexRequest, match: Match | undefined): Path | undefined {
  const { rel, access, conditions, total, rows } = request
  const operand = distanceOperand(request, index.info.columns[0], (_, operator = 0) =>
    familiesOf(operator).some(({ purpose }) => purpose === 'o') ? [true, true] : [],
  )
  if (operand === undefined) return undefined
  const { scope, expr } = operand.condition
  const scan = (own: readonly Condition[]): NearestScan =>
    new NearestScan({
      ...scanOptions(rel, access, own),
      index,
      cells: cellIndexOf(index),
      origin: compileBounds(index, compile(scope, operand.value).eval, true),
      distance: compile(scope, expr).eval,
      text: exprText(scope, expr),
      window: match?.windowOf(compile(match.operand.condition.scope, match.operand.value).eval),
    })
  const cost = costOf(request, match?.count ?? total, nearestRowCost)
  return { rows, ...cost, ordered: true, build: () => withReadsAbove(conditions, scan) }
}

export function spatialPaths(index: IndexAccess, request: IndexRequest): Path[] {
  const matches = request.conditions.flatMap((condition) => matchOf(index, request, condition) ?? [])
  const nearest = nearestPath(
    index,
    request,
    matches.find(({ operand }) => !operand.isList),
  )
  return [...matches.map((match) => windowPath(index, request, match)), ...(nearest === undefined ? [] : [nearest])]
}
