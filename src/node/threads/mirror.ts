/** The ordering thread's copy of a worker's transaction. It holds the row locks and commits. In a cluster it also reads. */

import { DbError, probe, ROW, type Step, type Timestamp, WAIT } from '../../base/index.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import { abandoned, ClusterTransaction, endWait, textKey } from '../../transaction/index.ts'
import type { KeyCheck } from '../../transaction/partitions/requests.ts'
import type { StandaloneTransaction } from '../../transaction/standalone-transaction.ts'
import type { RelayRequest, RelayResponse } from '../../transaction/threads/relay-protocol.ts'
import { RelayServer } from '../../transaction/threads/relay-server.ts'
import type { WorkerSessions } from '../../transaction/threads/worker-sessions.ts'
import type { TransactionImage } from '../../transaction/transaction-image.ts'

interface MirrorHost {
  readonly sessions: WorkerSessions
}

/** Methods without a comment are those of `SessionLink`. */
export class Mirror {
  readonly #session: ClientSession
  readonly #host: MirrorHost
  #server: RelayServer | undefined

  constructor(session: ClientSession, host: MirrorHost) {
    this.#session = session
    this.#host = host
  }

  /** Begins it if there is none. */
  get #tx(): StandaloneTransaction | ClusterTransaction {
    this.#requireOpen()
    return this.#session.transaction() as StandaloneTransaction | ClusterTransaction
  }

  #requireOpen(): void {
    if (this.#session.closed) throw new DbError('admin_shutdown', 'terminating connection due to administrator command')
  }

  /** Makes it the transaction that this thread continues, with the worker's writes and table locks. */
  handOver(image: TransactionImage): void {
    const tx = this.#tx
    if (this.#server?.tx === tx) this.#server.close()
    this.#server = undefined
    tx.adopt(image)
    this.#session.catalogWriter.adoptChecks(tx, image.checkedTables)
    this.#host.sessions.handOver(tx)
  }

  /** Drops it without counting a rollback. */
  discard(): void {
    const { tx } = this.#session.block
    this.#server = undefined
    if (!(tx instanceof ClusterTransaction)) return
    tx.isMirrored = true
    this.#session.block.abort()
  }

  lockRow(text: string, mode: number): boolean {
    return !this.#session.closed && this.#tx.lockRow(textKey(text), mode, 'skip') === ROW
  }

  unlockRow(text: string): void {
    if (!this.#session.closed && this.#session.block.tx !== undefined) this.#tx.unlockRow(text)
  }

  relay(request: RelayRequest): RelayResponse | Promise<RelayResponse> {
    const tx = this.#tx as ClusterTransaction
    probe('relayedRequest')
    if (this.#server?.tx !== tx) this.#server = new RelayServer(tx)
    return this.#server.serve(request)
  }

  post(request: RelayRequest): void {
    try {
      void this.relay(request)
    } catch (error) {
      // These calls only save requests. The next one with a result meets the same error.
      if (!(error instanceof DbError)) throw error
    }
  }

  interrupt(message = 'canceling statement'): void {
    const { owner, block } = this.#session
    const error = new DbError('query_canceled', message)
    block.tx?.cancelCommit?.(error)
    endWait(owner, error)
    owner.remote?.abort(error)
  }

  commit(image: TransactionImage): Promise<Timestamp> {
    const session = this.#session
    return this.#abortOnError(async () => {
      const tx = this.#tx
      this.handOver(image)
      if (image.writes === undefined) session.block.sequenceRecord = session.sequences.written
      await this.#settle(() => session.block.commit(true))
      return tx.commitTimestamp
    })
  }

  commitOptimistic(image: TransactionImage, checks: readonly KeyCheck[]): Promise<Timestamp | undefined> {
    const session = this.#session
    probe('relayedOptimisticCommit')
    return this.#abortOnError(async () => {
      const tx = this.#tx as ClusterTransaction
      // The table locks stay with the worker, which may run the statement again.
      tx.adopt(image, checks)
      try {
        await this.#settle(() => tx.commit(), tx)
      } catch (error) {
        if (error !== abandoned) throw error
        return void this.discard()
      }
      await this.#settle(() => session.block.commit())
      return tx.commitTimestamp
    })
  }

  async #settle(call: () => Step, waiter: Pick<ClientSession, 'blocker'> = this.#session): Promise<void> {
    for (this.#requireOpen(); call() === WAIT; this.#requireOpen()) await waiter.blocker?.ready()
  }

  async #abortOnError<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (error) {
      this.rollback()
      throw error
    }
  }

  finish(): void {
    // The next transaction's calls can follow at once, so this one must not wait. It has no writes to lose.
    if (!this.#session.closed && this.#session.block.commit() === WAIT) this.discard()
  }

  rollback(): void {
    const session = this.#session
    if (session.closed) return
    this.interrupt()
    session.block.abort()
  }
}
