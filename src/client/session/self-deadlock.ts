/**
 * Finds a call that waits for a lock, or a session, of the very transaction whose body awaits the call. The server cannot
 * see this cycle, because one of its edges is an `await` in the program.
 *
 * V8's async stack traces list the functions that await the current one. So each body runs below a function with a name of
 * its own, and a slow call looks for these names. Unlike AsyncLocalStorage this slows no other promise, and it spares a call
 * that a body has only started. Bun's traces omit most of these functions, so AsyncLocalStorage tracks the bodies there.
 */

import { AsyncLocalStorage } from 'node:async_hooks'
import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { Backoff, waitAtMost } from '../../io/timers.ts'
import type { Channel } from '../connection/channel.ts'

const checkMs = 250
const longestCheckMs = 8000
const maxFrames = 200
const lockWaits = 'select pid, blocking_pid from pg_catalog.lattice_lock_waits'
const hint = "Inside transaction(), run statements on the callback's argument, not on the client."

/** Not retried: the body would wait for itself again. */
export class SelfDeadlock extends DbError {
  constructor(resource: string) {
    super('deadlock_detected', `self-deadlock: the call waits for ${resource} of the transaction that awaits it`, {
      hint,
    })
  }
}

interface Body {
  readonly channel: Channel
  /** The function that awaits the body. */
  readonly frame: () => Promise<unknown>
  name?: string
  /** Its calls that are known to wait for a session. */
  starved: number
}

let names = 0
const enclosing = process.versions.bun === undefined ? undefined : new AsyncLocalStorage<readonly Body[]>()

export class SelfDeadlocks {
  readonly #io: Io
  readonly #connect: () => Promise<Channel>
  readonly #maxSessions: number
  readonly #bodies = new Set<Body>()

  constructor(io: Io, connect: () => Promise<Channel>, maxSessions: number) {
    this.#io = io
    this.#connect = connect
    this.#maxSessions = maxSessions
  }

  /** Runs a transaction's body. */
  run<T>(channel: Channel, body: () => Promise<T>): Promise<T> {
    const frame = async (): Promise<T> => {
      this.#bodies.add(entry)
      try {
        return await body()
      } finally {
        this.#bodies.delete(entry)
      }
    }
    const entry: Body = { channel, frame, starved: 0 }
    return enclosing?.run([...(enclosing.getStore() ?? []), entry], frame) ?? frame()
  }

  /** Awaits a statement on the channel, and cancels it if it can never end. */
  statement<T>(channel: Channel, work: Promise<T>): Promise<T> {
    for (const body of this.#bodies) if (body.channel !== channel) return this.#watchStatement(channel, work)
    return work
  }

  /** Awaits a session of the pool. `abandon` receives one that arrives after the failure. */
  session<T>(work: Promise<T>, abandon: (late: T) => unknown): Promise<T> {
    return this.#bodies.size < this.#maxSessions ? work : this.#watchSession(work, abandon)
  }

  async #watchStatement<T>(channel: Channel, work: Promise<T>): Promise<T> {
    const ended = work.then(() => true)
    for (
      const waits = new Backoff(checkMs, longestCheckMs);
      !(await waitAtMost(this.#io.tasks, waits.next(), ended));
    ) {
      const holders = this.#awaiting().flatMap((body) => (body.channel === channel ? [] : body.channel.processId))
      if (holders.length === 0) break
      const blockers = await Promise.race([ended.then(() => []), this.#blockersOf(channel.processId)])
      if (!blockers.some((pid) => holders.includes(pid))) continue
      channel.cancel()
      return work.catch(() => Promise.reject(new SelfDeadlock('a lock')))
    }
    return work
  }

  async #watchSession<T>(work: Promise<T>, abandon: (late: T) => unknown): Promise<T> {
    const ended = work.then(() => true)
    const wait = waitAtMost(this.#io.tasks, checkMs, ended)
    // No statement is running, so nothing else keeps the program from exiting.
    if (await (this.#io.guest?.during(wait) ?? wait)) return work
    const bodies = this.#awaiting()
    for (const body of bodies) body.starved++
    try {
      if (bodies.length === 0 || [...this.#bodies].filter(({ starved }) => starved > 0).length < this.#maxSessions)
        return await work
      work.then(abandon, () => {})
      throw new SelfDeadlock('the session')
    } finally {
      for (const body of bodies) body.starved--
    }
  }

  /** The bodies that await the calling async function. */
  #awaiting(): Body[] {
    if (enclosing !== undefined) return (enclosing.getStore() ?? []).filter((body) => this.#bodies.has(body))
    for (const body of this.#bodies)
      Object.defineProperty(body.frame, 'name', { value: (body.name ??= `transaction$${++names}$`) })
    const { stackTraceLimit } = Error
    Error.stackTraceLimit = maxFrames
    const stack = String(new Error().stack)
    Error.stackTraceLimit = stackTraceLimit
    return [...this.#bodies].filter(({ name }) => stack.includes(name!))
  }

  /** The sessions that a session waits for, directly or not. Empty if the server cannot tell. */
  async #blockersOf(processId: number): Promise<number[]> {
    const channel = await this.#connect().catch(() => undefined)
    const waits = (await channel?.query(lockWaits, [], true).catch(() => undefined))?.rows ?? []
    await channel?.close()
    const found = new Set([processId])
    for (const waiter of found) for (const [pid, blocker] of waits) if (pid === waiter) found.add(blocker)
    return [...found]
  }
}
