/** A session's task in the scheduler, and its wait for admission under overload. */
import { DbError, END, probe, type Step, WAIT } from '../../base/index.ts'
import type { Task } from '../../io/index.ts'
import { fingerprint } from '../../monitoring/statement-masking.ts'
import type { CommandContext } from './contexts.ts'

/** Limit: characters of a statement in lattice_stalls. */
const maxDescribedLength = 200

export function taskOf(session: CommandContext): Task {
  const isBackground = session.processId === 0
  return session.database.io.scheduler.task(
    {
      isBackground,
      describe: () => fingerprint(session.latestStatement.text).slice(0, maxDescribedLength) || 'internal session',
      scarceBytes: () => session.memory.scarceBytes,
      isUrgent: () => session.cancelled !== undefined || session.owner.blocksOthers,
    },
    isBackground ? 0 : session.authenticated,
  )
}

/**
 * Defers an open transaction's next statement while the turn is full. Like input that is still in the socket, it cannot be
 * cancelled or time out yet: a COMMIT or ROLLBACK that failed here would leave its block open.
 */
export function awaitTurn(session: CommandContext): Step {
  const { task } = session
  if (!task.scheduler.isTurnFull) return END
  probe('statementDeferred')
  session.timeouts.busy()
  const granted = task.scheduler.enqueue(task)
  session.blocker = { ready: () => granted }
  return WAIT
}

/** Queues the session's next transaction. A cancellation or statement_timeout ends the wait. A superuser is never rejected. */
export function awaitAdmission(session: CommandContext): Step {
  const { task, owner, database } = session
  const limitMs = session.cachedSettings.admissionMs
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const withdraw = task.scheduler.admit(task, resolve)
  const expire = (): void => {
    task.share.rejected++
    reject(
      new DbError('insufficient_resources', 'the node is overloaded', {
        detail: `The transaction did not start within ${limitMs} ms (lattice.admission_timeout).`,
        hint: 'Retry after a pause, or use fewer connections.',
      }),
    )
  }
  const timers = [session.timeout.start(), limitMs === 0 ? undefined : database.io.tasks.after(limitMs, expire)]
  const admitted = owner.interruptible(promise, false)
  const end = (): void => {
    withdraw()
    for (const timer of timers) timer?.cancel()
  }
  admitted.then(end, end)
  session.blocker = { ready: () => admitted }
  return WAIT
}
