/** A session's task in the scheduler, and its wait for admission under overload. */
import { DbError, END, probe, type Step, WAIT } from '../../base/index.ts'
import type { Task } from '../../io/index.ts'
import { fingerprint } from '../../monitoring/statement-masking.ts'
import { functionRow } from '../bind/calls.ts'
import { ParameterTypes } from '../bind/context.ts'
import { unlockFunctions } from '../execute/repeatability.ts'
import { isOneExpression } from '../plan/expressions/routine.ts'
import type { Portal } from '../session-api.ts'
import type { CommandContext } from './contexts.ts'
import { QueryPortal } from './portals/query-portal.ts'
import { UtilityPortal } from './portals/utility-portal.ts'

/** Limit: characters of a statement in lattice_stalls. */
const maxDescribedLength = 200

export function taskOf(session: CommandContext): Task {
  const isBackground = session.processId === 0
  return session.database.io.scheduler.task(
    {
      isBackground,
      describe: () => fingerprint(session.latestStatement.text).slice(0, maxDescribedLength) || 'internal session',
      isMemoryScarce: () => session.database.memory.isScarce,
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

/** Queues the session's next transaction. A wait that times out or is cancelled sets its `rejection`. A superuser has no limit. */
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
  const admitted = owner.interruptible(promise, false).catch((error: DbError) => {
    session.rejection = error
    session.cancelled = undefined
  })
  const end = (): void => {
    withdraw()
    for (const timer of timers) timer?.cancel()
  }
  const ended = admitted.then(end)
  session.blocker = { ready: () => ended }
  return WAIT
}

/** By parse node. A failed BEGIN would let the statements after it commit, and a failed SET would leave them another role. */
const unrejected = [
  'TransactionStmt',
  'VariableSetStmt',
  'ClosePortalStmt',
  'DeallocateStmt',
  'DiscardStmt',
  'UnlistenStmt',
]
const releasingFunctions = [
  ...unlockFunctions,
  'pg_cancel_backend',
  'pg_terminate_backend',
  'lattice_cancel_backend',
  'lattice_unsubscribe',
]

/** Throws the session's `rejection`, or leaves it for the transaction's next statement. */
export function rejectUnlessReleasing(session: CommandContext, portal: Portal): void {
  if (portal instanceof UtilityPortal && unrejected.includes(Object.keys(portal.node)[0])) return
  const query = portal instanceof QueryPortal ? portal.statement.query : undefined
  const call = query !== undefined && isOneExpression(query) ? query.targets[0].expr : undefined
  if (call?.kind === 'func' && session.catalog.function(call.func) === undefined) {
    const { name } = functionRow(session.bindContext('', new ParameterTypes([], false)), call.func)!
    if (releasingFunctions.includes(name)) return
  }
  const error = session.rejection
  session.rejection = undefined
  portal.close()
  throw error
}
