/**
 * pg_sleep: the statement waits for a timer as it would for a lock, so that others are served, and it can be cancelled
 * and times out.
 *
 * Not here: timers (io).
 */
import { type DbError, WAIT } from '../../../base/index.ts'
import type { NodeAccess, Waiting } from '../../session/contexts.ts'

/** Longest time that a timer holds; a longer sleep sets another. */
const maxTimerMs = 0x7fff_ffff

/** Suspends the running statement until the time is over. @param site the call in the plan */
export function sleep(session: Waiting & NodeAccess, site: object, seconds: number): void {
  const { clock, owner, running } = session
  const now = clock.monotonicMicros()
  const { shared } = running!
  if (!shared.has(site)) shared.set(site, now + (Number.isNaN(seconds) ? 0 : seconds * 1e6))
  const leftMs = (shared.get(site) - now) / 1000
  if (leftMs <= 0) {
    shared.delete(site)
    return
  }
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  // A statement that cannot wait fails instead, and never looks at it.
  promise.catch(() => {})
  const timer = session.database.io.tasks.after(Math.min(Math.ceil(leftMs), maxTimerMs), () => {
    owner.remote = undefined
    resolve()
  })
  owner.remote = {
    forLock: false,
    abort: (error: DbError) => {
      owner.remote = undefined
      timer.cancel()
      reject(error)
    },
  }
  running!.blocker = { ready: () => promise }
  running!.suspend(WAIT)
}
