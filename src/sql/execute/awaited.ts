/** Waiting for a promise, a cursor or other steps inside a statement. */

import { ROW, type Step, WAIT } from '../../base/index.ts'
import type { ColumnsRead, EngineCursor } from '../../storage/index.ts'
import type { Execution } from './execution.ts'
import type { Writing } from './modify/row-writer.ts'

/** The promise's result, by a statement that waits for it. */
export function* awaited<T>(x: Pick<Execution, 'blocker'>, promise: Promise<T>): Writing<T> {
  let outcome: { readonly value: T } | { readonly error: unknown } | undefined
  const settled = promise.then(
    (value) => {
      outcome = { value }
    },
    (error) => {
      outcome = { error }
    },
  )
  const result = () => outcome
  while (result() === undefined) {
    x.blocker = { ready: () => settled }
    yield WAIT
  }
  const done = result()!
  if ('error' in done) throw done.error
  return done.value
}

/** Advances the cursor to its next batch, of at most `limit` entries. Returns false at its end. */
export function* nextBatch(
  x: Pick<Execution, 'blocker'>,
  cursor: EngineCursor,
  limit?: number,
  acceptsColumns = false,
  columns?: ColumnsRead,
): Writing<boolean> {
  for (;;) {
    const step = cursor.next(limit, acceptsColumns, columns)
    if (step !== WAIT) return step === ROW
    x.blocker = cursor
    yield WAIT
  }
}

/** Repeats a request of a transaction until it need not wait, and returns its step. */
export function* awaitedStep(
  x: Pick<Execution, 'blocker'>,
  tx: Pick<Execution, 'blocker'>,
  ask: () => Step,
): Writing<Step> {
  for (let step = ask(); ; step = ask()) {
    if (step !== WAIT) return step
    x.blocker = tx.blocker
    yield WAIT
  }
}

/** Runs steps that set the blocker of `inner`, for a caller that waits for the blocker of `x`. */
export function* relay<T>(
  x: Pick<Execution, 'blocker'>,
  inner: Pick<Execution, 'blocker'>,
  steps: Pick<Writing<T>, 'next'>,
): Writing<T> {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done) return step.value
    x.blocker = inner.blocker
    yield step.value
  }
}

/** Suspends the statement until the promise settles. The caller is evaluated again, and then gets the result. */
export function suspendFor<T>(x: Execution, site: object, start: () => Promise<T>): T {
  return suspendOn(x, site, () => awaited(x, start()))
}

/** As `suspendFor`, for steps that set `x.blocker`. */
export function suspendOn<T>(x: Execution, site: object, start: () => Writing<T>): T {
  const waiting: Writing<T> = x.shared.get(site) ?? start()
  x.shared.delete(site)
  const step = waiting.next()
  if (step.done) return step.value
  x.shared.set(site, waiting)
  return x.suspend(step.value)
}
