/** Savepoints: a mark in each part of a session's transactional state. */

import { DbError, type Step, YIELD } from '../../../base/index.ts'
import type { OwnedTransaction } from '../../../transaction/index.ts'
import { markParticipants, rollBackParticipants } from '../../execute/participant.ts'
import type { DdlContext, TransactionAccess, WorkerContext } from '../contexts.ts'
import type { Notifications } from '../notify/notifications.ts'
import type { CatalogMark } from './catalog-writer.ts'
import type { DeferredMark } from './deferred-checks.ts'

export interface Savepoint {
  readonly name: string
  readonly store: ReturnType<OwnedTransaction['savepoint']>
  readonly readOnly: boolean
  readonly catalog: CatalogMark
  readonly settings: number
  readonly deferred: DeferredMark
  readonly participants: readonly number[]
  readonly advisory: number
  readonly notifications: Notifications['mark']
  readonly portals: number
}

export function takeSavepoint(session: DdlContext, name: string): Savepoint {
  const tx = session.block.open()
  return {
    name,
    store: tx.savepoint(),
    readOnly: tx.readOnly,
    catalog: session.catalogWriter.mark,
    settings: session.settings.mark,
    deferred: session.deferred.mark,
    participants: markParticipants(session),
    advisory: session.advisory.mark,
    notifications: session.notifications.mark,
    portals: session.portals.mark,
  }
}

/** Undoes a savepoint's writes and locks in slices, so that `rollBackToSavepoint` has little left to do. */
export function* undoInSlices(session: TransactionAccess, name: string): Generator<Step, void, void> {
  const { block } = session
  const at = positionOf(session, name)
  block.stopUndoing()
  // A cancellation fails the block at this savepoint, because the later ones are partly undone.
  block.savepoints.length = at + 1
  while (block.tx!.undoSlice(block.savepoints[at].store)) yield YIELD
}

export function rollBackToSavepoint(session: WorkerContext, name: string): void {
  const at = positionOf(session, name)
  const mark = session.block.savepoints[at]
  session.block.stopUndoing()
  session.block.savepoints.length = at + 1
  session.block.tx!.rollbackTo(mark.store)
  session.block.tx!.readOnly = mark.readOnly
  session.catalogWriter.rollbackTo(mark.catalog)
  session.settings.rollbackTo(mark.settings)
  session.deferred.rollbackTo(mark.deferred)
  rollBackParticipants(session, mark.participants)
  session.advisory.releaseSince(mark.advisory)
  session.notifications.rollbackTo(mark.notifications)
  session.portals.rollbackTo(mark.portals)
  session.systemRows.clear()
  session.block.failed = false
}

export function releaseSavepoint(session: TransactionAccess, name: string): void {
  const at = positionOf(session, name)
  session.block.tx!.readOnly = session.block.savepoints[at].readOnly
  session.block.savepoints.length = at
}

function positionOf({ block: { savepoints } }: TransactionAccess, name: string): number {
  const at = savepoints.findLastIndex((savepoint) => savepoint.name === name)
  if (at < 0) throw new DbError('invalid_savepoint_specification', `savepoint "${name}" does not exist`)
  return at
}
