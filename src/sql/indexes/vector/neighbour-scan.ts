/**
 * Approximate nearest-neighbour search: takes the nearest entries from the cells (cell-search.ts), in rounds that grow while rows
 * are rejected or more are wanted. An entry that turns up after a farther row has been returned is lost.
 *
 * A stale entry, whose row is gone or has another vector, is at another distance than its row. Maintenance removes it.
 */
import { knobs, probe, requireOrderingThread } from '../../../base/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { DistanceScan, type DistanceScanOptions, type Steps } from '../distance-scan.ts'
import { CellSearch } from './cell-search.ts'
import { metricOf, scaleOf, type Vector } from './cells.ts'

/** Reading this many entries costs about as much as fetching a row. */
const entriesPerFetch = 8
/** Rejected rows between two comparisons with the exact plan. */
const rejectionsPerCheck = 64

/** Estimate: the relative error of an entry's distance. */
const tolerance = 1e-9

export class NeighbourScan extends DistanceScan {
  constructor(options: DistanceScanOptions) {
    super(options)
    requireOrderingThread()
  }

  protected *search(x: Execution, query: Vector): Steps<boolean> {
    const { index, access } = this.options
    const isPlaced = Number.isFinite(scaleOf(metricOf(index.info), query))
    // Maintenance would change the entries that a SERIALIZABLE transaction relies on.
    if (!isPlaced || x.tx.isolation === 'serializable') return true
    const cells = new CellSearch(x, index, query)
    try {
      if (yield* this.#testEntries(x, cells, access.descriptor.storage)) return true
      yield* this.returnUpTo(x, Number.POSITIVE_INFINITY)
      return false
    } finally {
      cells.close()
    }
  }

  /** Returns true if the exact plan should take over. */
  *#testEntries(x: Execution, cells: CellSearch, storage: number): Steps<boolean> {
    for (let taken = 0, rejected = 0; cells.count <= knobs.maxNeighbourEntries;) {
      const entries = yield* cells.takeNearest(Math.max(this.rowGoal, taken))
      if (entries.length === 0) return false
      taken += entries.length
      const keys = entries.map((entry) => cells.rowKey(storage, entry))
      for (let i = 0; i < entries.length; i++) {
        const distance = yield* this.measure(x, keys, i)
        const isIndexed = typeof distance === 'number' && !Number.isNaN(distance)
        const isCurrent =
          isIndexed && Math.abs(distance - cells.distances[entries[i]]) <= tolerance * (0.1 + Math.abs(distance))
        if (!isCurrent) cells.noteStale(entries[i])
        if (!isIndexed || distance < this.reached) continue
        if (isCurrent && (yield* this.isBeyondBounds(x))) return false
        if (!(yield* this.offer(x, distance)) && ++rejected % rejectionsPerCheck === 0) {
          if (!(yield* this.prefersExact(x, rejected + cells.count / entriesPerFetch))) continue
          probe('neighbourSearchAbandoned')
          return true
        }
        // Until then, a later round may still add nearer rows.
        if (isCurrent && this.hasEnough) yield* this.returnUpTo(x, distance)
      }
    }
    return true
  }
}
