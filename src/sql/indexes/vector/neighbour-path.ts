/**
 * ORDER BY a distance LIMIT k by a neighbour index. It may miss some of the nearest rows where it does not see all entries: then
 * few rows are worth more than the exact scan.
 */

import type { Operator } from '../../execute/execution.ts'
import { Project } from '../../execute/operators/basic.ts'
import { Sort } from '../../execute/operators/sort.ts'
import { SeqScan } from '../../execute/scan/seq-scan.ts'
import type { IndexAccess, TableAccess } from '../../execute/tables.ts'
import { operatorClasses } from '../../functions/catalog-rows.ts'
import { familiesOf } from '../../functions/registry.ts'
import { compile, typeOf } from '../../plan/expressions/compile.ts'
import { exprText } from '../../plan/expressions/expr-text.ts'
import type { IndexRequest, NearestFirst } from '../../plan/index-planner.ts'
import { type Condition, type Rel, relsOf } from '../../plan/joins/rel.ts'
import { type Path, rowCost, scanOptions } from '../../plan/paths/access-path.ts'
import { matchesKey } from '../../plan/paths/key-bounds.ts'
import type { Expr } from '../../query.ts'
import { metricOf } from './cells.ts'
import { NeighbourScan } from './neighbour-scan.ts'

/** Entries that a search sees with the usual settings, and what the cells cost that they are in. */
const seen = 2560
const cellsCost = 15

export function neighbourPaths(
  index: IndexAccess,
  { rel, access, conditions, total, rows, nearest: wanted }: IndexRequest,
): Path[] {
  const query = wanted && queryOf(rel, index, wanted)
  if (wanted === undefined || query === undefined) return []
  // So many rows have to be tested until enough have passed.
  const tested = Math.min(total, (wanted.expected * total) / rows)
  const cost =
    rel.scope.builder.penalty('indexscan') +
    cellsCost +
    Math.min(total, Math.max(seen, tested)) * rowCost * 1.5 +
    tested * rowCost * 4
  const build = () => makeScan(rel, access, index, conditions, wanted, query)
  return [{ rows, cost, startup: cost, ordered: true, build }]
}

/** What the indexed column is compared with. */
function queryOf(rel: Rel, { info }: IndexAccess, { scope, distance }: NearestFirst): Expr | undefined {
  const [key] = info.columns
  const family = operatorClasses.find((row) => row.oid === key.opclass)?.family
  if (!familiesOf(distance.operator!).some((f) => f.family === family)) return undefined
  const column = distance.args.findIndex((arg) => matchesKey(rel, scope, arg, key))
  const query = distance.args[1 - column]
  return column < 0 || relsOf(scope, query).has(rel) ? undefined : query
}

function makeScan(
  rel: Rel,
  access: TableAccess,
  index: IndexAccess,
  conditions: readonly Condition[],
  { scope, ...wanted }: NearestFirst,
  query: Expr,
): Operator {
  const { builder } = scope
  const options = scanOptions(rel, access, conditions)
  const distance = compile(scope, wanted.distance)
  const text = exprText(scope, wanted.distance)
  const count = compile(scope, wanted.count).eval
  const offset = wanted.offset && compile(scope, wanted.offset).eval
  const type = typeOf(scope, wanted.distance.type)
  const register = builder.allocate(type)
  const exact = new Sort(
    new Project(new SeqScan(options), [{ ...distance, register }]),
    [{ register, type, descending: false, nullsFirst: false, text }],
    (r) => builder.typeOfRegister(r),
    count,
    offset,
  )
  const metric = metricOf(index.info)
  const searched = { query: compile(scope, query).eval, distance: distance.eval, text, count, offset }
  return new NeighbourScan({ ...options, index, metric, ...searched, exact })
}
