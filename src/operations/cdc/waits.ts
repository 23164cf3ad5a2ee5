/** Waits of statements that read changes. Unlike waits for a request, they may be long, so cancellation ends them. */
import { DbError, type Step } from '../../base/index.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { requireFinalRun } from '../../sql/execute/speculation.ts'
import type { TransactionAccess, Waiting } from '../../sql/session/contexts.ts'

/** Waits for the promise. Throws the session's error at once if the statement is cancelled. */
export function* cancellable<T>(session: Waiting, promise: Promise<T>): Writing<T> {
  const { owner } = session
  const { promise: either, resolve, reject } = Promise.withResolvers<T>()
  const wait = { forLock: false, abort: reject }
  owner.remote = wait
  promise.then(resolve, reject)
  if (session.cancelled !== undefined) reject(session.cancelled)
  try {
    return yield* awaited(session, either)
  } finally {
    if (owner.remote === wait) owner.remote = undefined
  }
}

/** Runs a generator inside a function call: the statement is suspended at each step and calls again to continue. */
export function suspendThrough<T>(
  session: TransactionAccess & Waiting,
  site: object,
  start: () => Generator<Step, T, void>,
): T {
  const x = session.running!
  requireFinalRun(session.block.tx)
  const steps: Generator<Step, T, void> = x.shared.get(site) ?? start()
  x.shared.delete(site)
  const step = steps.next()
  if (step.done) return step.value
  x.shared.set(site, steps)
  x.blocker = session.blocker
  return x.suspend(step.value)
}

/** Explains snapshot_too_old to a consumer of changes. Other errors pass unchanged. */
export function explainTooOld(error: unknown, position: string): unknown {
  if (!(error instanceof DbError) || error.code !== 'snapshot_too_old') return error
  return new DbError('snapshot_too_old', `the changes after position ${position} have been garbage-collected`, {
    hint: 'Read the table again and follow it from a new position. Use a replication slot to keep history for longer.',
  })
}
