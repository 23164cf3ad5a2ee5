/**
 * One turn of the event loop: resolves after the input that is already there has been handled and all microtasks
 * have run. The simulator drains microtasks with it between two events.
 *
 * Not here: delays.
 */
import { realImmediate } from './real-timers.ts'

export function turn(): Promise<void> {
  return new Promise((done) => realImmediate(done))
}

/** The same with a callback, without a promise. */
export function afterTurn(run: () => void): void {
  realImmediate(run)
}
