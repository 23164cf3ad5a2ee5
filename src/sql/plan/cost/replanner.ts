/**
 * Decides whether a running query starts again with another plan (execute/operators/replanning.ts).
 *
 * If the joins' counts contradict their estimates, the query is planned with the counts. A plan with other joins takes over once the
 * run has done as much work as that plan is expected to cost. So neither waiting nor starting again more than doubles the cost.
 */
import { knobs, unlessDbError } from '../../../base/index.ts'
import { bounded } from '../../bind/effort.ts'
import type { Execution, Operator } from '../../execute/execution.ts'
import { Rename } from '../../execute/operators/rename.ts'
import { type Replanner, Replanning } from '../../execute/operators/replanning.ts'
import type { Made, Planner } from '../heavy-reads.ts'
import type { Planned } from '../plan-query.ts'
import type { PlanBuilder } from '../scope.ts'
import type { Corrections } from './join-counts.ts'
import { planEstimate } from './plan-estimates.ts'

/** Plans a part of a statement again. Its outputs correspond to the registers. */
type PartPlanner = (adjust: (builder: PlanBuilder) => void, registers: readonly number[]) => Made

/**
 * Returns a planner whose plans can start again: as a whole if they have no effects, and else below those (restartable-from.ts).
 * @param onlyReads the statement writes and locks no row
 */
export function withReplanning(plan: Planner, onlyReads: boolean): Planner {
  if (!knobs.cardinalityFeedback) return plan
  return (adjust) => {
    if (onlyReads) {
      const { builder, planned } = plan(adjust)
      if (builder.observed.joins.count === 0) return { builder, planned }
      if (isRestartable(builder)) {
        const { outputs } = planned
        const operator = replanning(builder, planned.operator, (adjustAgain, registers) => {
          const again = bounded(builder.context, () => plan(adjustAgain))
          const same = registers.map((register) => again.planned.outputs[outputs.indexOf(register)])
          return { ...again, planned: { ...again.planned, outputs: same } }
        })
        return { builder, planned: { ...planned, operator } }
      }
    }
    return plan((builder) => {
      builder.restartsJoins = true
      adjust?.(builder)
    })
  }
}

export function replanning(builder: PlanBuilder, first: Operator, plan: PartPlanner): Operator {
  return new Replanning(first, new QueryReplanner(builder, plan))
}

/** Whether nobody can tell that a part of the plan has run twice. Shuffled rows arrive only once. */
function isRestartable({ calls, callsVolatile, fragmentInputs }: PlanBuilder): boolean {
  return !callsVolatile && calls.effects === 0 && !fragmentInputs?.shuffled.size
}

class QueryReplanner implements Replanner {
  readonly #first: PlanBuilder
  readonly #plan: PartPlanner
  #running: PlanBuilder
  /** The last plan that has not taken over: what it was made with, and the work from which it would. */
  #declined: { readonly corrections: Corrections; readonly work: number } | undefined
  /** The work at which a check has last found no other plan. Later runs of the first plan are not checked before it. */
  #fruitlessWork = 0

  constructor(builder: PlanBuilder, plan: PartPlanner) {
    this.#first = this.#running = builder
    this.#plan = plan
  }

  begin(): number {
    const { observed } = this.#first
    observed.joins.reset()
    return Math.max(observed.planningWork, 2 * this.#fruitlessWork)
  }

  hasJoined(): boolean {
    return this.#running.observed.joins.haveEnded
  }

  replace(x: Execution, work: number, registers: readonly number[]): readonly Operator[] | undefined {
    const { observed } = this.#running
    const corrections = observed.joins.corrections()
    if (corrections === undefined) return undefined
    const declined = this.#declined
    if (declined !== undefined && work < declined.work && isSimilar(corrections, declined.corrections)) return undefined
    const made = unlessDbError(() => this.#planWith(x, corrections, registers))
    const isOther = made !== undefined && made.builder.observed.joins.shape !== observed.joins.shape
    const cost = isOther ? workOf(made.builder, made.planned) : Number.POSITIVE_INFINITY
    const operator = cost > work ? undefined : unlessDbError(() => this.#start(x, made!, registers))
    if (operator === undefined) {
      this.#declined = { corrections, work: cost }
      if (this.#running === this.#first) this.#fruitlessWork = work
      return undefined
    }
    const { builder } = made!
    if (this.#running === this.#first) this.#fruitlessWork = 0
    this.#running = builder
    this.#declined = undefined
    return [operator, ...builder.subplans.map(({ plan }) => plan)]
  }

  /** The new plan's registers follow those of the execution. */
  #planWith(x: Execution, corrections: Corrections, registers: readonly number[]): Made {
    const { context, borrower, readsLocally, widths, isRemoteQuery, expansions, partialQueries, fragmentInputs } =
      this.#first
    context.parameters.values = x.p
    try {
      return this.#plan((builder) => {
        Object.assign(builder, { borrower, readsLocally, widths, isRemoteQuery, expansions, partialQueries })
        builder.registers = x.r.length
        builder.fragmentInputs = fragmentInputs?.unread()
        builder.observed = this.#running.observed.corrected(corrections)
      }, registers)
    } finally {
      context.parameters.values = undefined
    }
  }

  /** Returns undefined if the plan cannot run in this execution, which has locked only the table partitions that the first one reaches. */
  #start(x: Execution, { builder, planned }: Made, registers: readonly number[]): Operator | undefined {
    if (!isRestartable(builder)) return undefined
    const operator = new Rename(planned.operator, new Map(registers.map((to, i) => [i + 1, to])), planned.outputs)
    builder.complete(operator, registers)
    builder.fragmentInputs?.verify()
    x.addRegisters(builder.registers)
    builder.running = x
    for (const reset of builder.resets) reset(x)
    const reached = ({ partitionReaches }: PlanBuilder): number[] =>
      partitionReaches.flatMap((reach) => reach(x).map(({ oid }) => oid))
    const locked = new Set(reached(this.#first))
    return reached(builder).every((oid) => locked.has(oid)) ? operator : undefined
  }

  end(): void {
    if (this.#running !== this.#first) this.#first.observed.learnFrom(this.#running.observed)
    this.#running = this.#first
    this.#declined = undefined
  }
}

/** The part of a plan's cost that counts as work. A limit may lower it. */
function workOf(builder: PlanBuilder, { operator }: Planned): number {
  return Math.min(builder.observed.joins.cost, planEstimate(operator, builder).cost)
}

function isSimilar(a: Corrections, b: Corrections): boolean {
  for (const [key, value] of a) if (!(Math.abs(Math.log2(value / b.get(key)!)) < 2)) return false
  return true
}
