/** `ORDER BY embedding <-> value` by a vector index. It may miss some of the nearest rows, so it serves only a LIMIT. */
import type { IndexAccess } from '../../execute/tables.ts'
import { operatorClasses } from '../../functions/catalog-rows.ts'
import { familiesOf } from '../../functions/registry.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import { type Path, rowCost } from '../../plan/paths/access-path.ts'
import { distanceOperand, distancePath } from '../distance-path.ts'
import { NeighbourScan } from './neighbour-scan.ts'

/** Estimate: the entries that a typical search reads, and the cost of their cells. */
const usualEntries = 2560
const cellsCost = 15

export function neighbourPaths(index: IndexAccess, request: IndexRequest): Path[] {
  if (request.order?.goal === undefined) return []
  const [key] = index.info.columns
  const operand = distanceOperand(request, key, (_, operator) => {
    const family = operatorClasses.find((row) => row.oid === key.opclass)?.family
    return familiesOf(operator ?? 0).some((f) => f.family === family) ? [true, true] : []
  })
  const startup = cellsCost + Math.min(request.total, usualEntries) * rowCost * 1.5
  return operand ? [distancePath(index, request, operand, startup, (options) => new NeighbourScan(options))] : []
}
