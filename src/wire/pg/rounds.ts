/**
 * Connections are served in rounds, one a turn of the loop: all are read, then all answered, then all written to.
 *
 *   turn   read a, read b, read c │ answer a, answer b, answer c │ write a, write b, write c
 *
 * The kernel's TCP and our executor push each other out of the processor's caches; this way they do so once a round
 * instead of twice a statement. And a client with many connections is woken once for all of them.
 *
 * Source: Larus and Parkes, "Using Cohort Scheduling to Enhance Server Performance" (2002).
 *
 * Not here: output that is too long to wait (outbox.ts), statements that wait (connection.ts).
 */

import { knobs } from '../../base/index.ts'
import type { Scheduler } from '../../io/index.ts'

interface Asking {
  /** Deals with the input that has come; never throws. */
  answer(): void
}

interface Output {
  flush(): unknown
}

export class Rounds {
  readonly #scheduler: Scheduler
  #asking: Asking[] = []
  #leaving: Output[] = []
  #due = false

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler
  }

  /** To be answered before the loop waits for input. */
  answer(connection: Asking): void {
    this.#asking.push(connection)
    this.#schedule()
  }

  /** To be flushed before the loop waits for input. */
  flush(outbox: Output): void {
    this.#leaving.push(outbox)
    this.#schedule()
  }

  #schedule(): void {
    if (this.#due) return
    this.#due = true
    this.#scheduler.soon(this.#round)
  }

  readonly #round = (): void => {
    let flushedAt = this.#scheduler.busyMicros
    for (const connection of this.#asking) {
      connection.answer()
      if (this.#scheduler.busyMicros - flushedAt < knobs.roundFlushMicros) continue
      flushedAt = this.#scheduler.busyMicros
      this.#flushAll()
    }
    this.#asking = []
    this.#due = false
    this.#flushAll()
  }

  #flushAll(): void {
    const leaving = this.#leaving
    this.#leaving = []
    for (const outbox of leaving) outbox.flush()
  }
}
