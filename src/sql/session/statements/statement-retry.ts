/**
 * A statement outside of transaction blocks that another transaction got in the way of is run again, unseen by its client.
 *
 *   40001 ─► rolled back ─► the catalog is read again: perhaps DDL that this node had not heard of ─► bound and run anew
 *
 * Its transaction was not committed, and nobody has heard of it: the driver can take back what it has said. What it did
 * outside of its transaction would be done twice, though: then the error is the client's.
 *
 * Not here: binding and running anew, and taking back (session-api.ts says what drivers do).
 */

import { DbError, knobs } from '../../../base/index.ts'
import { Backoff, fullJitter, sleep } from '../../../io/index.ts'
import type { NodeAccess, TransactionControl, Waiting } from '../contexts.ts'

const mostTimes = 10

export class Repetition {
  readonly #session: NodeAccess & Waiting & TransactionControl
  readonly #backoff: Backoff
  #forbidden = false
  #beganMicros = 0

  constructor(session: NodeAccess & Waiting & TransactionControl) {
    this.#session = session
    // The session has no database yet.
    this.#backoff = new Backoff(knobs.firstStatementRetryMs, Infinity, (ms) =>
      fullJitter(session.database.io.random)(ms),
    )
  }

  /** The statement has done something that rolling back does not undo, or asks for the error itself. */
  forbid(): void {
    this.#forbidden = true
  }

  get isRetry(): boolean {
    return this.#backoff.attempts > 0
  }

  /** The client has its answer. */
  end(): void {
    this.#backoff.reset()
    this.#forbidden = false
  }

  /** What is left of a statement's time: it runs from the first attempt. Milliseconds. */
  leftOf(timeoutMs: number): number {
    const now = this.#session.clock.monotonicMicros()
    if (this.#backoff.attempts === 0) this.#beganMicros = now
    return Math.max(0, timeoutMs - (now - this.#beganMicros) / 1000)
  }

  /** Whether the error is no reason to give up: the transaction is rolled back, and the session's blocker says when to go on. */
  begin(error: unknown): boolean {
    const session = this.#session
    if (!(error instanceof DbError) || error.code !== 'serialization_failure') return false
    // A transaction that has ended and is still there was committed.
    if (this.#forbidden || this.#backoff.attempts >= mostTimes || session.block.tx?.ended) return false
    session.fail()
    const ready = this.#pause(this.#backoff.next())
    session.blocker = { ready: () => ready }
    return true
  }

  async #pause(ms: number): Promise<void> {
    const session = this.#session
    const { io, sync } = session.database
    await sleep(io.tasks, ms)
    try {
      await sync?.refresh()
    } catch (error) {
      // Whatever is out of reach, the statement will say so.
      if (!(error instanceof DbError)) throw error
    }
    if (session.cancelled !== undefined) throw session.cancelled
  }
}
