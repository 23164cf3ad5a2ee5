/**
 * The default of a server: it starts worker threads when they would help, and ends them when they are idle. Some run long queries.
 * The others take sessions while short statements saturate the main thread and cores are idle.
 */
import { knobs } from '../../base/index.ts'
import { PeriodicTask } from '../../io/index.ts'
import type { LongWorkers, LongWorkThreads } from '../../sql/ports/long-work-threads.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { StoreState } from '../../transaction/store-state.ts'
import type { RelayPort, SessionRelay, SessionSpreader } from '../../wire/pg/session-carrier.ts'
import type { ThreadPool } from './thread-pool.ts'
import type { WorkerThread } from './worker-thread.ts'

/** The part of the memory budget that each thread needs, the main one too. */
const budgetPerThread = 512 * 1024 * 1024
/** More would only wait for the main thread, which relays their input and orders their commits. */
const maxSessionThreads = 6
const periodMs = 1_000
/** Periods of low load after which sessions return, and after which one that returned by itself tries again. */
const patience = 30
const restartPauseMicros = 10_000_000

export class ElasticThreads implements LongWorkThreads, SessionSpreader {
  round = 0
  pool: ThreadPool | undefined
  readonly #database: Database
  readonly #store: StoreState
  readonly #maxThreads: number
  readonly #task: PeriodicTask
  #opening: Promise<void> | undefined
  #wantsLongWorker = false
  #failedAt = Number.NEGATIVE_INFINITY
  readonly #usedAt = new WeakMap<WorkerThread, number>()
  /** The time that long queries have lately spent without an idle thread. A cold cache causes a little. */
  #demandMicros = 0
  #periods = 0
  #calmPeriods = 0
  #last = { now: 0, short: 0, cpu: 0, idle: 0 }

  /** Returns undefined if the engine, the cores or the budget allow no thread. */
  static start(database: Database, store: StoreState): ElasticThreads | undefined {
    const { budget, engine, io } = store
    if (engine.shareCache === undefined || budget === undefined || io.threads!.cores < 2) return undefined
    const affordable = Math.max(budget.isExplicit ? 0 : 1, Math.floor(budget.total / budgetPerThread) - 1)
    return affordable === 0
      ? undefined
      : new ElasticThreads(database, store, Math.min(affordable, io.threads!.cores + maxSessionThreads))
  }

  private constructor(database: Database, store: StoreState, maxThreads: number) {
    this.#database = database
    this.#store = store
    this.#maxThreads = maxThreads
    database.threads = this
    this.#task = new PeriodicTask(store.io, 'thread balancing', periodMs, () => this.#balance(), {
      bestEffort: true,
    }).start()
  }

  get requests(): number {
    return this.pool?.requests ?? 0
  }

  request(micros: number): LongWorkers | undefined {
    const threads = this.#threads(true)
    const now = this.#store.io.clock.monotonicMicros()
    const idle = threads.find(({ grants }) => grants.size === 0)
    if (idle !== undefined) this.#usedAt.set(idle, now)
    else if (
      (threads.length > 0 || (this.#demandMicros += micros) >= knobs.threadDemandMicros) &&
      threads.length < this.#store.io.threads!.cores - 1 &&
      !this.#wantsLongWorker
    ) {
      this.#wantsLongWorker = true
      void this.#grow(true).then(() => (this.#wantsLongWorker = false))
    }
    return threads.some(({ isServing }) => isServing) ? this.pool : undefined
  }

  spread(port: RelayPort): SessionRelay | undefined {
    return this.pool!.spread(port)
  }

  #threads(isForLongWork: boolean): WorkerThread[] {
    return this.pool?.workers.filter((worker) => !worker.hasEnded && worker.isForLongWork === isForLongWork) ?? []
  }

  /** Never rejects: without the thread, the work stays on this one. */
  async #grow(isForLongWork: boolean): Promise<void> {
    const { clock, log } = this.#store.io
    const failed = (reason: unknown): void => {
      this.#failedAt = clock.monotonicMicros()
      if (!this.#task.stopped)
        log.error('worker-thread-ended', { reason: reason instanceof Error ? reason.stack : reason })
    }
    if (clock.monotonicMicros() - this.#failedAt < restartPauseMicros) return
    try {
      await (this.#opening ??= this.#open())
      const worker = this.pool?.grow(isForLongWork)
      if (worker === undefined) return
      this.#usedAt.set(worker, clock.monotonicMicros())
      await worker.started
      log.info('worker-thread-started', { serves: isForLongWork ? 'long queries' : 'sessions' })
      void worker.ended.then((reason) => this.#usedAt.has(worker) && failed(reason))
    } catch (error) {
      failed(error)
    }
  }

  async #open(): Promise<void> {
    const { ThreadPool } = await import('./thread-pool.ts')
    if (this.#task.stopped) return
    this.pool = new ThreadPool(this.#store, this.#maxThreads, true)
    await this.pool.start(this.#database)
  }

  async #balance(): Promise<void> {
    const { clock, scheduler, machine, threads } = this.#store.io
    const [last, now] = [this.#last, clock.monotonicMicros()]
    const isSaturated = scheduler.shortMicros - last.short >= knobs.saturatedShare * (now - last.now)
    // Reading the machine's idle time is slow, and it takes two saturated periods in a row.
    const idle = isSaturated && this.round === 0 ? machine!.idleMicros() : 0
    this.#last = { now, short: scheduler.shortMicros, cpu: machine!.usage().cpuMicros, idle }
    const usedCores = (this.#last.cpu - last.cpu) / (now - last.now)
    this.#periods++
    this.#demandMicros *= 0.8
    this.#retireIdle(now)
    if (this.round !== 0) return this.#review(usedCores)
    if (idle === 0 || last.idle === 0 || this.#database.sessions.size < 2 * knobs.minSpreadCores) return
    const idleCores = Math.max(0, Math.min((idle - last.idle) / (now - last.now), threads!.cores - usedCores))
    const count = Math.min(maxSessionThreads, this.#maxThreads - 1, Math.max(2, Math.floor(idleCores)))
    if (idleCores < knobs.minSpreadCores || count < 2) return
    await Promise.all(Array.from({ length: count - this.#threads(false).length }, () => this.#grow(false)))
    if (this.#threads(false).length > 1) this.round = this.#periods
  }

  #review(usedCores: number): void {
    const threads = this.#threads(false)
    this.#calmPeriods = usedCores < knobs.saturatedShare ? this.#calmPeriods + 1 : 0
    if (this.#periods - this.round >= patience) this.round = this.#periods
    if (this.#calmPeriods < patience && threads.length > 1) return
    this.round = this.#calmPeriods = 0
    for (const { spread } of threads) for (const session of spread.values()) session.leave()
  }

  #retireIdle(now: number): void {
    for (const worker of this.pool?.workers ?? []) {
      if (!worker.isServing) continue
      if (worker.grants.size + worker.sockets.size > 0 || (this.round !== 0 && !worker.isForLongWork))
        this.#usedAt.set(worker, now)
      else if (now - this.#usedAt.get(worker)! > 1000 * knobs.idleThreadMs && this.#usedAt.delete(worker))
        worker.terminate()
    }
  }

  async stop(): Promise<void> {
    this.round = 0
    await Promise.all([this.#task.stop(), this.pool?.stop()])
  }
}
