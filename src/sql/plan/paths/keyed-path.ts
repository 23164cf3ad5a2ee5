/** A path that finds row keys in an index, fetches the rows, and tests all conditions on them. */
import type { IndexColumn } from '../../catalog/descriptors.ts'
import type { KeyScan } from '../../execute/scan/key-scan.ts'
import { KeyedScan } from '../../execute/scan/keyed-scan.ts'
import { remoteCost } from '../cluster-planning.ts'
import { combinedSelectivity } from '../cost/multicolumn-estimate.ts'
import type { IndexRequest } from '../index-planner.ts'
import type { Condition } from '../joins/rel.ts'
import { isRepeated, lookupCost, type Path, scanOptions, withReadsAbove } from './access-path.ts'
import { keyedRowCost } from './intersection-path.ts'

/**
 * @param served the conditions that narrow the keys
 * @param seeks one after the other
 */
export function keyedPath(
  { rel, access, conditions, total, rows }: IndexRequest,
  served: readonly Condition[],
  seeks: number,
  keys: () => KeyScan,
  count = Math.max(1, total * combinedSelectivity(served)),
): Path {
  const { builder } = rel.scope
  const reads = { rounds: 1 + seeks, spans: seeks, rows: count, keys: count }
  const startup = builder.penalty('indexscan')
  return {
    rows: Math.min(rows, count),
    startup,
    cost:
      startup +
      seeks * lookupCost +
      count * keyedRowCost +
      remoteCost(builder, reads, isRepeated(rel, conditions) && seeks === 1),
    ordered: false,
    keys: { served, count, build: keys },
    build: () => withReadsAbove(conditions, (own) => new KeyedScan(scanOptions(rel, access, own), keys())),
  }
}

/** Estimates the distinct combinations of index columns. Without statistics, every row is taken to have its own. */
export function distinctKeys({ rel, access, total }: IndexRequest, columns: readonly IndexColumn[]): number {
  const statistics = rel.scope.builder.context.names.catalog.statistics(access.descriptor.oid)
  const counts = columns.map(({ column }) => statistics?.columns[column]?.distinct || -1)
  return Math.min(
    total,
    counts.reduce((product, count) => product * Math.max(1, count > 0 ? count : -count * total), 1),
  )
}
