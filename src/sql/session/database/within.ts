/** A bounded wait for work that needs a majority. */
import { DbError } from '../../../base/index.ts'
import type { Io } from '../../../io/index.ts'

/** Resolves to undefined if the work takes longer than `ms` or fails with a retryable error. The work is not cancelled. */
export function within<T>(io: Io, ms: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = io.tasks.after(ms, () => resolve(undefined))
    work
      .then(resolve, (error) => (error instanceof DbError && error.retryable ? resolve(undefined) : reject(error)))
      .finally(() => timer.cancel())
  })
}
