/**
 * The hybrid logical clock of quorum writes. It is separate from the transactions' clock, because a node that is cut off
 * must keep writing with a wall clock that it cannot verify.
 */
import { maxSkewMicros, type Timestamp } from '../../base/index.ts'
import type { Clock } from '../../io/index.ts'

export class CellClock {
  readonly #clock: Clock
  readonly #isVerified: () => boolean
  #last: Timestamp = 0

  /** @param isVerified returns whether the wall clock agrees with those of the other nodes */
  constructor(clock: Clock, isVerified: () => boolean) {
    this.#clock = clock
    this.#isVerified = isVerified
  }

  /** The newest timestamp issued or observed. */
  get last(): Timestamp {
    return this.#last
  }

  /**
   * Timestamps ascend, except that they follow a wall clock that was far ahead and has been corrected. Otherwise this
   * node's writes would override later ones from other nodes until real time caught up.
   */
  next(): Timestamp {
    const wall = this.#clock.wallMicros()
    const wasCorrected = this.#last > wall + 2 * maxSkewMicros && this.#isVerified()
    this.#last = wall > this.#last || wasCorrected ? wall : this.#last + 1
    return this.#last
  }

  /** A peer with a wrong clock moves this one ahead by at most the allowed skew. */
  observe(timestamp: Timestamp): void {
    if (timestamp > this.#last)
      this.#last = Math.max(this.#last, Math.min(timestamp, this.#clock.wallMicros() + maxSkewMicros))
  }
}
