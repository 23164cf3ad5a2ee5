/**
 * Decides when an autocommit write runs optimistically (transaction/batched-access.ts): from the local replica, with its
 * commit as the only request. If anything but that commit happens, the statement runs again the normal way.
 */
import { DbError, knobs, type Step } from '../../../base/index.ts'
import { abandoned, rerunStatement } from '../../../transaction/index.ts'
import { supports } from '../../catalog/table-traits.ts'
import type { Plan } from '../../plan/plan.ts'
import type { CatalogAccess, TransactionAccess, Waiting } from '../contexts.ts'

/** A failed commit wastes a round trip, so a plan that conflicts sits out twice as many executions each time. */
const backoffs = new WeakMap<Plan, { length: number; left: number }>()

/** @param alone nothing follows the statement in its transaction */
export function isLoneWrite(session: TransactionAccess & CatalogAccess, plan: Plan, alone: boolean): boolean {
  const tx = session.transaction()
  if (!alone || plan.query.modify === undefined || session.block.isExplicit) return false
  if (tx.statement !== 1 || !tx.overlay.empty || tx.isolation !== 'read committed' || session.temporarySchema !== 0)
    return false
  // Other table methods write through a participant, which always needs the normal run.
  return supports(session.catalog.relation(plan.query.modify.relation), 'rowLocks')
}

/** Call once for each execution of a lone write. */
export function triesOptimism(plan: Plan): boolean {
  const backoff = backoffs.get(plan)
  return plan.estimatedRows <= knobs.maxOptimisticRows && (backoff === undefined || backoff.left-- <= 0)
}

/** END or WAIT. Throws `abandoned` on a conflict, and if the session has commit work of its own. */
export function commitOptimistically(session: TransactionAccess & Waiting, plan: Plan): Step {
  const tx = session.block.tx!
  const sent = tx.committing
  if (!sent && (session.deferred.mark.entries > 0 || session.participants.all.some((p) => p.hasWork(tx))))
    throw abandoned
  session.replay.checkCommit(tx)
  session.commitTokens.stamp(tx)
  try {
    const step = tx.commit()
    session.blocker = tx.blocker
    if (tx.ended) backoffs.delete(plan)
    return step
  } catch (error) {
    if (!sent) throw error
    const length = Math.min(knobs.maxOptimisticBackoff, 2 * (backoffs.get(plan)?.length ?? 0.5))
    backoffs.set(plan, { length, left: length - 1 })
    throw error
  }
}

/** Whether an error of an optimistic run may be due to the lag of the replica that it read. */
export function needsNormalRun(error: unknown, committing: boolean): boolean {
  if (error === abandoned || error === rerunStatement) return true
  return !committing && error instanceof DbError && !error.sqlstate.startsWith('57')
}
