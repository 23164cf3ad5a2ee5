/** Serves the shells and processes that attach to a directory's lock. They do not keep this process running. */
import type { Io, Socket } from '../../io/index.ts'
import type { SqlDatabase } from '../../sql/session-api.ts'
import { InProcessServer } from './in-process-server.ts'

/** How long the statements of other processes may delay the owner's exit. */
const drainMs = 5000
/** A process that still runs this long after it became idle serves again. */
const resumeMs = 100

export class LockServer {
  readonly #io: Io
  readonly #database: SqlDatabase
  /** Started by the first connection. */
  #server: InProcessServer | undefined
  /** Set while connections are refused. */
  #draining: Promise<void> | undefined
  #isClosed = false

  constructor(io: Io, database: SqlDatabase) {
    this.#io = io
    this.#database = database
  }

  readonly accept = (socket: Socket): void => {
    if (this.#isClosed || this.#draining !== undefined) return socket.destroy()
    if (this.#server === undefined) process.once('beforeExit', this.#beforeExit)
    this.#server ??= new InProcessServer(this.#io, this.#database)
    this.#server.accept(socket).catch(() => socket.destroy())
  }

  close(): Promise<void> {
    this.#isClosed = true
    return (this.#draining ??= this.#drain())
  }

  /** Lets running statements end, so that an orderly exit leaves no outcome unknown. */
  readonly #beforeExit = (): void => {
    this.#draining = this.#drain()
    void this.#draining.then(() => this.#io.tasks.after(resumeMs, () => (this.#draining = undefined)))
  }

  async #drain(): Promise<void> {
    process.off('beforeExit', this.#beforeExit)
    const release = this.#io.guest?.hold()
    await this.#server?.close(drainMs)
    this.#server = undefined
    release?.()
  }
}
