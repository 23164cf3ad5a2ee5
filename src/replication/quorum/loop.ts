/** Periodic background work. An operational error only ends the current run. */
import { DbError } from '../../base/index.ts'
import type { Io, Timer } from '../../io/index.ts'

export class Loop {
  readonly #io: Io
  readonly #periodMs: number
  readonly #work: () => Promise<void>
  #timer: Timer | undefined
  #running: Promise<void> | undefined
  #again = false
  #stopped = false

  constructor(io: Io, periodMs: number, work: () => Promise<void>) {
    this.#io = io
    this.#periodMs = periodMs
    this.#work = work
  }

  /** Starts the loop, or runs it again without waiting for the period. */
  wake(): void {
    this.#again = true
    if (this.#running === undefined) this.#schedule()
  }

  async stop(): Promise<void> {
    this.#stopped = true
    this.#timer?.cancel()
    await this.#running
  }

  #schedule(): void {
    this.#timer?.cancel()
    if (this.#stopped || this.#io.dead) return
    this.#timer = this.#io.tasks.after(this.#again ? 0 : this.#periodMs, () => {
      this.#again = false
      this.#running = this.#run()
    })
    this.#timer.unref?.()
  }

  async #run(): Promise<void> {
    try {
      await this.#work()
    } catch (error) {
      if (!(error instanceof DbError)) return this.#io.fatal('maintenance failed', error)
      if (!error.retryable) this.#io.log.warn('quorum-maintenance-failed', { reason: error.message })
    }
    this.#running = undefined
    this.#schedule()
  }
}
