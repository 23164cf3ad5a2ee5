/** A token bucket over time: it keeps repeated work within a share of the node's time, after an initial burst. */
import type { Clock } from '../../io/index.ts'

const burstMicros = 20_000
/** Few long pauses batch more changes than many short ones. */
const minPauseMs = 5

export class Pacer {
  readonly #clock: Clock
  readonly #share: number
  readonly #maxPauseMicros: number
  /** The monotonic time at which all work so far is paid for. */
  #paidMicros = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, share: number, maxPauseMs: number) {
    this.#clock = clock
    this.#share = share
    this.#maxPauseMicros = maxPauseMs * 1000
  }

  /** Records work that has just ended. */
  charge(micros: number): void {
    const now = this.#clock.monotonicMicros()
    const paid = Math.max(this.#paidMicros, now - micros - burstMicros) + micros / this.#share
    this.#paidMicros = Math.min(paid, now + this.#maxPauseMicros)
  }

  /** Forgives any pause beyond this one. */
  limitPause(ms: number): void {
    this.#paidMicros = Math.min(this.#paidMicros, this.#clock.monotonicMicros() + ms * 1000)
  }

  /** How long to wait before more work. */
  get pauseMs(): number {
    const ms = (this.#paidMicros - this.#clock.monotonicMicros()) / 1000
    return ms <= 0 ? 0 : Math.max(ms, minPauseMs)
  }
}
