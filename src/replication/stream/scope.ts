/** Structured concurrency for background loops: they wait on one condition variable, and the first failure ends them all. */
import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'

export class Scope {
  readonly io: Io
  /** Resolves with the error that ended the scope. */
  readonly ended: Promise<unknown>
  readonly #waiters = new Set<() => void>()
  readonly #cleanups = new Set<() => void>()
  readonly #running = new Set<Promise<void>>()
  readonly #resolve: (reason: unknown) => void
  #reason: unknown

  /** A child scope ends with its parent, and shares its notifications. */
  constructor(io: Io, parent?: Scope) {
    this.io = io
    const { promise, resolve } = Promise.withResolvers<unknown>()
    this.ended = promise
    this.#resolve = resolve
    if (parent === undefined) return
    this.#waiters = parent.#waiters
    this.onEnd(parent.onEnd(() => this.end(parent.#reason)))
  }

  get active(): boolean {
    return this.#reason === undefined && !this.io.dead
  }

  /** Throws if the scope has ended. */
  check(): void {
    if (!this.active) throw this.#reason ?? stopped()
  }

  spawn(work: () => Promise<void>): void {
    const running: Promise<void> = work()
      .catch((error: unknown) => {
        if (error instanceof DbError) this.end(error)
        else if (!this.io.dead) this.io.fatal('stream replication failed', error)
      })
      .finally(() => this.#running.delete(running))
    this.#running.add(running)
  }

  /** Runs `work` until the scope ends. */
  loop(work: () => Promise<unknown>): void {
    this.spawn(async () => {
      while (this.active) await work()
    })
  }

  end(reason: unknown = stopped()): void {
    if (this.#reason !== undefined) return
    this.#reason = reason
    for (const cleanup of [...this.#cleanups]) cleanup()
    this.#resolve(reason)
    this.notify()
  }

  /** Waits for all spawned work. */
  async join(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running)
  }

  /** Returns a function that removes the cleanup. */
  onEnd(cleanup: () => void): () => void {
    if (this.#reason === undefined) this.#cleanups.add(cleanup)
    else cleanup()
    return () => this.#cleanups.delete(cleanup)
  }

  /** Makes every `until` test its condition again. */
  notify(): void {
    for (const waiter of [...this.#waiters]) waiter()
  }

  /** Resolves to whether the condition held within the time. Rejects if the scope ends. */
  until(condition: () => boolean, timeoutMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const settle = (expired: boolean): void => {
        const holds = this.active && condition()
        if (this.active && !holds && !expired) return
        timer?.cancel()
        this.#waiters.delete(waiter)
        if (this.active) resolve(holds)
        else reject(this.#reason ?? stopped())
      }
      const waiter = (): void => settle(false)
      const timer = Number.isFinite(timeoutMs) ? this.io.tasks.after(timeoutMs, () => settle(true)) : undefined
      timer?.unref?.()
      this.#waiters.add(waiter)
      waiter()
    })
  }

  sleep(ms: number): Promise<unknown> {
    return this.until(() => false, ms)
  }

  /** Returns the promise's outcome, or rejects as soon as the scope ends. */
  race<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const remove = this.onEnd(() => reject(this.#reason))
      promise.then(resolve, reject).finally(remove)
    })
  }
}

function stopped(): DbError {
  return new DbError('cannot_connect_now', 'stream replication has stopped on this node', { hint: 'Retry.' })
}
