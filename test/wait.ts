/** Waits for a condition by polling, in real or simulated time. */
import { setTimeout } from 'node:timers/promises'

export interface PollClock {
  nowMs(): number
  /** Waits between two polls. */
  pause(waitedMs: number): Promise<unknown>
}

const realTime: PollClock = {
  nowMs: () => performance.now(),
  // A long wait polls less often, which leaves the cores to the nodes.
  pause: (waitedMs) => setTimeout(Math.min(250, 5 + waitedMs / 5)),
}

/** A clock that advances only by `advance`, in steps of `stepMs`. */
export function steps(stepMs: number, advance: (ms: number) => Promise<unknown>): PollClock {
  let nowMs = 0
  return { nowMs: () => nowMs, pause: () => advance(stepMs).then(() => (nowMs += stepMs)) }
}

/** Returns whether the condition became true within `limitMs`. */
export async function holdsWithin(limitMs: number, holds: () => unknown, clock = realTime): Promise<boolean> {
  const start = clock.nowMs()
  while (!(await holds())) {
    const waitedMs = clock.nowMs() - start
    if (waitedMs >= limitMs) return false
    await clock.pause(waitedMs)
  }
  return true
}

/** Throws unless the condition becomes true within `limitMs`. An error counts as false, and the last is the cause. */
export async function until(what: string, limitMs: number, holds: () => unknown, clock = realTime): Promise<void> {
  let cause: unknown
  const attempt = async (): Promise<unknown> => {
    cause = undefined
    try {
      return await holds()
    } catch (error) {
      cause = error
      return false
    }
  }
  if (!(await holdsWithin(limitMs, attempt, clock))) throw new Error(`waited ${limitMs} ms for ${what}`, { cause })
}
