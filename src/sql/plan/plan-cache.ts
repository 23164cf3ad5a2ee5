/** The plans of one statement. They differ in what they assume about its parameters (parameter-values.ts). */
import { knobs } from '../../base/index.ts'
import type { Value } from '../types/type.ts'
import type { Plan } from './plan.ts'

export class PlanCache {
  #plans: Plan[] = []

  /** One of the plans. All lock the same tables and return the same columns. */
  get any(): Plan | undefined {
    return this.#plans[0]
  }

  clear(): void {
    this.#plans = []
  }

  /**
   * Returns a plan for the values, which may be busy, and drops those that are not `valid`.
   * @param values undefined if they are not known yet: any plan is returned
   */
  find(values: readonly Value[] | undefined, valid: (plan: Plan) => boolean): Plan | undefined {
    if (!this.#plans.every(valid)) this.#plans = this.#plans.filter(valid)
    if (values === undefined) return this.any
    for (const plan of this.#plans) if (fits(plan, values, true)) return plan
    return this.#plans.length < knobs.maxPlansPerStatement
      ? undefined
      : this.#plans.find((plan) => fits(plan, values, false))
  }

  add(plan: Plan): void {
    if (this.#plans.push(plan) > knobs.maxPlansPerStatement) this.#plans.shift()
  }
}

function fits({ builder, lacksValues }: Plan, values: readonly Value[], closely: boolean): boolean {
  if (builder.assumptions.size === 0) return !lacksValues
  for (const { required, holds } of builder.assumptions.values())
    if ((required || closely) && !holds(values)) return false
  return true
}
