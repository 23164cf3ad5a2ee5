/**
 * How much one call of a function may do. Meanwhile the event loop stands: nobody is answered, and neither a cancel request
 * nor a timeout is seen. So what may take steps in the square of its input counts them, and is refused in the end.
 */
import { DbError } from './error.ts'

/** A few seconds. */
const most = 50_000_000

export function tooMuchForOneCall(): DbError {
  return new DbError('program_limit_exceeded', 'function call exceeds the work limit', {
    detail: 'Built-in functions block the event loop.',
    hint: 'Use shorter arguments, or compare them in parts.',
  })
}

export class Effort {
  #left = most

  /** Raises program_limit_exceeded once all is used up. */
  spend(steps: number): void {
    this.#left -= steps
    if (this.#left < 0) throw tooMuchForOneCall()
  }
}

let current: Effort | undefined

/** Runs a call whose helpers count their steps with `charge`. */
export function withEffort<T>(call: () => T): T {
  const outer = current
  current ??= new Effort()
  try {
    return call()
  } finally {
    current = outer
  }
}

/** Counts steps of the running `withEffort` call. Raises program_limit_exceeded once all are used up. */
export function charge(steps: number): void {
  current?.spend(steps)
}
