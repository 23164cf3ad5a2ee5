/**
 * Timers and clocks that a test runner's fake timers do not stop. They are captured when this module loads. If the fakes
 * were installed even earlier, timers are built from primitives that no runner replaces.
 */
import { access } from 'node:fs'
import { performance } from 'node:perf_hooks'
import * as timers from 'node:timers'
import type { Tasks } from '../ports.ts'

export interface RealTimer {
  ref(): RealTimer
  unref(): RealTimer
  close(): void
}

/** The longest delay that `realTimeout` takes. */
export const maxDelayMs = 0x7fffffff

/** Recognizes the fakes of Sinon, which Jest and Vitest use, and those of node:test. */
const isFake = (candidate: { readonly name: string }): boolean =>
  'clock' in candidate || candidate.name.startsWith('bound ')

class FutexTimer implements RealTimer {
  readonly #cell = new Int32Array(new SharedArrayBuffer(4))
  /** A pending `waitAsync` does not keep the process running, but a port does. */
  readonly #port = new MessageChannel().port1
  #isClosed = false

  constructor(callback: () => void, ms: number) {
    this.ref()
    void Promise.resolve(Atomics.waitAsync(this.#cell, 0, 0, Math.max(1, ms)).value).then(() => {
      if (this.#isClosed) return
      this.close()
      callback()
    })
  }

  ref(): this {
    this.#port.ref()
    return this
  }

  unref(): this {
    this.#port.unref()
    return this
  }

  close(): void {
    this.#isClosed = true
    this.#port.close()
    Atomics.notify(this.#cell, 0)
  }
}

export const realTimeout: (callback: () => void, ms: number) => RealTimer = isFake(timers.setTimeout)
  ? (callback, ms) => new FutexTimer(callback, ms)
  : timers.setTimeout

export const realImmediate: (callback: () => void) => void = isFake(timers.setImmediate)
  ? (callback) => access('.', () => callback())
  : timers.setImmediate

export const realSleep = (ms: number): Promise<void> => new Promise((resolve) => realTimeout(resolve, ms))

export const monotonicMs: () => number = performance.now.bind(performance)

export const wallMs: () => number = String(Date.now).includes('[native code]')
  ? Date.now
  : () => Math.floor(performance.timeOrigin + monotonicMs())

/** The timers of `Tasks`, for code outside a node. */
export const realTimers: Pick<Tasks, 'after'> = {
  after(delayMs, callback) {
    const timer = realTimeout(callback, delayMs)
    return { cancel: () => timer.close(), unref: () => void timer.unref() }
  },
}
