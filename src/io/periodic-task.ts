/**
 * Named periodic background work.
 *
 * - Runs never overlap: the period counts from the end of one run to the start of the next.
 * - A task ends with `stop` or with the node's incarnation.
 * - A `DbError` ends only the run, and opens a problem with the task's name until a run succeeds. A retryable error
 *   must persist for three runs first. Any other exception is a bug and stops the node.
 */
import { DbError } from '../base/index.ts'
import type { Io, Timer } from './ports.ts'

const retryableRuns = 3
const synchronousRun = Promise.resolve()

export interface PeriodicOptions {
  /** No invariant depends on the task, so a bug in it is reported as a problem and the node goes on. */
  readonly bestEffort?: boolean
  /** The task's timer keeps the process from exiting. */
  readonly keepAlive?: boolean
}

export class PeriodicTask {
  readonly #io: Io
  readonly #name: string
  readonly #periodMs: number | (() => number)
  readonly #work: () => unknown
  readonly #options: PeriodicOptions
  #timer: Timer | undefined
  #running: Promise<void> | undefined
  /** The call that arrived during the run in flight, and that takes effect after it. */
  #pending: 'wake' | 'runNow' | undefined
  #stopped = false
  readonly #idleWaiters: (() => void)[] = []
  /** Consecutive failed runs. */
  #failures = 0

  /**
   * The task is idle until `start`, `wake` or `runNow`.
   * @param name a noun phrase that is unique on the node, such as 'deadlock detection'
   * @param periodMs a function is called after each run. Infinity leaves the task idle.
   * @param work may return a promise
   */
  constructor(
    io: Io,
    name: string,
    periodMs: number | (() => number),
    work: () => unknown,
    options: PeriodicOptions = {},
  ) {
    this.#io = io
    this.#name = name
    this.#periodMs = periodMs
    this.#work = work
    this.#options = options
  }

  /** Long runs check this between their steps. */
  get stopped(): boolean {
    return this.#stopped || this.#io.dead
  }

  /** The run in flight. Never rejects. */
  get running(): Promise<void> | undefined {
    return this.#running
  }

  /** Resolves when no run is in flight or scheduled. */
  async idle(): Promise<void> {
    while (!this.stopped && (this.#running ?? this.#timer) !== undefined)
      await (this.#running ?? new Promise<void>((resolve) => this.#idleWaiters.push(resolve)))
  }

  /** Schedules a run, by default after one period. Does nothing if one is scheduled or in flight. */
  start(delayMs?: number): this {
    if (this.stopped || this.#running !== undefined || this.#timer !== undefined) return this
    const ms = delayMs ?? (typeof this.#periodMs === 'number' ? this.#periodMs : this.#periodMs())
    if (ms === Number.POSITIVE_INFINITY) return this
    this.#timer = this.#io.tasks.after(ms, () => {
      this.#timer = undefined
      this.runNow()
    })
    if (!this.#options.keepAlive) this.#timer.unref?.()
    return this
  }

  /** Runs the work in a later turn of the event loop, after the run in flight if there is one. */
  wake(): this {
    this.#pending ??= 'wake'
    this.#cancelTimer()
    return this.start(0)
  }

  /** Begins a run within this call, or as soon as the run in flight has succeeded. */
  runNow(): this {
    this.#pending = 'runNow'
    if (this.stopped || this.#running !== undefined) return this
    this.#cancelTimer()
    this.#pending = undefined
    this.#running = synchronousRun
    let result: unknown
    const { clock, scheduler } = this.#io
    const began = clock.monotonicMicros()
    try {
      result = this.#work()
      scheduler.stalls.note('background', this.#name, clock.monotonicMicros() - began)
    } catch (error) {
      this.#failed(error)
      return this
    }
    if (result instanceof Promise) this.#running = result.then(this.#succeeded, this.#failed)
    else this.#succeeded()
    return this
  }

  /** Ends the task and closes its problem. Resolves when the run in flight has ended, so a run must not await it. */
  async stop(): Promise<void> {
    this.#stopped = true
    this.#cancelTimer()
    await this.#running
  }

  readonly #succeeded = (): void => {
    if (this.#failures > 0) this.#io.problems.resolve('job', this.#name)
    this.#failures = 0
    this.#running = undefined
    if (this.#pending === 'runNow') this.runNow()
    else this.#scheduleNext()
  }

  readonly #failed = (error: unknown): void => {
    const isPersistent = ++this.#failures >= retryableRuns || !(error instanceof DbError && error.retryable)
    if (this.stopped) this.#io.log.debug('stopped-task-failed', { task: this.#name, error: String(error) })
    else if (!(error instanceof DbError || this.#options.bestEffort)) this.#io.fatal(`${this.#name} failed`, error)
    else if (isPersistent) this.#io.problems.report('job', this.#name, error, () => !this.stopped)
    this.#scheduleNext()
  }

  #scheduleNext(): void {
    this.#running = undefined
    this.start(this.#pending === 'wake' ? 0 : undefined)
  }

  #cancelTimer(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    while (this.#idleWaiters.length > 0) this.#idleWaiters.shift()!()
  }
}
