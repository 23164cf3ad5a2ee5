/**
 * Decides whether a small read runs on the event loop. One that the page cache serves takes microseconds, far less than
 * the trip through the thread pool. Node cannot ask whether a read would block, so slow reads are detected afterwards.
 *
 * Slow reads may take a fixed share of the time. Once they have used it up, reads go to the thread pool until it has
 * built up again.
 */

export const maxInlineBytes = 64 * 1024
/** A read that takes longer has probably waited for the device. */
const slowMs = 0.08
const slowShare = 0.02
const maxCreditMs = 2

export class InlineReads {
  readonly #nowMs: () => number
  /** The time from which slow reads have earned credit. It is in the future while they are in debt. */
  #creditSince = Number.NEGATIVE_INFINITY

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Returns the result of `read`, or undefined without calling it. */
  run(read: () => number): number | undefined {
    const began = this.#nowMs()
    if (began < this.#creditSince) return undefined
    const count = read()
    const ms = this.#nowMs() - began
    if (ms > slowMs) this.#creditSince = Math.max(this.#creditSince, began - maxCreditMs / slowShare) + ms / slowShare
    return count
  }
}
