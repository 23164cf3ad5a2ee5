/** The interfaces between a session on a worker thread and its transaction. */

import type { Timestamp } from '../../base/index.ts'
import type { OwnedTransaction } from '../owned-transaction.ts'
import type { KeyCheck } from '../partitions/requests.ts'
import type { TransactionImage } from '../transaction-image.ts'
import type { Counter, Draws } from './draws.ts'
import type { RelayRequest, RelayResponse } from './relay-protocol.ts'
import type { SessionSlot } from './session-slot.ts'

/** A session's requests to the ordering thread. They arrive in order. */
export interface SessionLink {
  readonly slot: SessionSlot
  /** `WorkerStore.catalogSerial` when the client's request began. */
  readonly catalogSerial: number
  /** Whether the client has a part of the response, so that the request can no longer leave the thread. */
  readonly isStreaming: boolean
  readonly draws: Draws
  /** On a standalone node. Resolves to false if another transaction holds the row. */
  lockRow(text: string, mode: number): Promise<boolean>
  unlockRow(text: string): void
  unlockTable(key: string, mode: number): void
  commit(image: TransactionImage): Promise<Timestamp>
  rollback(): void

  // ---- on a cluster node

  relay(request: RelayRequest): Promise<RelayResponse>
  /** As `relay`, for a request without a result. */
  post(request: RelayRequest): void
  /** Ends the wait of the request in flight. */
  interrupt(message?: string): void
  /** Commits a transaction that has neither writes nor row locks. */
  finish(): void
  /** Resolves to undefined after a conflict. The ordering thread has then forgotten the transaction. */
  commitOptimistic(image: TransactionImage, checks: readonly KeyCheck[]): Promise<Timestamp | undefined>
}

/** A client's transaction on a worker thread. */
export interface BorrowedTransaction extends Omit<OwnedTransaction, 'store' | 'isMirrored'> {
  isMirrored: boolean
  /** `WorkerStore.catalogSerial` at the first snapshot. */
  readonly catalogSerial: number
  /** Whether the current statement may still leave the thread, so that its rows must be held back. */
  readonly mayLeave: boolean
  /** A value was taken from a shared counter. It goes back if the statement leaves. */
  noteDraw(counter: Counter, value: number): void
  /** Call after each request of the client. */
  endRequest(): void
  /** Ends the transaction here, and leaves its slot to the thread that continues it. */
  handOver(): TransactionImage
}
