/**
 * The statements that rules have made of one: each is run to its end, with what it leaves to be done then, and sees what
 * those before it have changed.
 *
 * Not here: which they are (bind/rewrite.ts).
 */
import { END, ROW, type Step } from '../../../base/index.ts'
import { runChecks } from '../constraints/checks.ts'
import { Execution, type NodeDescription, Operator, suspended } from '../execution.ts'

/** The state of the plan that the statements belong to. Each runs in an execution of its own. */
interface SharedPlan {
  readonly registers: number
  readonly resets: readonly ((x: Execution) => void)[]
  running: Execution | undefined
}

export interface RewrittenStatement {
  readonly operator: Operator
  readonly counts: boolean
  /** Registers of what it returns; those of the whole are `RewrittenStatements.outputs`. */
  readonly returned: readonly number[] | undefined
}

export class RewrittenStatements extends Operator {
  readonly statements: readonly RewrittenStatement[]
  readonly outputs: readonly number[]
  readonly #plan: SharedPlan
  #running: Generator<Step, void, void> | undefined

  constructor(plan: SharedPlan, statements: readonly RewrittenStatement[], outputs: readonly number[]) {
    super()
    this.#plan = plan
    this.statements = statements
    this.outputs = outputs
  }
  produces(): readonly number[] {
    return this.outputs
  }
  override inputs(): readonly Operator[] {
    return this.statements.map((s) => s.operator)
  }
  require(): void {}
  open(x: Execution): void {
    this.#running = this.#run(x)
  }
  next(): Step {
    const next = this.#running!.next()
    return next.done ? END : next.value
  }

  *#run(x: Execution): Generator<Step, void, void> {
    const plan = this.#plan
    for (const [i, s] of this.statements.entries()) {
      if (i > 0) x.tx.startStatement()
      const inner = new Execution(plan.registers, x.p, x.tx, x.session, x.depth)
      for (const reset of plan.resets) reset(inner)
      s.operator.open(inner)
      try {
        for (let step = advance(plan, s, inner); step !== END; step = advance(plan, s, inner)) {
          if (step !== ROW) x.blocker = inner.blocker
          else if (s.returned === undefined) continue
          else for (let at = 0; at < s.returned.length; at++) x.r[this.outputs[at]] = inner.r[s.returned[at]]
          yield step
        }
        for (const step of runChecks(inner)) {
          x.blocker = inner.blocker
          yield step
        }
      } finally {
        s.operator.close(inner)
        if (plan.running === inner) plan.running = x
      }
      if (s.counts) x.affected += inner.affected
    }
  }

  close(): void {
    this.#running?.return()
    this.#running = undefined
  }
  describe(): NodeDescription {
    return { name: 'Rewritten Statements' }
  }
}

function advance(plan: SharedPlan, { operator }: RewrittenStatement, x: Execution): Step {
  const { session } = x
  const before = session.running
  x.startSlice()
  session.running = x
  plan.running = x
  try {
    return operator.next(x)
  } catch (error) {
    if (error !== suspended) throw error
    return x.suspendedStep
  } finally {
    session.running = before
  }
}
