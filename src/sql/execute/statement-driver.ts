/**
 * Steps a statement, and restarts it. Under READ COMMITTED an operator or the transaction throws `rerunStatement` when the snapshot
 * no longer serves. The nearest driver with a restart point then closes the execution, undoes its effects and opens another.
 * Row and table locks stay.
 */
import { DbError, END, type Step, YIELD } from '../../base/index.ts'
import { rerunStatement } from '../../transaction/index.ts'
import { runChecks } from './constraints/checks.ts'
import { type Execution, type Operator, suspended } from './execution.ts'

/** The session's state before a statement (session/transaction/statement-undo.ts). */
export interface RestartPoint {
  /** Does a bounded part of `takeBack`. Returns false if the rest is short. */
  undoSlice(): boolean
  takeBack(): void
  end(): void
}

export abstract class StatementDriver {
  /** A restart replaces it. The caller then discards the rows of the earlier one. */
  x!: Execution
  /** Without one, the enclosing statement restarts instead. */
  restartPoint: RestartPoint | undefined
  #checks: Generator<Step, void, void> | undefined
  /** Set while the writes of a large statement are undone for its restart. */
  #isUndoing = false

  protected abstract closeExecution(isRestart: boolean): void
  /** Opens a new `x` at a newer snapshot. */
  protected abstract reopen(): void

  /**
   * Takes one step. Returns YIELD after a restart, and throws serialization_failure if it is too late for one.
   * @param isUnseen the caller can still discard all rows so far
   * @param rerunnable the value of `RunState.rerunnable` during the step
   */
  protected step(source: Pick<Operator, 'next'>, isUnseen: boolean, rerunnable: boolean): Step {
    if (this.#isUndoing) return this.#recover(rerunStatement, isUnseen)
    const { x } = this
    const { run } = x.tx
    const enclosing = run.rerunnable
    run.rerunnable = rerunnable
    try {
      const step = source.next(x)
      run.rerunnable = enclosing
      return step
    } catch (error) {
      run.rerunnable = enclosing
      return error === suspended ? x.suspendedStep : this.#recover(error, isUnseen)
    }
  }

  /** Steps the foreign key checks and AFTER triggers: END, WAIT or YIELD. */
  check(mayRestart: boolean): Step {
    if (this.#isUndoing) return this.#recover(rerunStatement, true)
    if (this.x.afterStatement.length === 0) return END
    try {
      return (this.#checks ??= runChecks(this.x)).next().value ?? END
    } catch (error) {
      if (!mayRestart) throw error
      return this.#recover(error, true)
    }
  }

  #recover(error: unknown, isUnseen: boolean): Step {
    if (error !== rerunStatement || this.restartPoint === undefined) throw error
    if (!isUnseen)
      throw new DbError('serialization_failure', 'could not serialize access due to concurrent update', {
        hint: 'The transaction might succeed if retried.',
      })
    this.#isUndoing = this.restartPoint.undoSlice()
    if (!this.#isUndoing) this.restart()
    return YIELD
  }

  /** Runs the statement again from the start. None of its rows may have been seen. */
  restart(): void {
    this.#checks = undefined
    this.#isUndoing = false
    this.closeExecution(true)
    this.restartPoint!.takeBack()
    this.reopen()
  }

  close(): void {
    this.#checks?.return()
    this.#isUndoing = false
    this.closeExecution(false)
    this.restartPoint?.end()
  }
}
