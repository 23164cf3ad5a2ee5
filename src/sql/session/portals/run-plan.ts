/**
 * Plans that are run for a routine, a command or a cursor, rather than for a client that takes the rows as they come.
 *
 * Under READ COMMITTED a plan starts over, with a newer snapshot, when it meets a row that was changed meanwhile and has not
 * given any.
 *
 * Not here: clients' queries (query-portal.ts), cursors (cursor.ts).
 */
import { END, ROW, type Step, YIELD } from '../../../base/index.ts'
import { rerunStatement, type Transaction } from '../../../transaction/index.ts'
import { runChecks } from '../../execute/constraints/checks.ts'
import { Account, Execution, suspended } from '../../execute/execution.ts'
import { type Mover, QueryStart } from '../../execute/operators/movable.ts'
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
export class PlanRun {
  readonly #session: StatementContext
  readonly #plan: Plan
  readonly #values: readonly Value[]
  x: Execution
  /** False for a part of the running statement: only that statement as a whole may start over. */
  isStatement = true
  /** Whether it took its own snapshot, and may take a newer one until it returns a row. */
  ownsSnapshot = false
  #mover: Mover | undefined
  /** Set while the query may get a mover. */
  #began: QueryStart | undefined
  /** The loop has had its turn since the last step. */
  #rested = true

  /**
   * @param rowGoal see `Operator.rowGoal`; a cursor may stop after any row
   * @param tx a read-only transaction to read in, instead of the session's
   */
  constructor(
    session: StatementContext,
    plan: Plan,
    values: readonly Value[],
    rowGoal = 1,
    tx = session.transaction(),
  ) {
    if (plan.builder.clustered) plan.operator.expect(rowGoal)
    this.#session = session
    this.#plan = plan
    this.#values = values
    plan.busy = true
    try {
      this.x = this.#begin(tx)
    } catch (error) {
      plan.busy = false
      throw error
    }
  }

  #begin(tx: Transaction): Execution {
    const session = this.#session
    const { builder, registers, resets, operator } = this.#plan
    const x = new Execution(registers, this.#values, tx, session)
    x.transitions = session.procedures.transitions
    builder.running = x
    session.systemRows.refresh()
    for (const reset of resets) reset(x)
    this.#began = this.#plan.isMovable && tx === session.block.tx ? new QueryStart(session, tx.statement) : undefined
    operator.open(x)
    return x
  }

  /** As operators' `next`; what WAIT waits for is the session's blocker. Raises `rerunStatement`. */
  next(mayRestart = true): Step {
    const session = this.#session
    const { x } = this
    const { tx } = x
    const { running } = session
    const { rerunnable } = tx.run
    if (this.#rested) x.startSlice()
    // Others may have run while something was waited for.
    session.running = x
    this.#plan.builder.running = x
    if (this.isStatement) tx.run.rerunnable = mayRestart && tx.isolation === 'read committed'
    let step: Step
    try {
      step = this.#mover === undefined ? this.#plan.operator.next(x) : this.#mover.next(x)
    } catch (error) {
      if (error !== suspended) throw error
      step = x.suspendedStep
    } finally {
      session.running = running
      tx.run.rerunnable = rerunnable
    }
    if (this.#began !== undefined && (step === ROW || step === YIELD)) {
      if (step === YIELD) this.#mover = session.moverFor(this.#plan, this.#began, this.ownsSnapshot)
      this.#began = undefined
    }
    this.#rested = step !== ROW
    if (this.#rested) session.blocker = x.blocker
    return step
  }

  /** What is left to be done at the statement's end. */
  finish(): Generator<Step, void, void> {
    return runChecks(this.x)
  }

  /** After `rerunStatement`, once what it has written is taken back. */
  restart(): void {
    this.#mover?.close()
    this.#mover = undefined
    this.#plan.operator.close(this.x)
    this.x.tx.startStatement('again')
    this.x = this.#begin(this.x.tx)
  }

  /** Another may run the plan from now on. */
  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#mover?.close()
    this.#plan.operator.close(this.x)
    this.x.release()
    this.#plan.busy = false
  }
  #closed = false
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
  const effects = new Effects(session, plan)
  const run = new PlanRun(session, plan, values, most)
  // A stable function shares its caller's snapshot, so they restart together.
  run.isStatement = looks || !tx.run.rerunnable
  run.ownsSnapshot = looks
  try {
    for (;;) {
      try {
        const result = yield* rowsOf(run, fields, most)
        // Rows without columns are still rows.
        if (plan.fields?.length === 0) run.x.grow(8 * result.count)
        const rows = plan.fields?.length === 0 ? new Array(Math.min(result.count, most)).fill([]) : result.rows
        return { rows, count: result.count, affected: run.x.affected }
      } catch (error) {
        if (error !== rerunStatement || !run.isStatement || tx.isolation !== 'read committed') throw error
        // Nobody has seen anything of it.
        effects.takeBack()
        run.restart()
      }
    }
  } finally {
    run.close()
    effects.end()
  }
}

function* rowsOf(
  run: PlanRun,
  fields: readonly Field[],
  most: number,
): Generator<Step, Omit<PlanResult, 'affected'>, void> {
  const { x } = run
  const rows: Value[][] = []
  let count = 0
  let values: Account | undefined
  for (let step = run.next(); step !== END; step = run.next()) {
    if (step !== ROW) {
      yield step
      continue
    }
    count++
    if (fields.length === 0) continue
    rows.push(fields.map((f) => x.r[f.slot]))
    if (rows.length > 1) {
      x.grow(48 + 16 * fields.length)
      values ??= Account.unlimited(x.session)
      for (const { slot } of fields) values.grow(valueBytes(x.r[slot]))
    }
    if (count === most) break
  }
  values?.release()
  yield* run.finish()
  return { rows, count }
}
