/**
 * The running part of a query's portal: steps the plan in slices, and hands its rows to the sink or holds them back.
 *
 * READ COMMITTED starts over with a new snapshot when a join meets a changed row, as long as no row has left.
 */
import { END, floatZero, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { OwnedTransaction } from '../../../transaction/index.ts'
import { Execution, type Operator } from '../../execute/execution.ts'
import { Delete } from '../../execute/modify/modify.ts'
import { MovableRun } from '../../execute/operators/movable.ts'
import { StatementDriver } from '../../execute/statement-driver.ts'
import { ResultRows, textColumn } from '../../execute/vector/result-rows.ts'
import type { Plan } from '../../plan/plan.ts'
import type { Field, RowSink } from '../../session-api.ts'
import type { Value } from '../../types/type.ts'
import type { StoredResult } from '../failover/session-tokens.ts'
import { fixSnapshotFor } from '../transaction/admission.ts'
import { Effects } from '../transaction/statement-undo.ts'
import { HeldRows } from './held-rows.ts'
import { commitOptimistically, isLoneWrite, triesOptimism } from './optimistic-run.ts'
import type { QuerySession } from './planned-portal.ts'
import { noteLongRun, placements } from './query-mover.ts'

const tags = { select: 'SELECT', insert: 'INSERT 0', update: 'UPDATE', delete: 'DELETE', merge: 'MERGE' }

/** Call before each run of a statement. Returns the result to store with its commit token, if any. */
export function beginResult(session: QuerySession, { writes, builder }: Plan): StoredResult | undefined {
  return session.commitTokens.beginStatement(writes || builder.callsVolatile)
}

function slotsDiffer(a: readonly Field[], b: readonly Field[]): boolean {
  for (let i = 0; a !== b && i < a.length; i++) if (a[i].slot !== b[i].slot) return true
  return false
}

export class QueryRun extends StatementDriver {
  readonly tx: OwnedTransaction
  rows = 0
  held: HeldRows | undefined
  isOptimistic = false
  #isLoneWrite = false
  readonly #session: QuerySession
  readonly #plan: Plan
  readonly #values: readonly Value[]
  /** The fields as the sink knows them. */
  readonly #fields: readonly Field[] | undefined
  #stored: StoredResult | undefined
  #movable: MovableRun | undefined
  /** Chosen by the execution's first `pull`. */
  #source: Pick<Operator, 'next'> | undefined
  /** Rows that were sent when the client's last limit was reached. */
  #reported = 0
  /** The snapshot may be uncertain, so rows that leave could not be taken back. */
  #mayBeUncertain = false
  /** Whether rows are held back, which a restart does not change. */
  #holds = false
  /** The task's running time at the first row. */
  #firstRowMicros: number | undefined
  #isFinished = false
  /** The session's counted work when the execution began. */
  #workBefore = floatZero

  constructor(
    session: QuerySession,
    plan: Plan,
    values: readonly Value[],
    fields: readonly Field[] | undefined,
    stored: StoredResult | undefined,
  ) {
    super()
    this.#session = session
    this.#plan = plan
    this.#values = values
    this.#fields = fields && plan.fields && slotsDiffer(fields, plan.fields) ? fields : plan.fields
    this.#stored = stored
    this.tx = session.block.open()
    this.restartPoint = new Effects(session, plan)
    this.#newExecution(session.running === undefined)
  }

  #newExecution(isStatement: boolean): void {
    const session = this.#session
    const plan = this.#plan
    const x = new Execution(plan.registers, this.#values, this.tx, session)
    this.#workBefore = session.work
    this.#source = undefined
    x.isStatement = isStatement
    x.plan = plan
    x.startSlice()
    this.x = session.running = plan.builder.running = x
    for (const reset of plan.resets) reset(x)
    if (session.database.threads === undefined || !plan.isMovable) return
    this.#movable = new MovableRun(x, plan, true)
    if (placements.get(plan.query) === 'streams') this.#movable.startMover(x)
  }

  /** Tells a cluster's transaction what the statement will do. */
  declare(maxRows: number, endsRequest: boolean): void {
    const { tx } = this
    const plan = this.#plan
    if (!plan.builder.hasLockingClause) tx.declare(plan.onlyReads ? 'read only' : 'plain reads')
    plan.operator.expect(maxRows || Number.POSITIVE_INFINITY)
    this.#isLoneWrite = isLoneWrite(this.#session, plan, maxRows === 0 && endsRequest)
    if (this.#isLoneWrite && triesOptimism(plan)) tx.declare('lone write')
    this.isOptimistic = this.x.recordsDraws = tx.run.mode === 'optimistic'
  }

  /** Whether later statements will read at a snapshot that this one has not taken yet. */
  takesTransactionSnapshot(endsRequest: boolean): boolean {
    const { tx } = this
    return (
      tx.snapshot === 0 && tx.isolation !== 'read committed' && (this.#session.block.outlastsCommand || !endsRequest)
    )
  }

  fixSnapshot(now: boolean): Step {
    const step = fixSnapshotFor(this.tx, this.#session.catalog, this.#plan, now)
    if (step === WAIT) this.#session.blocker = this.tx.blocker
    return step
  }

  /** ROW or WAIT. */
  open(maxRows: number, endsRequest: boolean): Step {
    const { operator, builder, fields, estimatedRows, writes } = this.#plan
    if (this.tx.snapshotKind === 'uncertain') {
      const streams = fields !== undefined && (maxRows > 0 ? !writes : estimatedRows > knobs.heldResultRows)
      const isFirst = this.takesTransactionSnapshot(endsRequest)
      const needsCertainty = isFirst || streams || (builder.hasEffects && !writes)
      this.#mayBeUncertain = !needsCertainty && this.tx.isolation === 'read committed'
      if (needsCertainty && this.fixSnapshot(isFirst && builder.hasEffects) === WAIT) return WAIT
    }
    operator.open(this.x)
    return ROW
  }

  /** As `Portal.run`, up to the plan's last row. */
  pull(sink: RowSink, maxRows: number): Step {
    const { x, tx, rows: started } = this
    const session = this.#session
    const { fields, writes, builder } = this.#plan
    const keepsAll = this.isOptimistic || (maxRows > 0 ? writes : builder.reruns)
    if (started === 0 && (keepsAll || (maxRows === 0 && builder.locksRows))) this.#holds = true
    session.running = x
    if (this.held?.admit() === WAIT) return WAIT
    for (let count = 0; ;) {
      const isUnseen = this.rows === 0 || this.#holds
      this.#source ??= this.#sourceFor(sink, maxRows)
      const step = this.step(this.#source, isUnseen, isUnseen && tx.isolation === 'read committed')
      if (step === WAIT) session.blocker = x.blocker
      if (step !== ROW) return step
      if (fields === undefined) continue
      this.#stored?.add(x.r, fields, session.types)
      if (this.rows++ === 0) {
        this.#firstRowMicros = session.task.usedMicros
        this.#holds ||= this.#mayBeUncertain && tx.snapshotKind === 'uncertain'
      }
      const row = this.#fields === fields ? x.r : this.#placed(x.r, fields)
      if (this.#holds) {
        const added = (this.held ??= new HeldRows(x, this.#fields!)).add(row, keepsAll, builder.locksRows)
        if (added !== ROW) return added === WAIT ? WAIT : this.#overflow(sink, this.held)
      } else {
        const room = sink.row(row)
        if (++count === maxRows) {
          this.#reported = this.rows
          return ROW
        }
        if (!room) return YIELD
      }
      if ((this.rows - started) % x.pace === 0 && x.spent) return YIELD
    }
  }

  #sourceFor(sink: RowSink, maxRows: number): Pick<Operator, 'next'> {
    const { operator, fields, builder, estimatedRows } = this.#plan
    const streams = maxRows === 0 && !this.#holds && !this.#mayBeUncertain && this.#stored === undefined
    const isLong = estimatedRows >= knobs.minVectorEntries && fields !== undefined && !builder.hasEffects
    const source =
      streams && isLong && sink.takesSlices && operator.hasBatches
        ? new ResultRows(operator, fields.map(textColumn))
        : operator
    this.x.readsAllRows = maxRows === 0
    if (this.#movable !== undefined) this.#movable.source = source
    return this.#movable ?? source
  }

  /** Returns a row in the slots that the sink expects. */
  #placed(registers: readonly Value[], fields: readonly Field[]): Value[] {
    const out: Value[] = []
    for (let i = 0; i < fields.length; i++) out[this.#fields![i].slot] = registers[fields[i].slot]
    return out
  }

  /** Too many rows are held. A write spills the rest, and a query streams them at a certain snapshot. */
  #overflow(sink: RowSink, held: HeldRows): Step {
    const { tx } = this
    if (this.#plan.writes && this.#plan.builder.locksRows && tx.isolation === 'read committed') {
      held.beginOverflow()
      return YIELD
    }
    if (this.#mayBeUncertain && tx.snapshot !== 0 && tx.snapshotKind === 'uncertain') this.restart()
    else held.flush(sink)
    this.held = undefined
    if (this.#mayBeUncertain) tx.fixSnapshot(false)
    this.#holds = this.#mayBeUncertain = false
    return YIELD
  }

  get tag(): string {
    const { command } = this.#plan
    return `${tags[command]} ${command === 'select' ? this.rows - this.#reported : this.x.affected}`
  }

  /** The row count for the statement monitor. */
  get processed(): number {
    return this.#plan.command === 'select' ? this.rows : this.#isFinished ? this.x.affected : 0
  }

  /** Follows the checks, and commits an optimistic run: END or WAIT. */
  finish(): Step {
    const session = this.#session
    const plan = this.#plan
    if (this.#stored !== undefined) this.#stored.tag = this.tag
    if (this.isOptimistic && commitOptimistically(session, plan) === WAIT) return WAIT
    if (this.#isLoneDelete()) this.tx.declare('lone delete')
    this.#endOptimism()
    session.block.noteSeen(this.tx.snapshot)
    plan.operator.close(this.x)
    this.#isFinished = true
    const micros = session.task.usedMicros - (this.#firstRowMicros ?? Number.POSITIVE_INFINITY)
    if (micros > knobs.minMovedMicros && plan.isMovable) noteLongRun(session, plan.query, micros, this.rows)
    return END
  }

  #isLoneDelete(): boolean {
    const { operator, query } = this.#plan
    if (!this.#isLoneWrite || this.isOptimistic || query.ctes.length > 0) return false
    return operator instanceof Delete && !operator.reliesOnLocks(this.x)
  }

  #endOptimism(): void {
    if (this.isOptimistic) this.tx.run.mode = 'normal'
    this.isOptimistic = false
  }

  protected closeExecution(isRestart: boolean): void {
    this.#endOptimism()
    this.#movable?.close()
    this.held?.close()
    this.x.abandonSubplans()
    if (!this.#isFinished) this.#plan.operator.close(this.x)
    // Other statements may have run while the client paused.
    const isAlone = this.#reported === 0
    this.#plan.builder.observed.noteRun(
      isAlone ? this.#session.work - this.#workBefore : 0,
      isAlone && this.#isFinished,
    )
    this.x.release()
    if (isRestart) this.#session.procedures.abandon()
    else if (this.rows > 0) this.#session.block.noteSeen(this.tx.snapshot)
  }

  protected reopen(): void {
    this.#stored = beginResult(this.#session, this.#plan)
    this.held = undefined
    this.rows = 0
    this.tx.startStatement('again')
    if (!this.#mayBeUncertain) this.tx.fixSnapshot(false)
    this.#newExecution(false)
    this.#plan.operator.open(this.x)
  }
}
