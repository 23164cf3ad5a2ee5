/** Waiting for a promise inside a statement. */

import { WAIT } from '../../base/index.ts'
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
