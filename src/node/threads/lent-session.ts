/**
 * The ordering thread's side of a session that a worker thread may run. The session's lasting state stays here. While it is
 * lent, its transaction is the mirror of the worker's (mirror.ts).
 */
import { DbError, probe } from '../../base/index.ts'
import type { ThreadCalls } from '../../io/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import { applyImage, ImageTracker, identityOf } from '../../sql/session/session-image.ts'
import { asOfSetting } from '../../sql/session/transaction/as-of.ts'
import { SessionSlot } from '../../transaction/threads/session-slot.ts'
import type { WorkerSessions } from '../../transaction/threads/worker-sessions.ts'
import type { TransactionImage } from '../../transaction/transaction-image.ts'
import { Mirror } from './mirror.ts'
import type { ReturnedSession, WorkerCalls } from './protocol.ts'

export interface Lender {
  readonly calls: ThreadCalls<WorkerCalls>
  readonly sessions: WorkerSessions
  /** Returns a recent catalog of a database. */
  catalogAt(serial: number, database: number): Catalog | undefined
}

export class LentSession {
  readonly mirror: Mirror
  readonly #id: number
  readonly #session: ClientSession
  readonly #lender: Lender
  readonly #slot = new SessionSlot()
  readonly #onWorker: ClientSession['onWorker']
  /** Undefined until the first offer. */
  #tracker: ImageTracker | undefined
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
    const { settings, options } = session
    const isTied =
      session.temporarySchema !== 0 ||
      session.notifications.channels.size > 0 ||
      options.replication ||
      session.replay.isResuming ||
      session.advisory.holdsSessionLocks ||
      Number.isFinite(session.cachedSettings.roleMemory) ||
      session.database.inRecovery ||
      !session.reading.conforming ||
      (session.cachedSettings.maxStaleness > 0 && session.database.cluster !== undefined) ||
      settings.explicit(asOfSetting)
    if (isTied || session.block.tx !== undefined || session.onWorker !== undefined || session.closed) return
    const identity = this.#tracker ? undefined : { ...identityOf(session), slot: this.#slot.buffer, messageBytes }
    const changes = (this.#tracker ??= new ImageTracker(session, true)).changes()
    session.timeouts.busy()
    session.onWorker = this.#onWorker
    this.#lender.calls.tell('lend', this.#id, receivedBytes, changes, identity)
  }

  /** Returns false if the session is here already. */
  recall(returned: () => void, interrupts = false): boolean {
    if (this.#session.onWorker === undefined || this.#session.closed) return false
    this.#returned = returned
    this.#lender.calls.tell('recall', this.#id, interrupts)
    return true
  }

  /** Has no effect unless the session is lent. */
  takeBack({ block, rejection, ...changes }: ReturnedSession): void {
    const session = this.#session
    if (session.onWorker === undefined || session.closed) return
    session.onWorker = undefined
    session.rejection = rejection && new DbError(...rejection)
    applyImage(session, changes)
    if (changes.sequences?.length) session.block.sequenceRecord = session.sequences.written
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
