/**
 * The hybrid logical clock of quorum writes. It is separate from the transactions' clock, because a node that is cut off
 * must keep writing with a wall clock that it cannot verify.
 */
import { HybridClock, maxSkewMicros, type Timestamp } from '../../base/index.ts'
import type { Clock } from '../../io/index.ts'

export class CellClock extends HybridClock {
  readonly #clock: Clock

  constructor(clock: Clock) {
    super(() => clock.wallMicros())
    this.#clock = clock
  }

  /** A peer with a wrong clock moves this one ahead by at most the allowed skew. */
  override observe(timestamp: Timestamp): void {
    if (timestamp > this.last) super.observe(Math.min(timestamp, this.#clock.wallMicros() + maxSkewMicros))
  }
}
