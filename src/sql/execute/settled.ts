/**
 * Steps that have already ended. A function that seldom waits does its work at once and returns these in place of a
 * generator, so that `yield*` allocates nothing. Such a function must be called where its steps are run, not earlier.
 */
import type { Step } from '../../base/index.ts'

class Settled {
  readonly result = { done: true, value: undefined as unknown }

  next(): unknown {
    return this.result
  }
  [Symbol.iterator](): this {
    return this
  }
}

const shared = new Settled()

/** The result is valid until the next call. */
export function settled<T>(value: T): Generator<Step, T, void> {
  shared.result.value = value
  return shared as unknown as Generator<Step, T, void>
}

/** Returns the result of steps that have already ended, or undefined if they have yet to run. */
export function resultIfSettled<T>(steps: Generator<Step, T, void>): { readonly value: T } | undefined {
  return (steps as unknown) === shared ? (shared.result as { value: T }) : undefined
}
