/** AND over several indexes, of any methods: their row keys are intersected before any row is fetched. */
import { knobs, probe } from '../../../base/index.ts'
import { type IndexRange, IndexScan } from '../../execute/scan/index-scan.ts'
import { KeyIntersection, keysPerFetch } from '../../execute/scan/key-intersection.ts'
import { type KeyScan, RangeKeyScan } from '../../execute/scan/key-scan.ts'
import { KeyedScan } from '../../execute/scan/keyed-scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import { remoteCost } from '../cluster-planning.ts'
import { combinedSelectivity } from '../cost/multicolumn-estimate.ts'
import type { IndexRequest } from '../index-planner.ts'
import type { Condition } from '../joins/rel.ts'
import { isRepeated, lookupCost, type Path, scanOptions, withReadsAbove } from './access-path.ts'

/** The part of an index path that finds row keys. */
export interface KeyPath {
  /** The conditions that narrow the keys. */
  readonly served: readonly Condition[]
  /** The estimated number of keys. */
  readonly count: number
  build(): KeyScan
}

/** Fetching and decoding one row by its key. */
export const keyedRowCost = 0.04
const keyCost = keyedRowCost / keysPerFetch
/** The buffers and hash sets of one execution. */
const setupCost = 0.5

export function rangeKeyScan(
  { rel, access }: Pick<IndexRequest, 'rel' | 'access'>,
  index: IndexAccess,
  ranges: readonly IndexRange[],
): KeyScan {
  const options = { ...scanOptions(rel, access, []), registers: new Map(), index, unique: false, reverse: false }
  const scans = ranges.map((range) => new IndexScan({ ...options, range }))
  return new RangeKeyScan(scans)
}

function costOf({ rel, conditions, total }: IndexRequest, parts: readonly KeyPath[]): Pick<Path, 'cost' | 'startup'> {
  const { builder } = rel.scope
  const keys = parts.reduce((sum, part) => sum + part.count, 0)
  const fetched = Math.max(1, total * combinedSelectivity(parts.flatMap((part) => part.served)))
  const reads = { rounds: parts.length + 1, spans: parts.length, rows: keys, keys: fetched }
  const startup = builder.penalty('indexscan') + setupCost + parts.length * lookupCost + keys * keyCost
  return { startup, cost: startup + fetched * keyedRowCost + remoteCost(builder, reads, isRepeated(rel, conditions)) }
}

/** Starts with the most selective index, and adds each further one that lowers the cost. */
export function intersectionPath(request: IndexRequest, paths: readonly Path[]): Path | undefined {
  if (!knobs.indexIntersection) return undefined
  const { rel, access, conditions, rows } = request
  const { limit, orderBy, hasAggregates } = rel.scope.query
  // A plain LIMIT stops one index scan early, while an intersection reads its inputs first.
  if (paths.length < 2 || (limit !== undefined && orderBy.length === 0 && !hasAggregates)) return undefined
  const candidates = paths.flatMap((path) => path.keys ?? []).sort((a, b) => a.count - b.count)
  let parts = candidates.slice(0, 1)
  for (const next of candidates.slice(1)) {
    if (parts.some(({ served }) => served.some((c) => next.served.includes(c)))) continue
    if (costOf(request, [...parts, next]).cost < costOf(request, parts).cost) parts = [...parts, next]
  }
  if (parts.length < 2) return undefined
  const input = ({ build, count }: KeyPath): KeyScan =>
    Object.assign(build(), { estimate: { rows: count, startup: 0, cost: lookupCost + count * keyCost } })
  probe('indexIntersection')
  return {
    rows,
    ...costOf(request, parts),
    ordered: false,
    build: () =>
      withReadsAbove(
        conditions,
        (own) => new KeyedScan(scanOptions(rel, access, own), new KeyIntersection(parts.map(input))),
      ),
  }
}
