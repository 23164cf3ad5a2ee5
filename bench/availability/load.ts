/** Workers that repeat a request without retries, and count its errors and its longest wait. */
import { setTimeout } from 'node:timers/promises'
import { until } from '../../test/wait.ts'

/** Returns the SQLSTATE of an error of node-postgres or the client, which Drizzle wraps. */
export function describeError(error: unknown): string {
  const { cause, code, sqlstate, message, detail } = error as Record<string, string | undefined>
  if (cause !== undefined && (sqlstate ?? code) === undefined) return describeError(cause)
  return [sqlstate ?? code, message, detail].filter(Boolean).join(' ')
}

export class Load {
  succeeded = 0
  longestMs = 0
  readonly errors: string[] = []
  readonly #workers: Promise<void>[] = []
  #isStopped = false

  add(workers: number, pauseMs: number, request: (worker: number) => Promise<unknown>): this {
    for (let worker = 0; worker < workers; worker++) this.#workers.push(this.#work(pauseMs, () => request(worker)))
    return this
  }

  async #work(pauseMs: number, request: () => Promise<unknown>): Promise<void> {
    for (; !this.#isStopped; await setTimeout(pauseMs)) {
      const began = performance.now()
      await request().then(
        () => this.succeeded++,
        (error: unknown) => this.errors.push(describeError(error)),
      )
      this.longestMs = Math.max(this.longestMs, performance.now() - began)
    }
  }

  async progress(requests = 100): Promise<void> {
    const due = this.succeeded + requests
    await until(`${requests} more requests`, 60_000, async () => this.succeeded >= due)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#workers)
  }
}
