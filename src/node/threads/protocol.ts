/** What a store's ordering thread and its worker threads say to each other. `connection` is the id of a client's socket. */

import { DbError, type MemoryBudget, type Timestamp } from '../../base/index.ts'
import type { LogFields, SecureSocket, TlsServerOptions } from '../../io/index.ts'
import type { SlowReport } from '../../operations/diagnostics/slow-query-log.ts'
import type { Change } from '../../sql/catalog/catalog.ts'
import type { SequenceName } from '../../sql/execute/borrowed-counters.ts'
import type { MovedQuery, MovedRows, ReadGrant } from '../../sql/ports/long-work-threads.ts'
import type { SessionIdentity, SessionImage } from '../../sql/ports/session-image.ts'
import type { EngineView, SharedCache, Span } from '../../storage/index.ts'
import type { KeyCheck } from '../../transaction/partitions/requests.ts'
import type { RelayRequest, RelayResponse } from '../../transaction/threads/relay-protocol.ts'
import type { TransactionImage } from '../../transaction/transaction-image.ts'
import type { WorkerStatistics } from './statistics.ts'

export interface WorkerInput {
  /** From 1. */
  readonly number: number
  readonly count: number
  /** It serves no sessions, and gives way to the threads that do. */
  readonly isForLongWork: boolean
  /** See `NodeMemory.share`. */
  readonly memoryCounters: Int32Array
  readonly signals: SharedArrayBuffer
  readonly cache: SharedCache
  readonly budget: MemoryBudget | undefined
  readonly temporaryDirectory: string | undefined
  readonly encryptsSpill: boolean
  readonly catalogs: ReadonlyMap<number, readonly Change[]>
  readonly catalogSerial: number
  readonly fences: Fences
}

/** In a cluster: the commit as of which each table's definition is known. */
type Fences = readonly (readonly [table: number, at: Timestamp])[]

/** Posted on the port that a worker reads before each snapshot. */
export type Update =
  | { readonly view: EngineView }
  | { readonly database: number; readonly changes: readonly Change[]; readonly fences: Fences }
  /** Pins the current view for a fragment, or without spans releases a view that no fragment has taken. */
  | { readonly fragment: string; readonly spans?: readonly Span[] }

/** Accompanies the first image of a lent session. */
export interface LentIdentity extends SessionIdentity {
  readonly slot: SharedArrayBuffer
  readonly messageBytes: number
}

/** A session on its way back to the ordering thread, between two requests, with the changes that the worker has made. */
export interface ReturnedSession extends SessionImage {
  /** See `StatementLifecycle.rejection`. */
  readonly rejection?: ConstructorParameters<typeof DbError> | undefined
  /** An open transaction block. */
  readonly block?: 'failed' | { readonly image: TransactionImage; readonly catalogSerial: number } | undefined
}

export type TlsFacts = Pick<SecureSocket, 'parameters' | 'protocol' | 'peerCertificate'>

/** The methods of the ordering thread. */
export interface OrderingCalls {
  started(): void
  log(level: 'debug' | 'info' | 'warn' | 'error', event: string, fields: LogFields | undefined): void
  report(statistics: WorkerStatistics): void
  reportSlow(report: SlowReport): void
  releaseMemtable(id: number): void
  releaseFile(number: number): void
  readFile(file: number, length: number, position: number): Promise<Uint8Array>
  /** In a cluster. */
  exchange(node: number, body: Uint8Array): Promise<Uint8Array>
  readKey(fragment: string, key: Uint8Array): Promise<Uint8Array | undefined>

  received(connection: number, bytes: Uint8Array): void
  /** The socket has taken so many more bytes. */
  sent(connection: number, bytes: number): void
  closed(connection: number): void
  /** For a socket that stays on the ordering thread. */
  output(connection: number, bytes: Uint8Array): void
  drained(connection: number): Promise<void> | undefined
  pauseInput(connection: number, isPaused: boolean): void

  giveBack(connection: number, session: ReturnedSession): void
  /** A cancellation has crossed the request that it was meant for. */
  cancel(connection: number): void
  lockRow(connection: number, text: string, mode: number): boolean
  unlockRow(connection: number, text: string): void
  unlockTable(connection: number, key: string, mode: number): void
  commit(connection: number, image: TransactionImage): Promise<Timestamp>
  rollback(connection: number): void
  /** In a cluster. See `SessionLink`. */
  relay(connection: number, request: RelayRequest): RelayResponse | Promise<RelayResponse>
  post(connection: number, request: RelayRequest): void
  interrupt(connection: number, message?: string): void
  finish(connection: number): void
  commitOptimistic(
    connection: number,
    image: TransactionImage,
    checks: readonly KeyCheck[],
  ): Promise<Timestamp | undefined>

  lendCounter(storage: number, sequence?: SequenceName): SharedArrayBuffer | undefined
}

/** The methods that workers offer each other. */
export interface PeerCalls {
  exchange(body: Uint8Array): Promise<Uint8Array>
}

/** The methods of a worker thread. */
export interface WorkerCalls extends PeerCalls {
  /** Returns its first rows. */
  startQuery(id: string, image: MovedQuery, catalogSerial: number, grant: ReadGrant): Promise<MovedRows>
  pullQuery(id: string, grant: ReadGrant | undefined): Promise<MovedRows>
  closeQuery(id: string): void

  /** Adds a connection whose socket stays on the ordering thread. */
  relay(connection: number): void
  input(connection: number, bytes: Uint8Array): void
  write(connection: number, bytes: Uint8Array): void
  /** The ordering thread has taken so many more bytes. */
  consumed(connection: number, bytes: number): void
  secure(connection: number, options: TlsServerOptions, begun: Uint8Array | undefined): Promise<TlsFacts>
  end(connection: number): void
  destroy(connection: number): void

  /** @param receivedBytes the input that the ordering thread has handled. The session stays there if more is on its way. */
  lend(connection: number, receivedBytes: number, changes: SessionImage | undefined, identity?: LentIdentity): void
  /** Asks for the session as soon as its request has ended. */
  recall(connection: number, interrupts: boolean): void
  cancel(connection: number, request: number): void
}

/** Each direction of a socket has at most about this many unacknowledged bytes between the threads. */
export const windowBytes = 512 * 1024

export const workerStarting = (number: number): DbError =>
  new DbError('connection_failure', `worker thread ${number} is starting`)
export const workerEnded = (number: number): DbError =>
  new DbError('connection_failure', `worker thread ${number} has ended`)
