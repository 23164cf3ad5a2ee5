/**
 * Calls of users' functions from expressions, and the turns of the loop. One that takes long suspends its expression as
 * if it waited, so that others are served and a cancel is seen. Where an expression cannot be taken up again (the key of an
 * index, the step of an aggregate) a call runs at one go, for a bounded time.
 *
 * Not here: what is run (plan/routine.ts, plpgsql/).
 */
import { DbError, tooMuchForOneCall } from '../../base/index.ts'
import { type Execution, suspended } from './execution.ts'

/** A call is not suspended before: an exception and a second evaluation would cost more than most calls. */
const longMicros = 10_000
const mostAtOneGoMicros = 5_000_000

export class UserCalls {
  /** How many are running, one within the other. */
  depth = 0
  /** How many expressions around them cannot be suspended. */
  pinned = 0
  /** When the outermost began, or went on. */
  #sinceMicros = 0

  enter(x: Execution): void {
    if (this.depth++ === 0) this.#sinceMicros = x.session.clock.monotonicMicros()
  }

  leave(): void {
    this.depth--
  }

  /** Whether the expression of `x` is to be suspended now. Raises program_limit_exceeded where it never can be. */
  overdue(x: Execution): boolean {
    if (this.depth === 0) return false
    const micros = x.session.clock.monotonicMicros() - this.#sinceMicros
    if (this.pinned === 0 && x.deadline !== Number.POSITIVE_INFINITY) return micros >= longMicros
    if (micros > mostAtOneGoMicros) throw tooMuchForOneCall()
    return false
  }
}

/** Computes what cannot be taken up again. Raises feature_not_supported when it has to wait. */
export function atOneGo<T>(x: Execution, where: string, compute: (x: Execution) => T): T {
  const { calls } = x.session.procedures
  calls.pinned++
  try {
    return compute(x)
  } catch (error) {
    throw error === suspended ? cannotWait(where) : error
  } finally {
    calls.pinned--
  }
}

export function cannotWait(where: string): DbError {
  return new DbError(
    'feature_not_supported',
    `a function in ${where} cannot wait for a lock, the disk or another node`,
    { hint: 'Let it compute from its arguments alone.' },
  )
}
