/**
 * Calls of users' functions from expressions, and the turns of the loop. One that takes long suspends its expression as
 * if it waited, so that others are served and a cancel is seen. Where nothing can be taken up again (a domain
 * that the client has declared a parameter to be of) a call runs at one go, for a bounded time.
 *
 * Not here: what is run (plan/expressions/routine.ts, plpgsql/).
 */
import { DbError, knobs, tooMuchForOneCall, YIELD } from '../../base/index.ts'
import type { Value } from '../types/type.ts'
import { type Execution, suspended } from './execution.ts'
import type { Call } from './session.ts'
import type { RestartPoint } from './statement-driver.ts'

const mostAtOneGoMicros = 1_000_000

export class UserCalls {
  /** How many are running, one within the other. */
  depth = 0
  /** How many expressions around them cannot be suspended. */
  pinned = 0
  /** When the outermost began, or went on. */
  #sinceMicros = 0

  /** Throws if the transaction reads the past. Takes a body's `PlanBuilder.policyReadsRows`. */
  readonly requirePresent: (filter: string | undefined) => void
  /** Call before a body's statement that may restart. */
  readonly markEffects: () => RestartPoint

  constructor(requirePresent: UserCalls['requirePresent'], markEffects: UserCalls['markEffects']) {
    this.markEffects = markEffects
    this.requirePresent = requirePresent
  }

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
    // Replaying the expression would cost a shorter call more than its own work.
    if (this.pinned === 0) return 2 * micros >= knobs.contendedSliceMicros
    if (micros > mostAtOneGoMicros) throw tooMuchForOneCall()
    return false
  }
}

/** Computes what cannot be taken up again. Raises feature_not_supported when it has to wait. */
export function atOneGo<T>(x: Execution, compute: (x: Execution) => T): T {
  const {
    running,
    procedures: { calls },
  } = x.session
  x.session.running = x
  calls.pinned++
  try {
    return compute(x)
  } catch (error) {
    if (error !== suspended) throw error
    throw new DbError(
      'feature_not_supported',
      "a domain's function cannot wait for a lock, the disk or another node here",
      {
        hint: 'Pass the value as text, and cast it in the statement.',
      },
    )
  } finally {
    calls.pinned--
    x.session.running = running
  }
}

/**
 * Runs a call to its end. When it must wait, or has run for long, it stands still, and goes on when the expression is evaluated again.
 */
export function complete(x: Execution, site: object, begin: () => Call): Value {
  const { session } = x
  const { procedures } = session
  const held: Call | undefined = x.shared.get(site)
  if (held !== undefined) {
    x.shared.delete(site)
    x.suspendedCalls--
    procedures.hold(held, false)
  }
  const call = held ?? begin()
  procedures.calls.enter(x)
  try {
    for (;;) {
      const { done, value } = call.next()
      if (done) return value
      if (session.cancelled !== undefined) throw session.cancelled
      if (value === YIELD && !procedures.calls.overdue(x)) continue
      x.blocker = session.blocker
      x.shared.set(site, call)
      x.suspendedCalls++
      procedures.hold(call, true)
      x.suspend(value)
    }
  } catch (error) {
    if (error !== suspended) call.return(null)
    throw error
  } finally {
    procedures.calls.leave()
  }
}

/** Input of values as a part of an expression, with the checks of their domains. `site`: the same until it is through. */
export function checkedInput(x: Execution, site: object, read: () => Value): Value {
  return complete(x, site, () => x.session.casts.checking(read))
}

/** As `checkedInput`, for a `read` that handles the errors of those checks itself. It may run several times. */
export function caughtInput(x: Execution, site: object, read: () => Value): Value {
  return complete(x, site, () => x.session.casts.catching(read))
}
