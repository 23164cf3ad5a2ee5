/** Counts the work that outlasts its transaction, such as commit records and lock releases, so that a stop can wait for it. */
import { DbError } from '../../base/index.ts'
import { type Io, waitAtMost } from '../../io/index.ts'

/** Deadline: without a majority the work never ends, and recovery completes it later. */
const stopWaitMs = 1_000

export class BackgroundWork {
  readonly #io: Io
  #count = 0
  #onIdle: (() => void) | undefined

  constructor(io: Io) {
    this.#io = io
  }

  /** Recovery completes the work if it fails. */
  add(work: Promise<unknown>): void {
    this.#count++
    work.then(this.#end, this.#fail)
  }

  /** Adds a request whose response nobody needs, whatever it is. */
  send(request: Promise<unknown>): void {
    this.#count++
    request.then(this.#end, this.#end)
  }

  /** Resolves when no work is left, or at the deadline. */
  async finish(): Promise<void> {
    if (this.#count === 0) return
    await waitAtMost(this.#io.tasks, stopWaitMs, new Promise<void>((resolve) => (this.#onIdle = resolve)))
  }

  readonly #end = (): void => {
    if (--this.#count === 0) this.#onIdle?.()
  }

  readonly #fail = (error: unknown): void => {
    if (!(error instanceof DbError) && !this.#io.dead) this.#io.fatal('transaction resolution failed', error)
    this.#end()
  }
}
