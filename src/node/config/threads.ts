/** The option `threads`. */
import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'

const maxThreads = 64

/** Returns the number of worker threads. One thread means none. Throws invalid_parameter_value. */
export function workerCount(io: Io, threads: number | 'auto' = 1): number {
  if (threads !== 'auto' && !(Number.isInteger(threads) && threads >= 1 && threads <= maxThreads))
    throw new DbError('invalid_parameter_value', `invalid number of threads ${JSON.stringify(threads)}`, {
      hint: `Pass "auto", or a number from 1 to ${maxThreads}.`,
    })
  const count = threads === 'auto' ? Math.min(maxThreads, io.threads?.cores ?? 1) : threads
  return count === 1 ? 0 : count
}
