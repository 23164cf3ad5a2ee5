/**
 * Ends what may run without end: an engine that is not ours, and so counts no steps, is stopped from another thread.
 *
 * That thread costs a fraction of a millisecond for each call: not for what comes with every row.
 * Not here: functions that count what they do (base/effort.ts).
 */
import { createContext, Script } from 'node:vm'
import { tooMuchForOneCall } from '../../base/index.ts'

const millis = 2000

const context = createContext({ run: undefined })
const script = new Script('run()')

/** Raises program_limit_exceeded after two seconds, by default. What `run` was changing then is half changed. */
export function limited<T>(run: () => T, timeoutMs = millis, timedOut: () => Error = tooMuchForOneCall): T {
  context.run = run
  try {
    return script.runInContext(context, { timeout: timeoutMs })
  } catch (error) {
    if ((error as { code?: unknown }).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
    throw timedOut()
  } finally {
    context.run = undefined
  }
}
