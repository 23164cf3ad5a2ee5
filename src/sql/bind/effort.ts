/**
 * A bound on binding and on planning, during which nobody else is answered. A short statement can stand for a huge one: views
 * that read the one below twice, `x + x` of a column that is `x + x`, BETWEEN of a BETWEEN. So whatever walks, copies or
 * weighs counts steps, and a statement is refused that takes far more than its length explains. Steps, not time: the answer
 * does not depend on the machine. One is about a look at a node of an expression.
 *
 * The count is the module's, as neither binding nor planning ever waits.
 *
 * Not here: depth, which the stack bounds.
 */
import { DbError } from '../../base/index.ts'
import type { BindContext } from './context.ts'

const stepsForAll = 20_000_000
const stepsPerCharacter = 200

let left = Number.POSITIVE_INFINITY

/** Whether steps are being counted. */
export function isBounded(): boolean {
  return left !== Number.POSITIVE_INFINITY
}

/** Counts the steps of `work`, with those of the work that it is a part of. */
export function bounded<T>({ text }: BindContext, work: () => T): T {
  if (isBounded()) return work()
  left = stepsForAll + stepsPerCharacter * text.length
  try {
    return work()
  } finally {
    left = Number.POSITIVE_INFINITY
  }
}

/** Raises statement_too_complex. */
export function spend(steps: number): void {
  left -= steps
  if (left < 0)
    throw new DbError('statement_too_complex', 'statement is too complex to be planned', {
      hint: 'Move repeated subqueries and expressions into WITH … AS MATERIALIZED.',
    })
}
