/** A session's transaction block: begins its transaction, and ends it in every part of the session. */

import { DbError, END, type Step, WAIT } from '../../../base/index.ts'
import type { Timer } from '../../../io/index.ts'
import { type DatabaseUsage, UsageCounters } from '../../../monitoring/usage-counters.ts'
import { DuplicateKey, type Isolation, type OwnedTransaction } from '../../../transaction/index.ts'
import { primaryKeyViolation } from '../../execute/constraints/staged-keys.ts'
import type { TransactionParticipant } from '../../execute/participant.ts'
import type { CommandContext } from '../contexts.ts'
import { microsTo2000 } from '../type-context.ts'
import { LockedTables } from './locked-tables.ts'
import { rollBackToSavepoint, type Savepoint, takeSavepoint } from './savepoints.ts'

export class TransactionBlock {
  tx: OwnedTransaction | undefined
  /** True between BEGIN and COMMIT. Otherwise a transaction ends with its statement, or at Sync. */
  isExplicit = false
  /** Whether the running statement was sent alone. Outside an explicit block it then has a transaction of its own. */
  alone = true
  /** Set after an error in an explicit block. */
  failed = false
  savepoints: Savepoint[] = []
  /** The modes of the next transaction, from BEGIN or SET TRANSACTION. */
  nextIsolation: Isolation | undefined
  nextReadOnly: boolean | undefined
  /** Affects only SHOW, since no transaction waits for a safe snapshot. */
  deferrable: boolean | undefined
  /** Set in an internal session that serves one owner, and commits as that owner. */
  commitsRestricted = false
  /** Resolves when the transaction's changes to sequences are durable. The commit waits for it. */
  sequenceRecord: Promise<void> | undefined
  /** The newest timestamp that the session has read or committed at. It reads nothing older. */
  newestSeen = 0
  readonly lockedTables: LockedTables
  readonly #session: CommandContext
  readonly #usage: DatabaseUsage
  /** When the commit in flight began to wait, on the monotonic clock; -1 if none does. */
  #commitSince = -1
  #commitTimer: Timer | undefined
  /** Identifies the task that undoes a failed block's work. */
  #undoing: object | undefined

  constructor(session: CommandContext) {
    this.#session = session
    this.lockedTables = new LockedTables(() => session.database.catalog(session.databaseOid))
    this.#usage = session.database.service(UsageCounters).of(session.databaseOid)
  }

  /** True in an explicit block, a routine, or a query string of several statements. */
  get outlastsCommand(): boolean {
    return this.isExplicit || !this.alone || this.#session.procedures.running
  }

  noteSeen(at: number): void {
    if (at > this.newestSeen) this.newestSeen = at
  }

  /** Returns the current transaction, and begins one if there is none. */
  open(): OwnedTransaction {
    const session = this.#session
    if (this.tx === undefined) {
      session.database.cluster?.checkClock()
      session.timeouts.beginTransaction()
      if (!session.repetition.isRetry) session.effects.clear()
      const isolation = this.nextIsolation ?? session.cachedSettings.defaultIsolation
      const readOnly = session.database.inRecovery || (this.nextReadOnly ?? session.cachedSettings.defaultReadOnly)
      this.tx = session.database.store.begin(session.owner, isolation, readOnly)
      session.types.transactionMicros = session.replay.transactionMicros ?? this.tx.startMicros - microsTo2000
    }
    return this.tx
  }

  requireLive(): void {
    if (this.failed) {
      throw new DbError(
        'in_failed_sql_transaction',
        'current transaction is aborted, commands ignored until end of transaction block',
      )
    }
  }

  commit(reliesOnLocks = this.outlastsCommand): Step {
    const session = this.#session
    const { tx } = this
    if (tx === undefined) {
      this.#ended(true)
      return END
    }
    if (session.deferred.runAll(session) === WAIT) return WAIT
    if (session.temporarySchema !== 0 && session.database.modules.endTemporaryTables(session) === WAIT) return WAIT
    if (session.catalogWriter.mergeIndexAdditions(session) === WAIT) return WAIT
    const witnessed = session.notifications.prepare()
    if (witnessed !== undefined) return this.#wait({ blocker: { ready: () => witnessed } })
    if (session.advisory.confirm(tx) === WAIT) return WAIT
    this.lockedTables.confirm(tx)
    session.replay.checkCommit(tx)
    const record = this.sequenceRecord
    this.sequenceRecord = undefined
    // A commit with writes follows it in the log anyway.
    if (record !== undefined && tx.overlay.empty) return this.#wait({ blocker: { ready: () => record } })
    for (const participant of session.participants.all)
      if (participant.prepare(tx) === WAIT) return this.#wait(participant)
    let step: Step
    try {
      session.catalogWriter.prepare(tx)
      step = session.commitTokens.stamp(tx) === WAIT ? WAIT : tx.commit(reliesOnLocks)
    } catch (error) {
      // Perhaps another node has changed a table that this one does not know of yet.
      if (error instanceof DbError && error.code === 'serialization_failure') session.database.sync?.refreshSoon()
      if (error instanceof DbError && error.code === 'statement_completion_unknown') session.notifications.doubt()
      session.replay.noteFailedCommit(error)
      const reported = error instanceof DuplicateKey ? primaryKeyViolation(session.catalog, error.key) : error
      if (tx.ended) this.#ended(false)
      throw reported
    }
    if (step === WAIT) {
      // At Sync, no statement's timer runs.
      if (tx.cancelCommit !== undefined) this.#commitTimer ??= session.timeout.start()
      return this.#wait(tx)
    }
    try {
      for (const participant of session.participants.active)
        if (participant.commit() === WAIT) return this.#wait(participant)
    } catch (error) {
      session.notifications.doubt()
      throw error
    }
    this.#ended(true)
    return END
  }

  #wait(on: Pick<TransactionParticipant, 'blocker'>): Step {
    const session = this.#session
    if (session.cachedSettings.monitored && this.#commitSince < 0 && !this.tx?.isMirrored)
      this.#commitSince = session.clock.monotonicMicros()
    session.blocker = on.blocker
    return WAIT
  }

  /** Commits an implicit transaction, if there is one. Returns END or WAIT. */
  finishImplicit(): Step {
    if (this.isExplicit) return END
    if (this.tx !== undefined) return this.commit()
    // SET alone begins no transaction.
    this.#session.settings.commit()
    return END
  }

  abort(): void {
    if (this.tx !== undefined && !this.tx.ended) this.tx.rollback()
    this.#ended(false)
  }

  #ended(committed: boolean): void {
    const session = this.#session
    if (this.#commitSince >= 0) {
      if (committed) session.database.monitor.commitLatency.add(session.clock.monotonicMicros() - this.#commitSince)
      this.#commitSince = -1
    }
    if (this.tx !== undefined && session.processId !== 0 && !this.tx.isMirrored) {
      if (committed) this.#usage.commits++
      else this.#usage.rollbacks++
    }
    const logged = (this.tx?.commitTimestamp ?? 0) > 0
    for (const participant of session.participants.active) participant.end()
    if (committed && this.tx !== undefined) this.noteSeen(Math.max(this.tx.snapshot, this.tx.commitTimestamp))
    if (committed) session.effects.clear()
    session.commitTokens.endTransaction(this.tx)
    session.replay.endTransaction(committed)
    this.#commitTimer?.cancel()
    this.#commitTimer = undefined
    if (this.tx !== undefined && session.cachedSettings.tracksState) session.lockAffinity.noteTransaction(this.tx)
    this.tx = undefined
    session.timeouts.endTransaction()
    session.asOf.leave()
    session.types.transactionMicros = 0
    // It may be the transaction, with all that it has written.
    session.blocker = undefined
    this.isExplicit = false
    this.failed = false
    if (this.savepoints.length > 0) this.savepoints = []
    session.deferred.clear()
    this.lockedTables.clear()
    session.catalogWriter.end(committed, logged)
    this.nextIsolation = undefined
    this.nextReadOnly = undefined
    this.deferrable = undefined
    if (committed) {
      session.settings.commit()
      session.notifications.commit()
    } else {
      session.settings.rollback()
      session.notifications.abort()
    }
    session.portals.end(committed)
    session.memory.endTransaction()
    session.statementCache.scopes.endTransaction()
    session.advisory.releaseSince(0)
  }

  /** Call after an error. A failed explicit block can only be rolled back, so it releases its locks at once. */
  fail(): void {
    if (!this.isExplicit) return this.abort()
    this.failed = true
    const { tx } = this
    if (tx === undefined || tx.ended) return
    const last = this.savepoints.at(-1)
    if (last === undefined) tx.rollback()
    else if (tx.undoSlice(last.store)) void this.#undoInBackground(tx, last)
    else tx.rollbackTo(last.store)
    this.#session.advisory.releaseSince(last?.advisory ?? 0)
  }

  async #undoInBackground(tx: OwnedTransaction, { store }: Savepoint): Promise<void> {
    const undoing = (this.#undoing = {})
    try {
      do {
        await this.#session.database.io.scheduler.pace('rolling back to a savepoint', 'urgent')
        if (this.#undoing !== undoing || tx.ended) return
      } while (tx.undoSlice(store))
      tx.rollbackTo(store)
    } catch (error) {
      // The client's ROLLBACK TO reads the same page again, and reports the error.
      if (!(error instanceof DbError)) throw error
    }
  }

  /** Leaves the rest of a failed block's rollback to the caller. */
  stopUndoing(): void {
    this.#undoing = undefined
  }

  /** Begins a failed block in place of one that was lost with its node. */
  beginStandIn(): void {
    this.open()
    this.isExplicit = this.#session.replay.isStandIn = true
    this.fail()
  }

  savepoint(name: string): void {
    this.savepoints.push(takeSavepoint(this.#session, name))
  }

  rollbackTo(name: string): void {
    rollBackToSavepoint(this.#session, name)
  }
}
