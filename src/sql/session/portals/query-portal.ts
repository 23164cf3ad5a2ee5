/**
 * A portal over a client's query. It takes the statement through its phases, each of which may wait or yield:
 *
 *   plan, lock (planned-portal.ts) ─► open, run, check, validate (query-run.ts) ─► deliver (held-rows.ts) ─► commit
 */
import { DbError, END, knobs, leaveWorker, leaveWorkerNow, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { Plan } from '../../plan/plan.ts'
import type { Portal, RowSink } from '../../session-api.ts'
import type { Value } from '../../types/type.ts'
import type { PreparedStatement } from '../statements/prepared-statement.ts'
import { boundStaleness } from '../transaction/staleness.ts'
import { needsNormalRun } from './optimistic-run.ts'
import { relyOnWritten, requirePresentPolicies } from './plan-locks.ts'
import { PlannedPortal, type QuerySession, type Source } from './planned-portal.ts'
import { beginResult, QueryRun } from './query-run.ts'

type State =
  'new' | 'bound' | 'locking' | 'opening' | 'running' | 'checking' | 'validating' | 'delivering' | 'committing' | 'done'

const isLostConflict = (error: unknown): boolean =>
  error instanceof DbError && (error.code === 'serialization_failure' || error.code === 'deadlock_detected')

export class QueryPortal extends PlannedPortal implements Portal {
  readonly copy = undefined
  tag = ''
  readonly held: boolean = false
  /** When execution began, on the monotonic clock; 0 before. */
  startedMicros = 0
  readonly #last: boolean
  #state: State = 'new'
  #run: QueryRun | undefined
  /** The client's row limit is reached, but the snapshot has still to be taken. */
  #isPausing = false
  /** Gives the transaction this statement's snapshot again. */
  #resume: (() => void) | undefined
  #timer: { cancel(): void } | undefined

  constructor(
    session: QuerySession,
    statement: PreparedStatement,
    values: readonly Value[],
    last: boolean,
    text: string,
    source?: Source,
  ) {
    super(session, statement, values, text, source)
    this.#last = last
  }

  /** The plan of a query that has reached the client's row limit. A write is complete before its first row is delivered. */
  get suspendedPlan(): Plan | undefined {
    return this.#resume !== undefined && (this.#state === 'running' || !this.plan?.writes) ? this.plan : undefined
  }

  run(sink: RowSink, maxRows: number): Step {
    try {
      if (this.#resume !== undefined) this.#takeUp(this.#resume)
      let step = this.#isPausing ? ROW : this.#advance(sink, maxRows)
      if (step === ROW && this.#state === 'running' && this.plan!.locks.length > 0 && this.#run!.tx.snapshot === 0) {
        step = this.#run!.fixSnapshot(true)
        this.#isPausing = step === WAIT
      }
      if (step === END) this.#release()
      else if (step === ROW) this.#setAside()
      // It may wait for a table lock before its execution starts.
      else this.timing?.start()
      return step
    } catch (error) {
      if (!this.#run?.isOptimistic || !needsNormalRun(error, this.#state === 'validating')) this.#fail(error, sink)
      this.#state = 'running'
      this.#run!.restart()
      return this.run(sink, maxRows)
    }
  }

  #fail(error: unknown, sink: RowSink): never {
    const { session, plan } = this
    const run = this.#run
    // These rows would have left before the error.
    if (this.#state === 'running' && plan!.command === 'select' && !plan!.writes && !plan!.builder.locksRows)
      run!.held?.flush(sink)
    if (run?.rows === 0 && isLostConflict(error) && !plan!.builder.callsVolatile) run.tx.discardReads()
    if (error === leaveWorker) this.statement.leavesWorker = this.statement.query
    // The ordering thread counts the execution.
    if (error === leaveWorker || error === leaveWorkerNow) this.timing = undefined
    this.timing?.start()
    this.#release(error)
    if (session.cancelled !== undefined && error === session.cancelled) session.cancelled = undefined
    throw error
  }

  /** The client has the rows that it asked for, and may run other statements, or rest, before it asks for more. */
  #setAside(): void {
    this.timing?.pause()
    this.#timer?.cancel()
    this.#resume = this.#run!.tx.suspendStatement()
  }

  #takeUp(resume: () => void): void {
    this.timing?.start()
    this.session.block.requireLive()
    this.session.timeouts.busy()
    this.#resume = undefined
    this.#timer = this.session.timeout.start()
    resume()
  }

  #advance(sink: RowSink, maxRows: number): Step {
    const { session } = this
    const endsRequest = this.#last || session.syncFollows
    this.#run?.x.startSlice()
    if (this.#state === 'new') {
      this.#state = 'bound'
      if (this.statement.text.length > knobs.longStatementLength) return YIELD
    }
    if (this.#state === 'bound') {
      this.#timer = session.timeout.start()
      session.block.open()
      this.renew()
      this.#state = 'locking'
      if (this.statement.text.length > knobs.longStatementLength) return YIELD
    }
    if (this.#state === 'locking') {
      if (this.lockTables() === WAIT) return WAIT
      this.#start(maxRows, endsRequest)
      this.#state = 'opening'
    }
    const run = this.#run!
    if (this.#state === 'opening') {
      if (run.open(maxRows, endsRequest) === WAIT) return WAIT
      this.#state = 'running'
    }
    if (this.#state === 'running') {
      const step = run.pull(sink, maxRows)
      if (step !== END) return step
      this.#state = 'checking'
    }
    if (this.#state === 'checking') {
      if (run.takesTransactionSnapshot(endsRequest) && run.fixSnapshot(true) === WAIT) return WAIT
      const step = run.check(false)
      if (step !== END) return step
      this.#state = 'validating'
    }
    if (this.#state === 'validating') {
      if (run.finish() === WAIT) return WAIT
      if (run.tx.prefersOrderingThread) this.statement.leavesWorker = this.statement.query
      this.tag = run.tag
      this.#state = 'delivering'
    }
    if (this.#state === 'delivering') {
      const step = run.held?.deliver(sink, maxRows) ?? END
      if (step !== END) return step
      this.#state = 'committing'
    }
    return this.#state === 'committing' && this.#last && session.block.finishImplicit() === WAIT ? WAIT : END
  }

  #start(maxRows: number, endsRequest: boolean): void {
    const { session, timing } = this
    const plan = this.plan!
    const stored = beginResult(session, plan)
    session.startStatement()
    if (plan.builder.policyReadsRows !== undefined) requirePresentPolicies(session, plan)
    else if (session.cachedSettings.maxStaleness > 0 && !plan.writes) boundStaleness(session, plan.locks)
    session.systemRows.refresh()
    relyOnWritten(session, plan, this.locks)
    if (timing?.analyzes) timing.analyze(plan)
    const run = (this.#run = new QueryRun(session, plan, this.values, this.described, stored))
    this.startedMicros = run.x.sliceStarted
    timing?.start(this.startedMicros)
    if (run.tx.isRemote()) run.declare(maxRows, endsRequest)
  }

  #release(error?: unknown): void {
    this.timing?.end(this.#run?.processed ?? 0, error, this.plan, this.values)
    this.#timer?.cancel()
    this.timing = this.#timer = undefined
    this.#run?.close()
    this.#run = undefined
    this.releasePlan()
    this.#state = 'done'
  }

  ready(): Promise<void> {
    const wait = this.session.ready()
    return this.timing?.watch(wait) ?? wait
  }

  copyIn(): Step {
    throw new DbError('protocol_violation', 'unexpected copy data')
  }
  copyDone(): Step {
    throw new DbError('protocol_violation', 'unexpected end of copy')
  }
  copyFail(): void {}

  close(): void {
    if (this.#state !== 'done') this.#release()
  }
}
