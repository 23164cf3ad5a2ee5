/** The planning part of a query's portal: claims a cached plan, keeps it current across DDL, and locks its tables. */
import { ROW, type Step, WAIT } from '../../../base/index.ts'
import { admitStatement } from '../../execute/participant.ts'
import { locksFor } from '../../plan/partition-reach.ts'
import type { Plan } from '../../plan/plan.ts'
import type { Field } from '../../session-api.ts'
import type { Value } from '../../types/type.ts'
import type { CallContext, RoutineContext, StatementLifecycle } from '../contexts.ts'
import type { PreparedStatement } from '../statements/prepared-statement.ts'
import { StatementTiming } from '../statements/statement-monitor.ts'
import { awaitsRebuild, requireWritable } from './plan-locks.ts'
import { placements } from './query-mover.ts'

export type QuerySession = StatementLifecycle & CallContext & RoutineContext

/** Binds the client's own statement, for a portal whose template (statements/lists.ts) has become invalid. */
export type Source = () => [PreparedStatement, readonly Value[]]

export abstract class PlannedPortal {
  statement: PreparedStatement
  protected readonly session: QuerySession
  protected values: readonly Value[]
  protected plan: Plan | undefined
  /** The fields as they were first asked for. The sink may have noted their slots, which a later plan need not share. */
  protected described: readonly Field[] | undefined
  /** The plan's table locks that this execution needs. */
  protected locks: Plan['locks'] | undefined
  protected timing: StatementTiming | undefined
  readonly #text: string
  #source: Source | undefined
  /** The plan was chosen before EXECUTE computed the values. */
  #isProvisional = false
  #lock = 0
  #waited = false
  /** The number of the transaction's table locks before this statement's. */
  #earlierLocks = -1

  constructor(
    session: QuerySession,
    statement: PreparedStatement,
    values: readonly Value[],
    text: string,
    source?: Source,
  ) {
    this.session = session
    this.statement = statement
    this.values = values
    this.#text = text
    this.#source = source
  }

  /** Reports this execution to the statement monitor. */
  monitor(): void {
    const { database } = this.session
    const statement = this.statement
    statement.counts = database.monitor.countsOf(this.session, statement.text, statement.counts)
    this.timing = new StatementTiming(this.session, statement.counts, this.#text)
  }

  get fields(): readonly Field[] | undefined {
    if (this.statement.fields === undefined) return undefined
    if (this.described === undefined) {
      const plan = this.#claim()
      this.described = plan.fields
    }
    return this.described
  }

  #claim(): Plan {
    if (this.plan === undefined) {
      this.#isProvisional = this.values.length < this.statement.parameterTypes.length
      this.plan = this.session.statementCache.planOf(this.statement, this.#isProvisional ? undefined : this.values)
      this.plan.busy = true
    }
    return this.plan
  }

  /** What the statement names may have changed since it was bound, or planned: it is run by what it means now. */
  protected renew(): void {
    const { statementCache } = this.session
    if (this.#source !== undefined && !statementCache.valid(this.statement)) {
      ;[this.statement, this.values] = this.#source()
      this.#source = undefined
    }
    const statement = statementCache.renewed(this.statement, this.#text)
    if (statement !== this.statement) {
      if (this.statement.lifted !== undefined) this.values = []
      this.statement = statement
    }
    if (this.plan !== undefined && (this.#isProvisional || !statementCache.current(this.plan, statement))) {
      this.plan.busy = false
      this.plan = undefined
    }
    this.#claim()
    // Counting its rows would keep it on a thread that others need.
    const { task, database } = this.session
    if (
      this.timing?.analyzes &&
      database.threads !== undefined &&
      this.plan!.isMovable &&
      placements.get(this.plan!.query) !== 'stays' &&
      task.scheduler.isContended(task)
    )
      this.timing.analyzes = false
    if (this.timing?.analyzes) {
      this.plan!.busy = false
      this.plan = statementCache.planOf(statement, this.values, true)
    }
  }

  /** ROW or WAIT. */
  protected lockTables(): Step {
    while (this.#lockRest() === ROW) {
      if (!this.#waited) return ROW
      // The holder of a lock may have changed the tables, and the new plan may need others.
      this.#waited = false
      this.#lock = 0
      this.locks = undefined
      this.renew()
    }
    return WAIT
  }

  #lockRest(): Step {
    const session = this.session
    const tx = session.block.open()
    requireWritable(session, this.plan!)
    const locks = (this.locks ??= locksFor(session, tx, this.plan!, this.values))
    if (this.#earlierLocks < 0) this.#earlierLocks = tx.lockedTables.length
    else if (this.#lock === 0 && !this.#waited) tx.unlockOutdated(this.#earlierLocks, locks)
    if (this.#lock === 0 && awaitsRebuild(session, this.plan!, locks)) {
      this.#waited = true
      return WAIT
    }
    while (this.#lock < locks.length) {
      const lock = locks[this.#lock]
      const step = tx.lockTable(lock.key, lock.mode)
      if (step === WAIT) {
        session.blocker = tx.blocker
        this.#waited = true
        return WAIT
      }
      this.#lock++
    }
    return admitStatement(session, tx, locks) === WAIT ? WAIT : ROW
  }

  /** From now on the plan may be another portal's. */
  protected releasePlan(): void {
    if (this.plan === undefined) return
    this.plan.busy = false
    this.plan.builder.running = undefined
    this.plan = undefined
  }
}
