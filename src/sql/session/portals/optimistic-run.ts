/**
 * Decides when an autocommit write runs optimistically (transaction/batched-access.ts): from the local replica, with its
 * commit as the only request. If anything but that commit happens, the statement runs again the normal way.
 * After its first conflict, an UPDATE of one row sends a program along, which lets the leaseholder resolve further ones.
 */
import { DbError, knobs, type Step } from '../../../base/index.ts'
import { abandoned, type PendingUpdate, rerunStatement } from '../../../transaction/index.ts'
import { supports } from '../../catalog/table-traits.ts'
import type { Execution } from '../../execute/execution.ts'
import type { Plan } from '../../plan/plan.ts'
import { RemoteUpdate } from '../../plan/remote-update.ts'
import type { Value } from '../../types/type.ts'
import type { CatalogAccess, Planning, TransactionAccess, Waiting } from '../contexts.ts'

/** A failed commit wastes a round trip, so a plan that conflicts sits out twice as many executions each time. */
const backoffs = new WeakMap<Plan, { length: number; left: number }>()

/** The plans that have conflicted. A plan serves one execution at a time. */
const hotPlans = new WeakMap<Plan, { readonly update: RemoteUpdate | undefined; pending: PendingUpdate | undefined }>()

/** @param alone nothing follows the statement in its transaction */
export function isLoneWrite(session: TransactionAccess & CatalogAccess, plan: Plan, alone: boolean): boolean {
  const tx = session.transaction()
  if (!alone || plan.query.modify === undefined || session.block.isExplicit) return false
  if (tx.statement !== 1 || !tx.overlay.empty || tx.isolation !== 'read committed' || session.temporarySchema !== 0)
    return false
  // Other table methods write through a participant, which always needs the normal run.
  if (!supports(session.catalog.relation(plan.query.modify.relation), 'rowLocks')) return false
  const backoff = backoffs.get(plan)
  return plan.estimatedRows <= knobs.maxOptimisticRows && (backoff === undefined || backoff.left-- <= 0)
}

/**
 * END or WAIT. Throws `abandoned` on a conflict, and if the session has commit work of its own.
 * @param returned the rows of RETURNING, which change if the leaseholder computes the row again
 */
export function commitOptimistically(
  session: TransactionAccess & Planning & Waiting,
  plan: Plan,
  x: Execution,
  returned: Value[][] | undefined,
): Step {
  const tx = session.block.tx!
  const sent = tx.committing
  if (!sent && (session.deferred.mark.entries > 0 || session.participants.some((p) => p.hasWork(tx)))) throw abandoned
  const hot = hotPlans.get(plan)
  // The commit record has the statement's result, which the leaseholder must not change.
  if (hot !== undefined && !sent) hot.pending = session.commitTokens.isActive ? undefined : hot.update?.bind(x)
  session.commitTokens.stamp(tx)
  try {
    const step = tx.commit(false, hot?.pending)
    session.blocker = tx.blocker
    if (!tx.ended) return step
    backoffs.delete(plan)
    if (hot?.pending?.row !== undefined) hot.update!.correct(returned![0], hot.pending.row)
    return step
  } catch (error) {
    if (!sent) throw error
    const length = Math.min(knobs.maxOptimisticBackoff, 2 * (backoffs.get(plan)?.length ?? 0.5))
    backoffs.set(plan, { length, left: length - 1 })
    if (hot === undefined && error === abandoned) {
      const builder = session.planBuilder(session.bindContext('', plan.builder.context.parameters))
      hotPlans.set(plan, { update: RemoteUpdate.of(plan, builder), pending: undefined })
    }
    throw error
  }
}

/** Whether an error of an optimistic run may be due to the lag of the replica that it read. */
export function needsNormalRun(error: unknown, committing: boolean): boolean {
  if (error === abandoned || error === rerunStatement) return true
  return !committing && error instanceof DbError && !error.sqlstate.startsWith('57')
}
