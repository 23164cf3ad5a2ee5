/**
 * Plans that are run for a routine, a command or a cursor, rather than for a client that takes the rows as they come.
 *
 * Under READ COMMITTED a plan starts over, with a newer snapshot, when it meets a row that was changed meanwhile and has not
 * given any.
 *
 * Not here: clients' queries (query-portal.ts), cursors (cursor.ts).
 */
import { END, floatZero, ROW, type Step } from '../../../base/index.ts'
import type { Transaction } from '../../../transaction/index.ts'
import { Account, Execution } from '../../execute/execution.ts'
import { MovableRun } from '../../execute/operators/movable.ts'
import { StatementDriver } from '../../execute/statement-driver.ts'
import type { Plan } from '../../plan/plan.ts'
import type { Field } from '../../session-api.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { StatementContext } from '../contexts.ts'
import { Effects } from '../transaction/statement-undo.ts'

export interface PlanResult {
  readonly rows: readonly (readonly Value[])[]
  /** Rows that came out, kept or not. */
  readonly count: number
  /** Rows that it has changed. */
  readonly affected: number
}

/** A plan that is run a step at a time. Its tables are locked, and its statement has begun. */
export class PlanRun extends StatementDriver {
  readonly #session: StatementContext
  readonly #plan: Plan
  readonly #values: readonly Value[]
  /** False for a part of the running statement: only that statement as a whole may start over. */
  isStatement = true
  /** Whether it took its own snapshot, and may take a newer one until it returns a row. */
  readonly #ownsSnapshot: boolean
  #movable: MovableRun | undefined
  #closed = false
  /** The loop has had its turn since the last step. */
  #rested = true
  #work = floatZero
  #hasEnded = false

  /** @param rowGoal see `Operator.rowGoal`; a cursor may stop after any row */
  constructor(session: StatementContext, plan: Plan, values: readonly Value[], rowGoal = 1, ownsSnapshot = false) {
    super()
    this.#ownsSnapshot = ownsSnapshot
    if (plan.builder.clustered) plan.operator.expect(rowGoal)
    this.#session = session
    this.#plan = plan
    this.#values = values
    plan.busy = true
    try {
      this.x = this.#begin(session.transaction())
    } catch (error) {
      plan.busy = false
      throw error
    }
  }

  #begin(tx: Transaction): Execution {
    const session = this.#session
    const { builder, registers, resets, operator } = this.#plan
    const x = new Execution(registers, this.#values, tx, session)
    x.plan = this.#plan
    x.transitions = session.procedures.transitions
    builder.running = x
    session.systemRows.refresh()
    for (const reset of resets) reset(x)
    if (this.#plan.isMovable) this.#movable = new MovableRun(x, this.#plan, this.#ownsSnapshot)
    operator.open(x)
    return x
  }

  /** As operators' `next`; what WAIT waits for is the session's blocker. See `StatementDriver.step`. */
  next(isUnseen = true): Step {
    const session = this.#session
    const { x } = this
    const { tx } = x
    const { running, work } = session
    if (this.#rested) x.startSlice()
    // Others may have run while something was waited for.
    session.running = x
    this.#plan.builder.running = x
    const rerunnable = this.isStatement ? isUnseen && tx.isolation === 'read committed' : tx.run.rerunnable
    try {
      const step = this.step(this.#movable ?? this.#plan.operator, isUnseen, rerunnable)
      this.#rested = step !== ROW
      this.#hasEnded = step === END
      if (this.#rested) session.blocker = x.blocker
      return step
    } finally {
      session.running = running
      this.#work += session.work - work
    }
  }

  protected closeExecution(): void {
    this.#movable?.close()
    this.#plan.operator.close(this.x)
    this.#plan.builder.observed.noteRun(this.#work, this.#hasEnded)
    this.#work = 0
    this.x.release()
  }

  protected reopen(): void {
    this.x.tx.startStatement('again')
    this.x = this.#begin(this.x.tx)
  }

  /** Another may run the plan from now on. */
  override close(): void {
    if (this.#closed) return
    this.#closed = true
    super.close()
    this.#plan.busy = false
  }
}

/**
 * Runs a plan to its end.
 *
 * @param fields the columns that are wanted; none: rows are only counted
 * @param looks whether it is a statement of its own, which sees what came before it
 * @param most it ends after so many rows
 */
export function* runPlan(
  session: StatementContext,
  plan: Plan,
  fields: readonly Field[],
  values: readonly Value[],
  looks = true,
  most = Infinity,
): Generator<Step, PlanResult, void> {
  const tx = session.transaction()
  if (looks) tx.startStatement()
  // A stable function shares its caller's snapshot, so they restart together.
  const isStatement = looks || !tx.run.rerunnable
  const restartPoint = isStatement && tx.isolation === 'read committed' ? new Effects(session, plan) : undefined
  const run = new PlanRun(session, plan, values, most, looks)
  run.isStatement = isStatement
  run.restartPoint = restartPoint
  try {
    // A restart replaces the execution, and its rows are discarded.
    for (let { x } = run; ; x = run.x) {
      x.readsAllRows = most === Infinity
      const rows: Value[][] = []
      let count = 0
      let memory: Account | undefined
      for (let step = run.next(); step !== END && run.x === x; step = run.next()) {
        if (step !== ROW) {
          yield step
          continue
        }
        count++
        if (fields.length === 0) continue
        if (rows.push(rowOf(x, fields)) > 1) {
          x.grow(48 + 16 * fields.length)
          memory ??= Account.unlimited(session)
          for (const { slot } of fields) memory.grow(valueBytes(x.r[slot]))
        }
        if (count === most) break
      }
      memory?.release()
      for (let step: Step; run.x === x && (step = run.check(true)) !== END;) yield step
      if (run.x !== x) continue
      if (plan.fields?.length !== 0) return { rows, count, affected: x.affected }
      // Rows without columns are still rows.
      x.grow(8 * count)
      return { rows: new Array(Math.min(count, most)).fill([]), count, affected: x.affected }
    }
  } finally {
    run.close()
  }
}

function rowOf({ r }: Execution, fields: readonly Field[]): Value[] {
  return fields.map(({ slot }) => r[slot])
}
