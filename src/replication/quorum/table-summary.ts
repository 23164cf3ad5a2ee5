/** What a replica knows about one table's rows, so that repair and purging skip the ranges without work. It is not stored. */

import { rangeCount, rowSpace, tableSpan } from './keys.ts'
import type { RangeStates } from './range-states.ts'
import { newestOf, type RowRecord } from './record.ts'
import { isSeed } from './replay.ts'
import { type RangeSet, selectRanges } from './ring.ts'
import { purgeableAt, tombstonesIn } from './tombstones.ts'

export class TableSummary {
  readonly replicas: number
  readonly id: number
  readonly span: { readonly start: Uint8Array; readonly end: Uint8Array }
  /** By range: at least the newest write. */
  readonly newest = new Float64Array(rangeCount)
  /** By range: at most the lowest floor at which something can be purged. */
  readonly purgeable = new Float64Array(rangeCount).fill(Number.POSITIVE_INFINITY)
  /** False from a restart until the table has been scanned. Until then every range counts as unrepaired. */
  surveyed: boolean
  rows = 0
  tombstones = 0

  constructor(replicas: number, id: number, surveyed: boolean) {
    this.replicas = replicas
    this.id = id
    this.span = tableSpan(rowSpace, replicas, id)
    this.surveyed = surveyed
  }

  add(range: number, record: RowRecord): void {
    this.newest[range] = Math.max(this.newest[range], newestOf(record))
    this.purgeable[range] = Math.min(this.purgeable[range], purgeableAt(record))
    this.#count(record, 1)
  }

  remove(record: RowRecord): void {
    this.#count(record, -1)
  }

  #count(record: RowRecord, sign: number): void {
    if (record.cells !== undefined || record.parts.some(isSeed)) this.rows += sign
    this.tombstones += sign * tombstonesIn(record)
  }

  /** Returns those of the ranges that may have writes above their floor. */
  unrepaired(ranges: RangeSet, { floor }: RangeStates): RangeSet {
    return selectRanges((range) => ranges[range] === 1 && (!this.surveyed || this.newest[range] > floor[range]))
  }
}
