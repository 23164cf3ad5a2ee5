/** Times the statements of clients: latency histograms, statistics by fingerprint, and the hand-over to the slow-query log. */

import { DbError, END, knobs, probe, type Step, TextCache } from '../../../base/index.ts'
import { EstimateErrors } from '../../../monitoring/estimate-errors.ts'
import { Histogram } from '../../../monitoring/histogram.ts'
import { fingerprint } from '../../../monitoring/statement-masking.ts'
import { UsageCounters } from '../../../monitoring/usage-counters.ts'
import { hashCode } from '../../functions/hash.ts'
import type { Plan } from '../../plan/plan.ts'
import type { DiagnosticCounters } from '../../ports/diagnostics.ts'
import type { Value } from '../../types/type.ts'
import type { CallContext, StatementLifecycle } from '../contexts.ts'
import { countCall, type StatementCounts, StatementStatistics } from './statement-statistics.ts'

export const maxFingerprints = 1000

export interface SlowExecution {
  readonly session: CallContext & StatementLifecycle
  readonly counts: StatementCounts
  readonly text: string
  readonly micros: number
  /** The part of `micros` spent waiting for locks, and the last holder if it is a session of this node. */
  readonly lockMicros: number
  readonly blocker: number | undefined
  readonly rows: number
  readonly error: unknown
  readonly plan: Plan | undefined
  readonly values: readonly Value[]
}

export interface SlowQuerySink {
  /** Makes an unshared plan count the rows of each operator. */
  analyze(plan: Plan): void
  record(execution: SlowExecution): void
}

export class StatementMonitor implements DiagnosticCounters {
  readonly statementLatency = new Histogram()
  readonly commitLatency = new Histogram()
  readonly statistics = new StatementStatistics(0)
  readonly estimates = new EstimateErrors()
  failures = 0
  slowStatements = 0
  slowQueries: SlowQuerySink | undefined
  readonly #byText = new TextCache<StatementCounts>(maxFingerprints, 500_000)

  /** @param known the result of an earlier call for the same text */
  countsOf(
    { role, databaseOid }: CallContext & StatementLifecycle,
    text: string,
    known = this.#byText.get(text),
  ): StatementCounts {
    if (known !== undefined && known.user === role && known.database === databaseOid && !known.evicted) return known
    const masked = known?.text ?? fingerprint(text)
    const statement = { id: known?.id ?? hashCode.hashtextextended(masked, 0), text: masked }
    const counts = this.statistics.entry(role, databaseOid, statement, maxFingerprints)
    if (text.length <= knobs.maxFingerprintCacheLength) this.#byText.set(text, counts)
    return counts
  }
}

/** The stopwatch of one execution. It stands still while the client holds a suspended portal. */
export class StatementTiming {
  /** Whether this execution needs a plan of its own for `analyze`. */
  analyzes: boolean
  readonly #session: CallContext & StatementLifecycle
  readonly #counts: StatementCounts
  readonly #text: string
  /** Monotonic clock; -1 while it stands still. */
  #since = -1
  #micros: number
  lockMicros: number
  blocker: number | undefined
  #state: 'new' | 'started' | 'ended' = 'new'
  /** Why a wait failed. */
  failure: unknown

  constructor(session: CallContext & StatementLifecycle, counts: StatementCounts, text: string) {
    this.#session = session
    this.#counts = counts
    this.#text = text
    this.blocker = session.earlyWait.blocker
    this.#micros = this.lockMicros = session.earlyWait.take()
    this.analyzes = counts.analyzeNext && knobs.slowStatementReplan
    if (this.analyzes) probe('slowStatementReplan')
    counts.analyzeNext = false
  }

  /** @param now saves a reading of the clock */
  start(now?: number): void {
    if (this.#since >= 0 || this.#state === 'ended') return
    this.#since = now ?? this.#session.clock.monotonicMicros()
    this.#state = 'started'
  }

  /** Returns the time so far. */
  pause(): number {
    if (this.#since >= 0) this.#micros += this.#session.clock.monotonicMicros() - this.#since
    this.#since = -1
    return this.#micros
  }

  analyze(plan: Plan): void {
    this.analyzes = false
    this.#session.database.monitor.slowQueries?.analyze(plan)
  }

  /** A wait that fails ends the statement without another call of its portal's `run`. */
  watch(wait: Promise<void>): Promise<void> {
    const { owner, clock, database } = this.#session
    const { waiting, remote } = owner
    if (waiting?.granted === false || remote?.forLock === true) {
      const holder = waiting?.table.blockers(waiting).find((one) => database.sessions.get(one.id)?.owner === one)
      this.blocker = holder?.id ?? this.blocker
      const since = clock.monotonicMicros()
      const stop = (): void => void (this.lockMicros += clock.monotonicMicros() - since)
      wait.then(stop, stop)
    }
    wait.catch((error: unknown) => (this.failure = error))
    return wait
  }

  end(rows: number, error: unknown = this.failure, plan?: Plan, values?: readonly Value[]): void {
    if (this.#state !== 'started') return
    this.#state = 'ended'
    const micros = this.pause()
    const session = this.#session
    const counts = this.#counts
    const { monitor } = session.database
    monitor.statementLatency.add(micros)
    if (error === undefined) countCall(counts, micros / 1000, rows)
    else monitor.failures++
    if (error instanceof DbError && error.code === 'deadlock_detected')
      session.service(UsageCounters).of(session.databaseOid).deadlocks++
    if (micros < session.cachedSettings.slowMicros) return
    monitor.slowStatements++
    try {
      monitor.slowQueries?.record({
        session,
        counts,
        text: this.#text,
        micros,
        lockMicros: Math.min(micros, this.lockMicros),
        blocker: this.blocker,
        rows,
        error,
        plan,
        values: values ?? [],
      })
    } catch (cause) {
      // The statement may have committed already, and must not fail now.
      session.database.io.log.info('slow-query-not-recorded', { error: String(cause) })
    }
  }
}

/** Times a statement's wait for table locks before it is bound (early-locks.ts), when it has no portal yet. */
export class EarlyWait {
  readonly #session: CallContext & StatementLifecycle
  #timing: StatementTiming | undefined
  #micros = 0
  /** The holder of the lock in the finished wait. */
  blocker: number | undefined

  constructor(session: CallContext & StatementLifecycle) {
    this.#session = session
  }

  get waiting(): boolean {
    return this.#timing !== undefined
  }

  note(step: Step, text: string): void {
    const session = this.#session
    if (step === END) {
      this.#micros = this.#timing!.pause()
      this.blocker = this.#timing!.blocker
      this.#timing = undefined
    } else if (session.cachedSettings.monitored) {
      this.#timing ??= new StatementTiming(session, session.database.monitor.countsOf(session, text), text)
      this.#timing.start()
    }
  }

  /** Returns the finished wait, once. It counts towards the next statement. */
  take(): number {
    const micros = this.#micros
    this.#micros = 0
    this.blocker = undefined
    return micros
  }

  watch(wait: Promise<void>): Promise<void> {
    return this.#timing?.watch(wait) ?? wait
  }

  fail(): void {
    const timing = this.#timing
    timing?.end(0, timing.failure ?? this.#session.cancelled ?? new DbError('query_canceled', 'canceling statement'))
    this.#timing = undefined
    this.#micros = 0
  }
}
