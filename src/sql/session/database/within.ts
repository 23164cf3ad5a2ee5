/** A bounded wait for work that needs a majority. */
import { DbError } from '../../../base/index.ts'
import { type Io, waitAtMost } from '../../../io/index.ts'

/** Resolves to undefined if the work takes longer than `ms` or fails with a retryable error. The work is not cancelled. */
export function within<T>(io: Io, ms: number, work: Promise<T>): Promise<T | undefined> {
  return waitAtMost(io.tasks, ms, work).catch((error: unknown) => {
    if (!(error instanceof DbError && error.retryable)) throw error
    return undefined
  })
}
