/**
 * A portal over a plan: begins the statement, runs the operators in slices, hands rows to the sink.
 *
 * READ COMMITTED starts over with a new snapshot when a join meets a changed row, as long as no row has left.
 */

import { DbError, END, knobs, leaveWorker, leaveWorkerNow, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { type OwnedTransaction, rerunStatement } from '../../../transaction/index.ts'
import { runChecks } from '../../execute/constraints/checks.ts'
import { Execution, suspended } from '../../execute/execution.ts'
import { type Mover, QueryStart } from '../../execute/operators/movable.ts'
import { KeptRows } from '../../execute/operators/row-store.ts'
import { admitStatement } from '../../execute/participant.ts'
import { locksFor } from '../../plan/partition-reach.ts'
import type { Plan } from '../../plan/plan.ts'
import type { Field, Portal, RowSink } from '../../session-api.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { CallContext, RoutineContext, StatementLifecycle } from '../contexts.ts'
import type { StoredResult } from '../failover/session-tokens.ts'
import type { PreparedStatement } from '../statements/prepared-statement.ts'
import { StatementTiming } from '../statements/statement-monitor.ts'
import { fixSnapshotFor } from '../transaction/admission.ts'
import { boundStaleness } from '../transaction/staleness.ts'
import { Effects } from '../transaction/statement-undo.ts'
import { commitOptimistically, isLoneWrite, needsNormalRun } from './optimistic-run.ts'
import { relyOnWritten, requirePresentPolicies, requireWritable } from './plan-locks.ts'
import { noteLongRun, placements } from './query-mover.ts'

const tags = { select: 'SELECT', insert: 'INSERT 0', update: 'UPDATE', delete: 'DELETE', merge: 'MERGE' }

type State =
  | 'new'
  | 'bound'
  | 'locking'
  | 'opening'
  | 'running'
  | 'checking'
  | 'validating'
  | 'delivering'
  | 'committing'
  | 'done'

/** Binds the client's own statement, for a portal whose template (statements/lists.ts) has become invalid. */
type Source = () => [PreparedStatement, readonly Value[]]

const isLostConflict = (error: unknown): boolean =>
  error instanceof DbError && (error.code === 'serialization_failure' || error.code === 'deadlock_detected')

const valuesOf = (registers: readonly Value[], fields: readonly Field[]): Value[] =>
  fields.map(({ slot }) => registers[slot])

export class QueryPortal implements Portal {
  readonly copy = undefined
  tag = ''
  readonly held: boolean = false
  /** When execution began, on the monotonic clock; 0 before. */
  startedMicros = 0
  #statement: PreparedStatement
  readonly #session: StatementLifecycle & CallContext & RoutineContext
  #values: readonly Value[]
  readonly #last: boolean
  readonly #text: string
  #source: Source | undefined
  #plan: Plan | undefined
  /** The plan was chosen before EXECUTE computed the values. */
  #isProvisional = false
  /** As they were asked for first: whoever takes rows may have noted the slots. */
  #fields: readonly Field[] | undefined
  /** Slots of the plan that is run, when they are others. */
  #moved: readonly number[] | undefined
  #x: Execution | undefined
  #tx: OwnedTransaction | undefined
  #state: State = 'new'
  #rows = 0
  /** Rows that were sent when the client's last limit was reached. */
  #reported = 0
  /** Rows that leave when all are there: of a change that the client takes some at a time, of a plan that may start over. */
  #kept: Value[][] | undefined
  #heldBytes = 0
  /** The rows after `#kept` of a change that may still restart. They spill to disk, if there is one. */
  #overflow: KeptRows | undefined
  /** The snapshot may be uncertain, so rows that leave could not be taken back. */
  #mayBeUncertain = false
  /** The client's row limit is reached, but the snapshot has still to be taken. */
  #isPausing = false
  #lock = 0
  /** The plan's table locks that this execution needs. */
  #locks: Plan['locks'] | undefined
  #waited = false
  #optimistic = false
  #effects: Effects | undefined
  /** Gives the transaction this statement's snapshot again. */
  #resume: (() => void) | undefined
  #checks: Generator<Step, void, void> | undefined
  #timer: { cancel(): void } | undefined
  #timing: StatementTiming | undefined
  #affected = 0
  #stored: StoredResult | undefined
  #mover: Mover | undefined
  /** Set while the query may get a mover. */
  #began: QueryStart | undefined
  /** The task's running time at the first row. */
  #firstRowMicros = Number.POSITIVE_INFINITY

  constructor(
    session: StatementLifecycle & CallContext & RoutineContext,
    statement: PreparedStatement,
    values: readonly Value[],
    last: boolean,
    text: string,
    source?: Source,
  ) {
    this.#source = source
    this.#session = session
    this.#statement = statement
    this.#values = values
    this.#last = last
    this.#text = text
  }

  /** Reports this execution to the statement monitor. */
  monitor(): void {
    const { database } = this.#session
    const statement = this.#statement
    statement.counts = database.monitor.countsOf(this.#session, statement.text, statement.counts)
    this.#timing = new StatementTiming(this.#session, statement.counts, this.#text)
  }

  get statement(): PreparedStatement {
    return this.#statement
  }

  get fields(): readonly Field[] | undefined {
    if (this.#statement.fields === undefined) return undefined
    if (this.#fields === undefined) {
      const plan = this.#claim()
      this.#fields = plan.fields
    }
    return this.#fields
  }

  #claim(): Plan {
    if (this.#plan === undefined) {
      this.#isProvisional = this.#values.length < this.#statement.parameterTypes.length
      this.#plan = this.#session.statementCache.planOf(this.#statement, this.#isProvisional ? undefined : this.#values)
      this.#plan.busy = true
    }
    return this.#plan
  }

  /** What the statement names may have changed since it was bound, or planned: it is run by what it means now. */
  #renew(): void {
    const { statementCache } = this.#session
    if (this.#source !== undefined && !statementCache.valid(this.#statement)) {
      ;[this.#statement, this.#values] = this.#source()
      this.#source = undefined
    }
    const statement = statementCache.renewed(this.#statement, this.#text)
    if (statement !== this.#statement) {
      if (this.#statement.lifted !== undefined) this.#values = []
      this.#statement = statement
    }
    if (this.#plan !== undefined && (this.#isProvisional || !statementCache.current(this.#plan, statement))) {
      this.#plan.busy = false
      this.#plan = undefined
    }
    this.#claim()
    // Counting its rows would keep it on a thread that others need.
    const { task, database } = this.#session
    if (
      this.#timing?.analyzes &&
      database.threads !== undefined &&
      this.#plan!.isMovable &&
      placements.get(this.#plan!.query) !== 'stays' &&
      task.scheduler.isContended(task)
    )
      this.#timing.analyzes = false
    if (this.#timing?.analyzes) {
      this.#plan!.busy = false
      this.#plan = statementCache.planOf(statement, this.#values, true)
    }
    const { fields } = this.#plan!
    this.#moved =
      this.#fields !== undefined && fields?.some((f, i) => f.slot !== this.#fields![i].slot)
        ? fields.map((f) => f.slot)
        : undefined
  }

  /** A row as the sink was told that it comes. */
  #placed(registers: readonly Value[], moved: readonly number[]): Value[] {
    const out: Value[] = []
    this.#fields!.forEach((f, i) => {
      out[f.slot] = registers[moved[i]]
    })
    return out
  }

  run(sink: RowSink, maxRows: number): Step {
    const session = this.#session
    try {
      if (this.#resume !== undefined) this.#takeUp(this.#resume)
      let step = this.#isPausing ? ROW : this.#advance(sink, maxRows)
      if (step === ROW && this.#state === 'running' && this.#plan!.locks.length > 0 && this.#x!.tx.snapshot === 0) {
        step = this.#fixSnapshot(true)
        this.#isPausing = step === WAIT
      }
      if (step === END) this.#release()
      else if (step === ROW) this.#setAside()
      // It may wait for a table lock before its execution starts.
      else this.#timing?.start()
      return step
    } catch (error) {
      if (this.#optimistic && needsNormalRun(error, this.#state === 'validating')) {
        this.#restart()
        return this.run(sink, maxRows)
      }
      // These rows would have left before the error.
      if (
        this.#plan?.command === 'select' &&
        !this.#plan.writes &&
        !this.#plan.builder.locksRows &&
        this.#state === 'running'
      )
        for (const row of this.#kept ?? []) sink.row(row)
      if (this.#rows === 0 && isLostConflict(error) && !this.#plan?.builder.callsVolatile) this.#tx?.discardReads()
      if (error === leaveWorker) this.#statement.leavesWorker = this.#statement.query
      // The ordering thread counts the execution.
      if (error === leaveWorker || error === leaveWorkerNow) this.#timing = undefined
      this.#timing?.start()
      this.#release(error)
      if (session.cancelled !== undefined && error === session.cancelled) session.cancelled = undefined
      throw error
    }
  }

  /** The client has the rows that it asked for, and may run other statements, or rest, before it asks for more. */
  #setAside(): void {
    this.#timing?.pause()
    this.#timer?.cancel()
    this.#resume = this.#x!.tx.suspendStatement()
  }

  #takeUp(resume: () => void): void {
    this.#timing?.start()
    this.#session.block.requireLive()
    this.#session.timeouts.busy()
    this.#resume = undefined
    this.#timer = this.#session.timeout.start()
    resume()
  }

  #advance(sink: RowSink, maxRows: number): Step {
    const session = this.#session
    this.#x?.startSlice()
    if (this.#state === 'new') {
      this.#state = 'bound'
      if (this.#statement.text.length > knobs.longStatementLength) return YIELD
    }
    if (this.#state === 'bound') {
      this.#begin()
      this.#state = 'locking'
      if (this.#statement.text.length > knobs.longStatementLength) return YIELD
    }
    if (this.#state === 'locking') {
      for (;;) {
        const step = this.#lockTables()
        if (step !== ROW) return step
        if (!this.#waited) break
        // What was waited for may have changed the tables, and lead to others.
        this.#waited = false
        this.#lock = 0
        this.#locks = undefined
        this.#renew()
      }
      this.#start(maxRows)
    }
    if (this.#state === 'opening' && this.#open(maxRows) === WAIT) return WAIT
    if (this.#state === 'running') {
      const { writes, fields, builder } = this.#plan!
      const keepsAll = this.#optimistic || (maxRows > 0 ? writes : builder.reruns)
      if ((keepsAll || (maxRows === 0 && builder.locksRows)) && fields !== undefined && this.#rows === 0)
        this.#kept ??= []
      const step = this.#pull(sink, maxRows, keepsAll)
      if (step !== END) return step
      this.#state = 'checking'
    }
    if (this.#state === 'checking') {
      if (this.#takesTransactionSnapshot && this.#fixSnapshot(true) === WAIT) return WAIT
      const step = this.#afterStatement()
      if (step !== END) return step
      if (this.#stored !== undefined) this.#stored.tag = this.#commandTag()
      this.#state = 'validating'
    }
    if (this.#state === 'validating') {
      if (this.#optimistic && commitOptimistically(session, this.#plan!) === WAIT) return WAIT
      this.#endOptimism()
      this.#finish()
      this.#state = this.#kept === undefined ? 'committing' : 'delivering'
    }
    if (this.#state === 'delivering') {
      const rows = this.#kept!
      for (let count = 1; this.#reported < rows.length; count++) {
        const room = sink.row(rows[this.#reported++])
        if (count === maxRows) return ROW
        if (!room) return YIELD
      }
      const step = this.#overflow === undefined ? END : this.#deliverOverflow(sink, this.#overflow)
      if (step !== END) return step
      this.#state = 'committing'
    }
    if (this.#state === 'committing') {
      if (this.#last) {
        const step = session.block.finishImplicit()
        if (step === WAIT) return WAIT
      }
      this.#state = 'done'
    }
    return END
  }

  /** Holds a row back. Returns false once the rows are too many, and have to leave or be computed again. */
  #hold(registers: readonly Value[], keepsAll: boolean): boolean {
    const { fields, builder } = this.#plan!
    const row: Value[] = []
    for (const { slot } of this.#fields ?? fields!) row[slot] = registers[slot]
    this.#kept!.push(row)
    if (keepsAll || builder.locksRows) this.#x!.grow(48 + 16 * row.length)
    if (keepsAll) return true
    this.#heldBytes += 48
    for (const { slot } of this.#fields ?? fields!) this.#heldBytes += valueBytes(row[slot])
    return this.#heldBytes < (builder.locksRows ? knobs.heldLockedBytes : knobs.heldResultBytes)
  }

  #deliverOverflow(sink: RowSink, rows: KeptRows): Step {
    const x = this.#x!
    const fields = this.#fields ?? this.#plan!.fields!
    const registers: Value[] = []
    while (this.#reported < this.#rows) {
      const row = rows.find(x, this.#reported - this.#kept!.length)
      if (row === undefined) return this.#awaitOverflow()
      for (let i = 0; i < row.length; i++) registers[fields[i].slot] = row[i]
      this.#reported++
      if (!sink.row(registers) || (this.#reported % x.pace === 0 && x.spent)) return YIELD
    }
    return END
  }

  #awaitOverflow(): Step {
    this.#session.blocker = this.#overflow
    return WAIT
  }

  #dropOverflow(): void {
    this.#overflow?.close(this.#x!)
    this.#overflow = undefined
  }

  #stream(sink: RowSink): void {
    const tx = this.#tx!
    const { writes, builder, fields } = this.#plan!
    if (writes && builder.locksRows && tx.isolation === 'read committed') {
      this.#overflow = new KeptRows(fields!.map(({ type }) => type))
      return
    }
    if (this.#mayBeUncertain && tx.snapshot !== 0 && tx.snapshotKind === 'uncertain') this.#restart()
    else for (const row of this.#kept!) sink.row(row)
    this.#kept = undefined
    if (this.#mayBeUncertain) tx.fixSnapshot(false)
    this.#mayBeUncertain = false
  }

  /** Whether later statements will read at a snapshot that this one has not taken yet. */
  get #takesTransactionSnapshot(): boolean {
    const tx = this.#tx!
    const { syncFollows } = this.#session
    const { outlastsCommand: inBlock } = this.#session.block
    return tx.snapshot === 0 && tx.isolation !== 'read committed' && (inBlock || !(this.#last || syncFollows))
  }

  #fixSnapshot(now: boolean): Step {
    const tx = this.#tx!
    const step = fixSnapshotFor(tx, this.#session.catalog, this.#plan!, now)
    if (step === WAIT) this.#session.blocker = tx.blocker
    return step
  }

  #open(maxRows: number): Step {
    const x = this.#x!
    const { operator, builder, fields, estimatedRows, writes } = this.#plan!
    if (this.#tx!.snapshotKind === 'uncertain') {
      const streams = fields !== undefined && (maxRows > 0 ? !writes : estimatedRows > knobs.heldResultRows)
      const isFirst = this.#takesTransactionSnapshot
      const needsCertainty = isFirst || streams || (builder.hasEffects && !writes)
      this.#mayBeUncertain = !needsCertainty && x.tx.isolation === 'read committed'
      if (needsCertainty && this.#fixSnapshot(isFirst && builder.hasEffects) === WAIT) return WAIT
    }
    operator.open(x)
    this.#state = 'running'
    return ROW
  }

  #begin(): void {
    const session = this.#session
    this.#timer = session.timeout.start()
    session.block.open()
    this.#renew()
  }

  #lockTables(): Step {
    const session = this.#session
    const tx = session.block.open()
    requireWritable(session, this.#plan!)
    const locks = (this.#locks ??= locksFor(session, tx, this.#plan!, this.#values))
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

  #start(maxRows: number): void {
    const session = this.#session
    const plan = this.#plan!
    this.#beginResult()
    session.startStatement()
    if (plan.builder.policyReadsRows !== undefined) requirePresentPolicies(session, plan)
    else if (session.cachedSettings.maxStaleness > 0 && !plan.writes) boundStaleness(session, plan.locks)
    session.systemRows.refresh()
    const tx = session.block.open()
    relyOnWritten(session, plan, this.#locks)
    if (this.#timing?.analyzes) this.#timing.analyze(plan)
    const x = new Execution(plan.registers, this.#values, tx, session)
    x.isStatement = session.running === undefined
    x.startSlice()
    this.startedMicros = x.sliceStarted
    this.#timing?.start(this.startedMicros)
    plan.builder.running = x
    session.running = x
    this.#effects = new Effects(session, plan)
    for (const reset of plan.resets) reset(x)
    this.#x = x
    this.#tx = tx
    this.#noteStart()
    this.#rows = 0
    if (tx.isRemote()) {
      if (!plan.builder.hasLockingClause) tx.declare(plan.onlyReads ? 'read only' : 'plain reads')
      plan.operator.expect(maxRows || Number.POSITIVE_INFINITY)
      if (isLoneWrite(session, plan, maxRows === 0 && (this.#last || session.syncFollows))) tx.declare('lone write')
      this.#optimistic = x.recordsDraws = tx.run.mode === 'optimistic'
    }
    this.#state = 'opening'
  }

  #noteStart(): void {
    const session = this.#session
    const { isMovable, query } = this.#plan!
    if (session.database.threads === undefined || !isMovable) return
    this.#began = new QueryStart(session, this.#tx!.statement)
    if (placements.get(query) === 'streams') this.#startMover()
  }

  #startMover(): void {
    this.#mover = this.#session.moverFor(this.#plan!, this.#began!, true)
    this.#began = undefined
  }

  #beginResult(): void {
    const { writes, builder } = this.#plan!
    this.#stored = this.#session.commitTokens.beginStatement(writes || builder.callsVolatile)
  }

  #endOptimism(): void {
    if (this.#optimistic) this.#x!.tx.run.mode = 'normal'
    this.#optimistic = false
  }

  #pull(sink: RowSink, maxRows: number, keepsAll: boolean): Step {
    const x = this.#x!
    const { operator, fields } = this.#plan!
    this.#session.running = x
    if (this.#overflow?.waiting) return this.#awaitOverflow()
    let count = 0
    const started = this.#rows
    for (;;) {
      let step: Step
      const unseen = this.#rows === 0 || this.#kept !== undefined
      x.tx.run.rerunnable = unseen && x.tx.isolation === 'read committed'
      try {
        step = this.#mover === undefined ? operator.next(x) : this.#mover.next(x)
        x.tx.run.rerunnable = false
      } catch (error) {
        x.tx.run.rerunnable = false
        if (error === suspended) step = x.suspendedStep
        else if (error === rerunStatement && unseen) {
          this.#restart()
          return YIELD
        } else if (error === rerunStatement) {
          throw new DbError('serialization_failure', 'could not serialize access due to concurrent update', {
            hint: 'The transaction might succeed if retried.',
          })
        } else throw error
      }
      if (step === ROW) {
        if (fields === undefined) continue
        if (this.#rows === 0) this.#firstRowMicros = this.#session.task.usedMicros
        this.#stored?.add(x.r, fields, this.#session.types)
        if (this.#rows++ === 0 && this.#mayBeUncertain && this.#tx!.snapshotKind === 'uncertain') this.#kept ??= []
        const row = this.#moved === undefined ? x.r : this.#placed(x.r, this.#moved)
        if (this.#kept === undefined) {
          const room = sink.row(row)
          if (++count === maxRows) {
            this.#reported = this.#rows
            return ROW
          }
          if (!room) return YIELD
        } else if (this.#overflow !== undefined) {
          this.#overflow.push(x, valuesOf(row, this.#fields ?? fields))
          if (this.#overflow.overflows(x)) return this.#awaitOverflow()
        } else if (!this.#hold(row, keepsAll)) {
          this.#stream(sink)
          return YIELD
        }
        if ((this.#rows - started) % x.pace === 0 && x.spent) return YIELD
        continue
      }
      if (step === WAIT) this.#session.blocker = x.blocker
      else if (step === YIELD && this.#rows === 0 && this.#began !== undefined) this.#startMover()
      return step
    }
  }

  /** Runs the statement again from the start: nothing of it has been seen, its locks stay. */
  #restart(): void {
    const session = this.#session
    const tx = session.block.open()
    const x = this.#x!
    this.#endOptimism()
    this.#checks = undefined
    this.#state = 'running'
    this.#plan!.operator.close(x)
    x.release()
    this.#mover?.close()
    this.#mover = undefined
    session.procedures.abandon()
    this.#effects!.takeBack()
    this.#beginResult()
    if (this.#kept !== undefined) this.#kept = []
    this.#rows = 0
    this.#heldBytes = 0
    this.#dropOverflow()
    tx.startStatement('again')
    if (!this.#mayBeUncertain) tx.fixSnapshot(false)
    const fresh = new Execution(this.#plan!.registers, this.#values, tx, session)
    fresh.startSlice()
    for (const reset of this.#plan!.resets) reset(fresh)
    this.#plan!.builder.running = fresh
    session.running = fresh
    this.#x = fresh
    this.#noteStart()
    this.#plan!.operator.open(fresh)
  }

  #afterStatement(): Step {
    const x = this.#x!
    if (x.afterStatement.length === 0) return END
    this.#checks ??= runChecks(x)
    return this.#checks.next().value ?? END
  }

  #finish(): void {
    const x = this.#x!
    const plan = this.#plan!
    this.#session.block.noteSeen(x.tx.snapshot)
    plan.operator.close(x)
    if (this.#tx!.prefersOrderingThread) this.#statement.leavesWorker = this.#statement.query
    const micros = this.#session.task.usedMicros - this.#firstRowMicros
    if (micros > knobs.minMovedMicros && plan.isMovable) noteLongRun(this.#session, plan.query, micros, this.#rows)
    this.#affected = x.affected
    this.tag = this.#commandTag()
  }

  #commandTag(): string {
    const { command } = this.#plan!
    return `${tags[command]} ${command === 'select' ? this.#rows - this.#reported : this.#x!.affected}`
  }

  #release(error?: unknown): void {
    const rows = this.#plan?.command === 'select' ? this.#rows : this.#affected
    this.#timing?.end(rows, error, this.#plan, this.#values)
    this.#timing = undefined
    this.#endOptimism()
    this.#timer?.cancel()
    this.#timer = undefined
    this.#checks?.return()
    this.#mover?.close()
    this.#began = undefined
    this.#dropOverflow()
    this.#effects?.end()
    if (this.#x !== undefined && this.#rows > 0) this.#session.block.noteSeen(this.#x.tx.snapshot)
    const plan = this.#plan
    if (plan !== undefined) {
      if (this.#x !== undefined && this.#state !== 'done' && this.#state !== 'committing') plan.operator.close(this.#x)
      this.#x?.release()
      plan.busy = false
      plan.builder.running = undefined
    }
    // From now on it may be another portal's.
    this.#plan = undefined
    this.#state = 'done'
    this.#x = this.#tx = undefined
  }

  ready(): Promise<void> {
    const wait = this.#session.ready()
    return this.#timing?.watch(wait) ?? wait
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
