/**
 * Ends what may run without end: an engine that is not ours, and so counts no steps, is stopped from another thread.
 *
 * That thread costs a fraction of a millisecond for each call: not for what comes with every row.
 * Not here: functions that count what they do (base/effort.ts).
 */
import { createContext, Script } from 'node:vm'
import { Effort, tooMuchForOneCall } from '../../base/index.ts'

const millis = 2000
/** Added to the statement's remaining time, so that its deadline has passed when the engine stops. */
const graceMs = 20

const context = createContext({ run: undefined })
const script = new Script('run()')

/**
 * Raises program_limit_exceeded after two seconds, by default, or query_canceled at the statement's timeout.
 * What `run` was changing then is half changed.
 */
export function limited<T>(run: () => T, timeoutMs = millis, timedOut: () => Error = tooMuchForOneCall): T {
  const { limits } = Effort.current()
  const remainingMs = Math.ceil(Math.max(limits?.remainingMs() ?? timeoutMs, 0)) + graceMs
  context.run = run
  try {
    return script.runInContext(context, { timeout: Math.min(timeoutMs, remainingMs) })
  } catch (error) {
    if ((error as { code?: unknown }).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
    limits?.checkInterrupt()
    throw timedOut()
  } finally {
    context.run = undefined
  }
}
