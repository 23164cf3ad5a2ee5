/** The plans of one statement. They differ in what they assume about its parameters (parameter-values.ts). */
import { knobs } from '../../base/index.ts'
import type { Value } from '../types/type.ts'
import type { Plan } from './plan.ts'

/** Estimate: the heap of a plan, measured on joins and writes. */
const [planBytes, registerBytes] = [10_000, 600]

export class PlanCache {
  #plans: Plan[] = []
  /** How many of them were added because the others were busy. */
  #copies = 0

  /** One of the plans. All lock the same tables and return the same columns. */
  get any(): Plan | undefined {
    return this.#plans[0]
  }

  clear(): void {
    this.#plans = []
    this.#copies = 0
  }

  /** An estimate. */
  bytes(textLength: number): number {
    return this.#plans.reduce(
      (sum, { registers, writes }) => sum + (writes ? 3 : 1) * planBytes + registerBytes * registers + 20 * textLength,
      0,
    )
  }

  /**
   * Returns a plan for the values, or else any busy one. Drops the plans that it finds not `valid`.
   * @param values undefined if they are not known yet: any plan fits
   * @param session borrows the shared plans that are tested
   */
  find(values: readonly Value[] | undefined, valid: (plan: Plan) => boolean, session?: object): Plan | undefined {
    const isFull = this.#plans.length >= knobs.maxPlansPerStatement + this.#copies
    return this.#find(values, valid, session, true) ?? (isFull ? this.#find(values, valid, session, false) : undefined)
  }

  #find(
    values: readonly Value[] | undefined,
    valid: (plan: Plan) => boolean,
    session: object | undefined,
    closely: boolean,
  ): Plan | undefined {
    const plans = this.#plans
    let busy: Plan | undefined
    for (let i = 0; i < plans.length; i++) {
      const plan = plans[i]
      // Testing it would evaluate expressions in another session's running plan.
      if (plan.busy) {
        busy = plan
        continue
      }
      if (plan.builder.borrower !== undefined) plan.builder.borrower.session = session!
      if (values !== undefined && !fits(plan, values, closely)) continue
      if (valid(plan)) return plan
      plans.splice(i--, 1)
      this.#copies = Math.max(0, this.#copies - 1)
    }
    return busy
  }

  /** @param isCopy `find` has returned a busy plan */
  add(plan: Plan, isCopy = false): void {
    if (isCopy && this.#copies < knobs.maxPlanCopies) this.#copies++
    if (this.#plans.push(plan) > knobs.maxPlansPerStatement + this.#copies) this.#plans.shift()
  }
}

function fits({ builder, lacksValues }: Plan, values: readonly Value[], closely: boolean): boolean {
  if (builder.assumptions.size === 0) return !lacksValues
  for (const { required, holds } of builder.assumptions.values())
    if ((required || closely) && !holds(values)) return false
  return true
}
