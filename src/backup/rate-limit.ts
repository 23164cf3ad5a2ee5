/** Keeps a backup to the rate that its user asked for. */
import type { Clock } from '../io/index.ts'

/** Deadline: a cancellation is noticed between two pauses. */
const maxPauseMs = 100

/** Returns a function that waits until the rate allows for so many more bytes. */
export function rateLimit(
  clock: Clock,
  pause: (ms: number) => Promise<void>,
  bytesPerSecond = Number.POSITIVE_INFINITY,
): (bytes: number) => Promise<void> {
  let paidUntil = clock.monotonicMicros()
  return async (bytes) => {
    paidUntil += (bytes * 1e6) / bytesPerSecond
    for (let now = clock.monotonicMicros(); now < paidUntil; now = clock.monotonicMicros())
      await pause(Math.min(maxPauseMs, (paidUntil - now) / 1000))
  }
}
