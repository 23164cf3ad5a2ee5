/** statement_timeout: a timer for statements that yield, and a deadline for built-in calls, which do not. */
import { DbError } from '../../../base/index.ts'
import type { Timer } from '../../../io/index.ts'
import type { CommandContext } from '../contexts.ts'

const timedOut = (): DbError => new DbError('query_canceled', 'canceling statement due to statement timeout')

export class StatementTimeout {
  /** 0 for none. */
  limitMs = 0
  readonly #session: CommandContext
  /** The deadlines of the running timers, on the monotonic clock. A nested statement has its own. */
  readonly #deadlines = new Set<{ readonly micros: number }>()

  constructor(session: CommandContext) {
    this.#session = session
  }

  /** The statement cancels the timer at its end. */
  start(): Timer | undefined {
    if (this.limitMs === 0) return undefined
    const session = this.#session
    const ms = session.repetition.leftOf(this.limitMs)
    const deadline = { micros: session.clock.monotonicMicros() + ms * 1000 }
    this.#deadlines.add(deadline)
    const timer = session.database.io.tasks.after(ms, () => {
      this.#deadlines.delete(deadline)
      session.cancel(timedOut())
    })
    return {
      cancel: () => {
        this.#deadlines.delete(deadline)
        timer.cancel()
      },
    }
  }

  /** Throws query_canceled after a deadline, or after a cancel request that has already arrived. */
  check(): void {
    if (this.#session.cancelled !== undefined) throw this.#session.cancelled
    if (this.remainingMs() <= 0) throw timedOut()
  }

  remainingMs(): number {
    let left = Number.POSITIVE_INFINITY
    for (const { micros } of this.#deadlines) left = Math.min(left, micros - this.#session.clock.monotonicMicros())
    return left / 1000
  }
}
