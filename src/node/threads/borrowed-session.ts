/**
 * A worker thread's copy of a client's session. It runs one request at a time. If a request needs the ordering thread, the copy
 * undoes it, and the session goes back there with its open transaction.
 */

import { DbError, END, leaveWorkerNow, type Step, type Timestamp } from '../../base/index.ts'
import type { Io, ThreadCalls } from '../../io/index.ts'
import type { SessionImage } from '../../sql/ports/session-image.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { applyImage, sequencesOf } from '../../sql/session/session-image.ts'
import { statementImage } from '../../sql/session/statements/deferred-statement.ts'
import type { Savepoint } from '../../transaction/index.ts'
import type { KeyCheck } from '../../transaction/partitions/requests.ts'
import { Draws } from '../../transaction/threads/draws.ts'
import type { RelayRequest, RelayResponse } from '../../transaction/threads/relay-protocol.ts'
import type { BorrowedTransaction, SessionLink } from '../../transaction/threads/session-link.ts'
import { SessionSlot } from '../../transaction/threads/session-slot.ts'
import type { WorkerStore } from '../../transaction/threads/worker-store.ts'
import type { TransactionImage } from '../../transaction/transaction-image.ts'
import { Conversation, FrameReader, frontend, Outbox, type Rounds } from '../../wire/index.ts'
import type { LentIdentity, OrderingCalls, ReturnedSession } from './protocol.ts'
import type { RequestOutput } from './request-output.ts'
import { maxRequestBytes } from './request-shape.ts'

/** What the connections of a worker thread share. */
export interface Worker {
  readonly io: Io
  readonly calls: ThreadCalls<OrderingCalls>
  readonly store: WorkerStore
  readonly database: Database
  readonly rounds: Rounds
  readonly connections: Map<number, unknown>
  /** The requests since the last report. */
  requests: number
  reportStatistics(): void
}

const transactionStart: Savepoint = { overlay: 0, rowLocks: 0, tableLocks: 0 }

/**
 * Errors that may be this thread's own. Those of class 42 may end with DDL that is in flight, and only the ordering thread
 * can wait for it. It also knows how to repair damaged blocks.
 */
const isDoubtful = ({ sqlstate }: DbError): boolean => /^(42|0A|XX|54001)/.test(sqlstate)

export class BorrowedSession implements SessionLink {
  readonly slot: SessionSlot
  readonly draws = new Draws()
  catalogSerial = 0
  /** The request has been undone, and must run on the ordering thread. */
  hasLeft = false
  readonly #id: number
  readonly #worker: Worker
  readonly #output: RequestOutput
  readonly #outbox: Outbox
  readonly #frames = new FrameReader()
  readonly #session: ClientSession
  readonly #conversation: Conversation
  #isUnnamedChanged = false
  #requestStart = transactionStart

  constructor(id: number, identity: LentIdentity, worker: Worker, output: RequestOutput, terminated: () => void) {
    const { processId, databaseOid, role, user } = identity
    const slot = (this.slot = new SessionSlot(identity.slot))
    this.#id = id
    this.#worker = worker
    this.#output = output
    this.#outbox = new Outbox(output)
    this.#frames.typed()
    this.#frames.limit = maxRequestBytes
    worker.store.refresh()
    const options = { user, database: '', parameters: new Map(), client: '', isCopy: true }
    const session = (this.#session = worker.database.addSession(processId, databaseOid, role, options))
    worker.store.links.set(session.owner, this)
    session.latestStatement.onChange = (text, micros) => slot.noteStatement(text, micros)
    const conversation = (this.#conversation = new Conversation(session, this.#outbox, worker.io.log))
    conversation.divert = (error) => this.#divert(error)
    // The ordering thread's session reports changed settings, and its database's end.
    session.events = {
      notice: (notice) => conversation.notice(notice),
      parameter: () => {},
      notification: () => {},
      terminate: (error) => {
        if (error.code === 'admin_shutdown') return
        conversation.terminate(error)
        terminated()
      },
    }
  }

  get #tx(): BorrowedTransaction | undefined {
    return this.#session.block.tx as unknown as BorrowedTransaction | undefined
  }

  get mayStream(): boolean {
    return this.#tx?.mayLeave !== true
  }

  get isStreaming(): boolean {
    return this.#output.isStreaming
  }

  get isTerminated(): boolean {
    return this.#conversation.ended
  }

  update(changes: SessionImage): void {
    if (changes.settings !== undefined) this.#worker.store.refresh()
    applyImage(this.#session, changes)
  }

  arrive(): void {
    this.#session.timeouts.idle(false)
  }

  /** Starts a request of request-shape.ts. Until it returns END, await `ready` or `rested`, and `resume`. */
  begin(request: Buffer, statement: string | undefined): Step {
    const { store } = this.#worker
    this.slot.beginRequest()
    this.draws.keep()
    store.refresh()
    this.catalogSerial = store.catalogSerial
    const tx = this.#tx
    this.#requestStart = tx === undefined || tx.ended ? transactionStart : tx.savepoint()
    this.hasLeft = statement !== undefined && !this.#session.statements.has(statement)
    if (this.hasLeft) return END
    if (statement === undefined) this.#isUnnamedChanged = true
    this.#frames.feed(request)
    this.#session.task.resume()
    return this.#advance(END)
  }

  #advance(first: Step): Step {
    let step = first
    while (step === END && this.#frames.next()) if (!this.hasLeft) step = this.#conversation.handle(this.#frames)
    if (step === END) this.#session.task.finish()
    else this.#session.task.suspend()
    return step
  }

  ready(): Promise<void> {
    return this.#conversation.ready()
  }

  rested(): Promise<void> {
    return this.#outbox.blocked && !this.#output.isFull ? this.#outbox.drained() : this.#session.task.yield()
  }

  resume(): Step {
    this.#session.task.resume()
    if (this.#output.isFull && this.#tx?.ended === false && !this.#tx.committing)
      return this.interrupted(leaveWorkerNow)
    return this.#advance(this.#conversation.resume())
  }

  interrupted(error: unknown): Step {
    this.#session.task.resume()
    return this.#advance(this.#conversation.interrupted(error))
  }

  /** Returns the error to report, or undefined if the request leaves. */
  #divert(error: unknown): unknown {
    const tx = this.#tx
    const isCertain = error instanceof DbError && (error.code === 'query_canceled' || !isDoubtful(error))
    if (isCertain || (this.#conversation.isCommitting && error !== leaveWorkerNow) || tx?.committing) return error
    if (this.#session.cancelled !== undefined) return this.#session.cancelled
    this.hasLeft = !this.#output.isStreaming
    if (this.hasLeft) return undefined
    if (typeof error !== 'symbol') return error
    return new DbError('serialization_failure', 'the statement cannot continue on a worker thread', {
      detail: 'The rows that were returned so far are incomplete.',
      hint: 'Retry it in a transaction that has set a savepoint.',
    })
  }

  /** Queues the response of the request that has ended. */
  finishRequest(): void {
    const { status } = this.#session
    this.#tx?.endRequest()
    this.#worker.requests++
    this.slot.state = status === 'I' ? 0 : status === 'T' ? 2 : 3
    this.#outbox.release()
    this.#outbox.flush()
    this.#output.finishRequest()
  }

  /** Gives the session up. The ordering thread continues with the input. */
  leave(input: Buffer): ReturnedSession {
    const session = this.#session
    const tx = this.#tx?.ended ? undefined : this.#tx
    if (this.hasLeft) {
      this.#outbox.writer.reset()
      this.#output.discardRequest()
      session.portals.closeUnnamed()
      tx?.rollbackTo(this.#requestStart)
      this.draws.giveBack()
    }
    this.hasLeft = false
    const { status, rejection } = session
    const catalogSerial = tx?.catalogSerial ?? 0
    const image = tx?.handOver()
    const block = status === 'I' ? undefined : status === 'E' ? 'failed' : { image: image!, catalogSerial }
    if (this.#tx !== undefined) this.#tx.isMirrored = true
    session.block.abort()
    session.sync()
    session.timeouts.busy()
    const sequences = sequencesOf(session)
    session.currvals.clear()
    return {
      block,
      rejection: rejection && [rejection.code, rejection.message, { detail: rejection.detail, hint: rejection.hint }],
      statements: this.#takeUnnamed(input),
      sequences,
      newestSeen: session.block.newestSeen,
    }
  }

  #takeUnnamed(input: Buffer): SessionImage['statements'] {
    if (!this.#isUnnamedChanged) return undefined
    const { statements } = this.#session
    const statement = statements.get('')
    this.#isUnnamedChanged = false
    statements.delete('')
    const isReplaced = input[0] === frontend.query || (input[0] === frontend.parse && input[5] === 0)
    return [['', statement === undefined || isReplaced ? null : statementImage(statement)]]
  }

  cancel(): void {
    this.#session.cancel()
  }

  /** Ends the running request, and the session, with 57P01. */
  shutDown(): void {
    this.#conversation.interrupt()
  }

  /** The client is gone. A short write that it has sent still runs, as on the ordering thread. */
  abandon(): void {
    if (this.mayStream) this.cancel()
  }

  close(): void {
    this.#session.close()
    this.#worker.store.links.delete(this.#session.owner)
  }

  lockRow(text: string, mode: number): Promise<boolean> {
    return this.#worker.calls.call('lockRow', this.#id, text, mode)
  }

  unlockRow(text: string): void {
    this.#output.after(this.#worker.calls.call('unlockRow', this.#id, text))
  }

  unlockTable(key: string, mode: number): void {
    this.#output.after(this.#worker.calls.call('unlockTable', this.#id, key, mode))
  }

  commit(image: TransactionImage): Promise<Timestamp> {
    return this.#worker.calls.call('commit', this.#id, image)
  }

  rollback(): void {
    this.#output.after(this.#worker.calls.call('rollback', this.#id))
  }

  relay(request: RelayRequest): Promise<RelayResponse> {
    return this.#worker.calls.call('relay', this.#id, request)
  }

  post(request: RelayRequest): void {
    this.#worker.calls.tell('post', this.#id, request)
  }

  interrupt(message?: string): void {
    this.#worker.calls.tell('interrupt', this.#id, message)
  }

  finish(): void {
    this.#worker.calls.tell('finish', this.#id)
  }

  commitOptimistic(image: TransactionImage, checks: readonly KeyCheck[]): Promise<Timestamp | undefined> {
    return this.#worker.calls.call('commitOptimistic', this.#id, image, checks)
  }
}
