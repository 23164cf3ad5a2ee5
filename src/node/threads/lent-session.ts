/**
 * The ordering thread's side of a session that a worker thread may run. The session's lasting state stays here. While it is
 * lent, its transaction is the mirror of the worker's (mirror.ts).
 */
import { DbError, probe } from '../../base/index.ts'
import type { ThreadCalls } from '../../io/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import type { PreparedStatement } from '../../sql/session/statements/prepared-statement.ts'
import { asOfSetting } from '../../sql/session/transaction/as-of.ts'
import type { Prepared } from '../../sql/session-api.ts'
import { SessionSlot } from '../../transaction/threads/session-slot.ts'
import type { WorkerSessions } from '../../transaction/threads/worker-sessions.ts'
import type { TransactionImage } from '../../transaction/transaction-image.ts'
import { Mirror } from './mirror.ts'
import type { ReturnedSession, SessionOffer, StatementDefinition, WorkerCalls } from './protocol.ts'
import { definitionOf } from './statement-definition.ts'

export interface Lender {
  readonly calls: ThreadCalls<WorkerCalls>
  readonly sessions: WorkerSessions
  /** Returns a recent catalog of a database. */
  catalogAt(serial: number, database: number): Catalog | undefined
  /** Returns the number of the engine's views that the worker has been sent. */
  postedViews(): number
}

export class LentSession {
  readonly mirror: Mirror
  readonly #id: number
  readonly #session: ClientSession
  readonly #lender: Lender
  readonly #slot = new SessionSlot()
  readonly #onWorker: ClientSession['onWorker']
  /** What the worker knows. */
  readonly #statements = new Map<string, Prepared>()
  #settingsRevision = -1
  #returned: (() => void) | undefined

  constructor(id: number, session: ClientSession, lender: Lender) {
    this.#id = id
    this.#session = session
    this.#lender = lender
    this.mirror = new Mirror(session, lender)
    const slot = this.#slot
    this.#onWorker = { slot, cancel: () => lender.calls.tell('cancel', id, slot.request) }
    lender.sessions.add(session.owner, slot)
    session.onClose(() => lender.sessions.remove(session.owner))
  }

  /** Lends the session, which is between transactions, unless its state ties it to this thread. */
  offer(receivedBytes: number, messageBytes: number): void {
    const session = this.#session
    const { settings, processId, databaseOid, options, sessionRole, role } = session
    const isTied =
      session.temporarySchema !== 0 ||
      session.notifications.channels.size > 0 ||
      options.replication ||
      Number.isFinite(session.cachedSettings.roleMemory) ||
      session.database.inRecovery ||
      !session.reading.conforming ||
      (session.cachedSettings.maxStaleness > 0 && session.database.cluster !== undefined) ||
      settings.explicit(asOfSetting)
    if (isTied || session.block.tx !== undefined || session.onWorker !== undefined || session.closed) return
    const slot = this.#slot.buffer
    const identity = { processId, databaseOid, role: session.authenticated, user: options.user, slot, messageBytes }
    const offer: SessionOffer = {
      receivedBytes,
      ...(this.#settingsRevision < 0 && { identity }),
      ...(this.#settingsRevision !== settings.revision && { settings: { ...settings.save(), sessionRole, role } }),
      statements: this.#changedStatements(),
    }
    this.#settingsRevision = settings.revision
    session.timeouts.busy()
    session.onWorker = this.#onWorker
    this.#lender.calls.tell('lend', this.#id, offer)
  }

  #changedStatements(): SessionOffer['statements'] {
    const { statements } = this.#session
    const known = this.#statements
    const changed: [string, StatementDefinition | undefined][] = []
    for (const [name, statement] of statements) {
      if (known.get(name) === statement) continue
      known.set(name, statement)
      changed.push([name, (statement as PreparedStatement).source === undefined ? definitionOf(statement) : undefined])
    }
    if (known.size > statements.size)
      for (const name of known.keys()) if (!statements.has(name) && known.delete(name)) changed.push([name, undefined])
    return changed
  }

  /** Returns false if the session is here already. */
  recall(returned: () => void, interrupts = false): boolean {
    if (this.#session.onWorker === undefined || this.#session.closed) return false
    this.#returned = returned
    this.#lender.calls.tell('recall', this.#id, interrupts)
    return true
  }

  /** Has no effect unless the session is lent. */
  takeBack({ block, unnamed, sequences, newestSeen = 0 }: ReturnedSession): void {
    const session = this.#session
    if (session.onWorker === undefined || session.closed) return
    session.onWorker = undefined
    session.block.noteSeen(newestSeen)
    if (sequences !== undefined) {
      for (const [sequence, value] of sequences.values) session.currvals.note(sequence, value)
      session.currvals.last = sequences.last
      session.block.sequenceRecord = session.sequences.written
    }
    if (unnamed !== undefined) this.#replaceUnnamed(unnamed)
    if (block === undefined) this.mirror.discard()
    else if (this.#beginMirror()) {
      session.block.isExplicit = true
      if (block === 'failed') session.fail()
      else this.#continue(block.image, block.catalogSerial)
    }
    this.#slot.clear()
    this.#returned?.()
    this.#returned = undefined
  }

  /** Ends the connection if the node refuses new transactions, as with a wrong clock. The client's block has already begun. */
  #beginMirror(): boolean {
    try {
      this.#session.transaction()
      return true
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      this.#session.events.terminate(error)
      return false
    }
  }

  /** The socket is gone. */
  abandon(): void {
    this.#session.onWorker = undefined
  }

  #replaceUnnamed(definition: StatementDefinition | null): void {
    const session = this.#session
    session.statements.delete('')
    this.#statements.delete('')
    try {
      if (definition !== null) session.statements.set('', session.prepare(definition.text, definition.types, true))
    } catch (error) {
      // One of its tables is gone, and a Bind reports that the statement is.
      if (!(error instanceof DbError)) throw error
    }
  }

  #continue(image: TransactionImage, catalogSerial: number): void {
    const session = this.#session
    probe('transactionLeftWorker')
    this.mirror.handOver(image)
    session.types.transactionMicros = image.startMicros - 946_684_800_000_000
    if (image.isolation === 'read committed' || image.statements === 0) return
    const catalog = this.#lender.catalogAt(catalogSerial, session.databaseOid)
    if (catalog !== undefined) return session.noteSnapshotCatalog(catalog)
    session.events.terminate(
      new DbError('serialization_failure', 'terminating connection because the catalog of its snapshot is gone', {
        hint: 'Retry the transaction.',
      }),
    )
  }

  cancel(): void {
    if (this.#session.onWorker === undefined) this.#session.cancel()
  }

  unlockTable(key: string, mode: number): void {
    this.#lender.sessions.release(this.#session.owner, key, mode)
  }
}
