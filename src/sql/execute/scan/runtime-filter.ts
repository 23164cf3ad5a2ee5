/** Runtime filters: a hash join or a top-N sort tells the scan below it which values it can still use. The scan drops the other rows. */
import { knobs, probe } from '../../../base/index.ts'
import type { Operator } from '../execution.ts'
import { HashJoin } from '../join/hash-join.ts'
import { EmptyCheck } from '../operators/empty-check.ts'
import type { Sort } from '../operators/sort.ts'
import { Append } from './append.ts'
import type { RuntimeFilter } from './scan-filter.ts'
import { SeqScan } from './seq-scan.ts'

/** Returns false unless the register is a column of a sequential scan in batches, or of some table partitions' scans. */
function addFilter(scan: Operator, register: number | undefined, filter: RuntimeFilter): boolean {
  if (scan instanceof Append)
    return scan
      .inputs()
      .map((part) => addFilter(part, register, filter))
      .includes(true)
  if (!knobs.runtimeFilters || !(scan instanceof SeqScan)) return false
  const { batch, registers } = scan.options
  if (batch === undefined || ![...registers].some(([column, own]) => column > 0 && own === register)) return false
  batch.runtimeFilters.push(filter)
  probe('runtimeFilters')
  return true
}

/** Returns the hash joins from `top` down their left sides that keep no unmatched right rows, and the input below them. */
function probeChain(top: Operator): { joins: HashJoin[]; scan: Operator } {
  const joins: HashJoin[] = []
  let scan = top instanceof EmptyCheck ? top.input : top
  for (; scan instanceof HashJoin && scan.type !== 'right' && scan.type !== 'full'; scan = scan.left) joins.push(scan)
  return { joins, scan }
}

/** The left inputs of these joins no longer return the rows that were estimated. */
function stopObserving(joins: readonly HashJoin[]): void {
  for (const join of joins) {
    join.observeLeft = undefined
    join.leftFilter ??= 'other'
  }
}

/**
 * Applies to a join with one key. Only other hash joins may lie between it and the scan.
 * @param pays gets the scan
 */
export function addJoinFilter(join: HashJoin, pays: (scan: Operator) => boolean): void {
  if (join.keys.length !== 1 || (join.type !== 'inner' && join.type !== 'semi' && join.type !== 'right')) return
  const { joins, scan } = probeChain(join.left)
  // A join that probes the scan's own batches drops rows as early as a filter would.
  if ((joins.length === 0 && scan.hasBatches) || !pays(scan)) return
  if (!addFilter(scan, join.keys[0].left.register, { text: join.keyText, keep: (batch) => join.keepMatching(batch) }))
    return
  join.leftFilter = 'own'
  stopObserving([join, ...joins])
}

export function addTopFilter(sort: Sort): void {
  const { input, keys, limit } = sort
  const { joins, scan } = probeChain(input)
  if (limit === undefined || keys.length === 0 || !scan.hasBatches) return
  // The conditions below the sort must be free of side effects.
  if (joins.some(({ condition }) => condition !== undefined && condition.tests === undefined)) return
  const [{ register, text }] = keys
  if (addFilter(scan, register, { text: `top-N by ${text}`, keep: (batch) => sort.keepCandidates(batch) }))
    stopObserving(joins)
}
