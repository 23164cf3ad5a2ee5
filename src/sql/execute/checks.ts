/**
 * What a statement leaves for its end: checks of constraints, cascades, AFTER triggers. There is one or more for each row
 * written, so they run in slices, as the rows did.
 *
 * Not here: those that are put off to the commit (session/deferred.ts).
 */
import { type Step, YIELD } from '../../base/index.ts'
import type { Deferrable } from '../catalog/descriptors.ts'
import type { Execution } from './execution.ts'

export type Check = (x: Execution) => Generator<Step, void, void>

/** For the end of the statement, or of the transaction while the constraint is deferred. */
export function queueCheck(x: Execution, constraint: Deferrable, check: Check): void {
  if (!constraint.deferrable || !x.session.defer(constraint, check)) x.afterStatement.push(check)
}

/** Runs what is queued, and what that queues. What WAIT waits for is the blocker of `x` and of its session. */
export function* runChecks(x: Execution): Generator<Step, void, void> {
  const queue = x.afterStatement
  // Not `shift`, which moves all the rest of a long array.
  for (let i = 0; i < queue.length; i++) {
    const check = queue[i]!
    queue[i] = undefined
    if (x.spent) {
      yield YIELD
      x.startSlice()
    }
    for (const step of check(x)) {
      x.session.blocker = x.blocker
      yield step
      x.startSlice()
    }
  }
  queue.length = 0
}
