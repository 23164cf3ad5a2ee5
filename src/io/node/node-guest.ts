/** Process liveness and failure reporting for a database inside an application. */
import { DbError } from '../../base/index.ts'
import type { Guest } from '../ports.ts'
import { waitAtMost } from '../timers.ts'
import { maxDelayMs, type RealTimer, realTimeout, realTimers } from './real-timers.ts'

/** How long the listeners of a failure may take. They run on a frozen disk, so some never end. */
const cleanupMs = 500

/** Keeps the process running while `holders` is positive. All databases share it. */
let anchor: RealTimer | undefined
let holders = 0

function renewAnchor(): RealTimer {
  anchor = realTimeout(renewAnchor, maxDelayMs)
  return holders > 0 ? anchor : anchor.unref()
}

export class NodeGuest implements Guest {
  failure: DbError | undefined
  /** Set with `failure`. Resolves when the directory can be opened again. */
  released: Promise<void> | undefined
  readonly #listeners = new Set<(failure: DbError) => unknown>()

  hold(onFailure?: (failure: DbError) => void): () => void {
    if (this.failure !== undefined) {
      onFailure?.(this.failure)
      return () => {}
    }
    const release = (): void => {
      if (!this.#listeners.delete(release)) return
      if (--holders === 0) anchor!.unref()
      if (this.failure !== undefined) onFailure?.(this.failure)
    }
    this.#listeners.add(release)
    if (holders++ === 0) (anchor ?? renewAnchor()).ref()
    return release
  }

  during<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => void work.then(resolve, reject).then(this.hold(reject)))
  }

  onFailure(listener: (failure: DbError) => unknown): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** @param release frees the files and the lock, after the listeners */
  fail(reason: string, cause: unknown, release: () => Promise<void>): void {
    const message = `the database has closed because ${reason}${cause instanceof Error ? `: ${cause.message}` : ''}`
    const failure = (this.failure = new DbError('io_error', message, {
      detail: 'A commit that was in flight may or may not have taken effect.',
      hint: 'Remove the cause, and open the database again.',
      cause,
    }))
    // The listeners must not run inside the code that failed.
    const told = [...this.#listeners].map((listener) => Promise.resolve(failure).then(listener))
    this.released = waitAtMost(realTimers, cleanupMs, Promise.allSettled(told)).then(release)
  }
}
