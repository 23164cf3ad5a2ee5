/** Deadlines and batch sizes for transfers over links of any speed. Browsers load this module too. */
import type { Tasks, Timer } from './ports.ts'

/** Limit: the slowest link, 64 kbit/s, over which a send succeeds whose progress cannot be observed. */
const minBytesPerMs = 8
/** Deadline: a batch should occupy its link for about this long, so that heartbeats pass between batches. */
const batchMs = 1_000
const minBatchBytes = 16 * 1024

/** Returns the time that the bytes may spend in send buffers. */
export function sendingMs(bytes: number): number {
  return bytes < minBatchBytes ? 0 : Math.ceil(bytes / minBytesPerMs)
}

/** Fires once a transfer has made no progress for a time. */
export class StallTimer {
  readonly #arm: (ms: number) => Timer
  readonly #stallMs: number
  #timer: Timer | undefined

  /** @param sentBytes precede the first progress that can be observed */
  constructor(timers: Pick<Tasks, 'after'>, stallMs: number, onStall: () => void, sentBytes = 0) {
    this.#arm = (ms) => timers.after(ms, onStall)
    this.#stallMs = stallMs
    this.#timer = this.#arm(stallMs + sendingMs(sentBytes))
  }

  readonly progress = (): void => {
    this.#timer?.cancel()
    this.#timer &&= this.#arm(this.#stallMs)
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }
}

/** The size of a transfer's next batch. It starts small, and follows the measured rate. */
export class BatchSize {
  bytes: number
  readonly #maxBytes: number

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
    this.bytes = Math.min(maxBytes, 2 * minBatchBytes)
  }

  /** Call after each batch. */
  note(bytes: number, tookMs: number): void {
    // A small, quick batch measures only the latency.
    if (2 * bytes < this.bytes && tookMs < batchMs) return
    const fitting = Math.floor((bytes * batchMs) / Math.max(1, tookMs))
    this.bytes = Math.min(this.#maxBytes, 4 * this.bytes, Math.max(minBatchBytes, fitting))
  }
}
