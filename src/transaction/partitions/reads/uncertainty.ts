/**
 * Narrows a read's uncertainty interval with an observed timestamp: a reading of this node's clock after the read began.
 *
 * A transaction that committed before the read began has written or prepared here at or below the observed timestamp.
 * Its versions lie above it in two cases only:
 *
 *   - This node acquired the lease later.
 *   - Another node's clock gave a two-phase commit a timestamp above its prepare here.
 */
import { knobs, type Timestamp } from '../../../base/index.ts'

export class Uncertainty {
  /** When this node's newest lease began. It is above every write and prepare of the earlier leaseholders. */
  leaseStart: Timestamp = 0
  /** Disjoint, ascending intervals from a prepare timestamp to its commit timestamp. */
  readonly #prepared: Timestamp[] = []
  readonly #committed: Timestamp[] = []

  /** Notes a transaction that committed on another node, possibly before this node's clock reached its timestamp. */
  noteCommit(prepared: Timestamp, committed: Timestamp): void {
    if (committed <= prepared) return
    const [starts, ends] = [this.#prepared, this.#committed]
    while (ends.length > 0 && ends[ends.length - 1] >= prepared) {
      prepared = Math.min(prepared, starts.pop()!)
      committed = Math.max(committed, ends.pop()!)
    }
    starts.push(prepared)
    ends.push(committed)
    if (ends.length < knobs.uncertainIntervals) return
    // The older half becomes one interval, which can only widen a read's uncertainty.
    starts.splice(1, knobs.uncertainIntervals / 2)
    ends.splice(0, knobs.uncertainIntervals / 2)
  }

  /**
   * Returns the highest timestamp at which a version or prepare here may belong to a transaction that committed before the
   * read began. The result holds once no prepare at or below it is left on the keys.
   */
  limit(at: Timestamp, uncertainTo: Timestamp, observed: Timestamp): Timestamp {
    if (uncertainTo <= at) return at
    return Math.max(at, Math.min(uncertainTo, this.#commitOver(Math.max(observed, this.leaseStart))))
  }

  /** Returns the end of the interval that contains the timestamp, or the timestamp itself. */
  #commitOver(timestamp: Timestamp): Timestamp {
    const ends = this.#committed
    let low = 0
    let high = ends.length
    if (high === 0 || ends[high - 1] <= timestamp) return timestamp
    while (low < high) {
      const middle = (low + high) >>> 1
      if (ends[middle] <= timestamp) low = middle + 1
      else high = middle
    }
    return this.#prepared[low] <= timestamp ? ends[low] : timestamp
  }
}
