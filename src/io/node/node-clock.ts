/**
 * The machine's clocks. `Date.now` has milliseconds only, so the microseconds inside one come from the monotonic
 * clock since the millisecond was first seen. Within that millisecond it is not asked again, which is the dearer call:
 * steps of the wall clock (NTP, an operator) show after a millisecond at the latest.
 *
 * Not here: hybrid timestamps (base/timestamp.ts).
 */
import type { Clock } from '../ports.ts'
import { monotonicMs, wallMs } from './real-timers.ts'

/** The last millisecond seen. A thread's clocks share it, so that two embedded databases agree on which write was later. */
const tick = { millis: 0, since: Number.NEGATIVE_INFINITY }

export class NodeClock implements Clock {
  wallMicros(): number {
    const now = monotonicMs()
    let within = now - tick.since
    if (within >= 1) {
      const millis = wallMs()
      if (millis !== tick.millis) {
        tick.millis = millis
        tick.since = now
        within = 0
      }
    }
    return tick.millis * 1000 + (within >= 1 ? 999 : Math.floor(within * 1000))
  }

  monotonicMicros(): number {
    return Math.floor(monotonicMs() * 1000)
  }
}
