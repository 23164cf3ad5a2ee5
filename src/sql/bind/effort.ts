/**
 * The effort budget (base/effort.ts) of binding and planning. A short statement can stand for a huge one, such as views that
 * each read the one below twice. So every walk or copy spends steps, about one per expression node, and a statement that needs
 * far more than its length explains is rejected. A built-in call that the planner folds has a budget of its own.
 *
 * The budget is the module's, because neither binding nor planning waits. The stack bounds depth.
 */
import { DbError, Effort } from '../../base/index.ts'
import type { BindContext } from './context.ts'

const stepsForAll = 20_000_000
const stepsPerCharacter = 200

let effort: Effort | undefined

/** Whether steps are being counted. */
export function isBounded(): boolean {
  return effort !== undefined
}

/** Runs `work` under a new budget, or under that of the work around it. */
export function bounded<T>({ text, types }: BindContext, work: () => T): T {
  if (isBounded()) return work()
  effort = new Effort(types.limits, stepsForAll + stepsPerCharacter * text.length, tooComplex)
  try {
    return work()
  } finally {
    effort = undefined
  }
}

/** Throws statement_too_complex and query_canceled. */
export function spend(steps: number): void {
  effort?.spend(steps)
}

function tooComplex(): DbError {
  return new DbError('statement_too_complex', 'statement is too complex to be planned', {
    hint: 'Move repeated subqueries and expressions into WITH … AS MATERIALIZED.',
  })
}
