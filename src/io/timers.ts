/** Sleeping, timeouts and exponential backoff, on injected timers and randomness. Browsers load this module too. */
import type { Random, Tasks, Timer } from './ports.ts'

type Timers = Pick<Tasks, 'after'>

/** @param options with `unref`, the process may exit during the sleep */
export function sleep(timers: Timers, ms: number, options?: { readonly unref: boolean }): Promise<void> {
  return new Promise((resolve) => {
    const timer = timers.after(ms, resolve)
    if (options?.unref) timer.unref?.()
  })
}

/** Returns the outcome of `work`, or undefined after `ms`. The work is not cancelled. */
export function waitAtMost<T>(timers: Timers, ms: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(ms, () => resolve(undefined))
    work.then(resolve, reject).finally(() => timer.cancel())
  })
}

/** Calls back every `ms` until cancelled. It serves one request; a node's background work is a `PeriodicTask`. */
export function repeat(timers: Timers, ms: number, callback: () => void): Timer {
  const tick = (): void => {
    timer = timers.after(ms, tick)
    callback()
  }
  let timer = timers.after(ms, tick)
  return { cancel: () => timer.cancel() }
}

/** Returns the outcome of `work`, or undefined once `isWanted`, polled every `ms`, is false. The work is not cancelled. */
export function waitWhile<T>(
  timers: Timers,
  ms: number,
  isWanted: () => boolean,
  work: Promise<T>,
): Promise<T | undefined> {
  const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
  const timer = repeat(timers, ms, () => isWanted() || resolve(undefined))
  work.then(resolve, reject)
  return promise.finally(() => timer.cancel())
}

/** Randomizes a delay, so that competing retries spread out. */
export type Jitter = (ms: number) => number

/** Draws from 1 ms to the whole delay. */
export function fullJitter(random: Random): Jitter {
  return (ms) => 1 + random.below(ms)
}

/** Draws from the upper half of the delay. */
export function equalJitter(random: Random): Jitter {
  return (ms) => ms / 2 + random.below(Math.ceil(ms / 2))
}

/** Truncated binary exponential backoff: the delay doubles from `firstMs` to `maxMs`. */
export class Backoff {
  /** Delays returned since the last reset. */
  attempts = 0
  readonly #firstMs: number
  readonly #maxMs: number
  readonly #jitter: Jitter

  constructor(firstMs: number, maxMs: number, jitter: Jitter = (ms) => ms) {
    this.#firstMs = firstMs
    this.#maxMs = maxMs
    this.#jitter = jitter
  }

  /** Returns the delay before the next attempt, in milliseconds. */
  next(): number {
    return this.#jitter(Math.min(this.#maxMs, this.#firstMs * 2 ** this.attempts++))
  }

  /** Call it after a success. */
  reset(): void {
    this.attempts = 0
  }
}
