/**
 * Batched access: how a statement reads and locks many remote keys with one request per node.
 *
 * An operator that knows its keys names them with `wantRead` and `wantScan`. Any other work is done first as a dry run, in
 * which the transaction records what it lacks instead of requesting it:
 *
 *   a read or scan   is recorded and throws `deferred`
 *   a row lock       is recorded and assumed granted, with no row under the key
 *   a write          is dropped
 *
 * `flush` then requests all recorded items in parallel, within a byte budget, and the real run finds them cached. The cache
 * only saves requests: whatever it lacks, the real run requests by itself.
 */
import type { Step, Timestamp } from '../base/index.ts'
import type { Span } from '../storage/index.ts'

/** Thrown by a dry run that can get further after the next `flush`. */
export const deferred = Symbol('deferred')
/** Thrown by a dry or optimistic run that has reached work which only a normal run may do. */
export const abandoned = Symbol('abandoned')

/** Requests to other nodes, and their bytes in both directions. */
export interface Traffic {
  requests: number
  bytes: number
}

/** How to compute a row's next version from its newest one (partitions/hot-rows.ts). Only the SQL layer reads the bytes. */
export interface RowUpdate {
  readonly program: Uint8Array
  readonly values: Uint8Array
  /** The gateway needs the version that was written, even if the response is lost. */
  readonly returnsRow: boolean
}

export interface PendingUpdate extends RowUpdate {
  /** After the commit, if `returnsRow`: the version that the leaseholder wrote, unless it is the run's own. */
  row?: Uint8Array | undefined
}

export interface BatchedAccess {
  /** Whether reads may need requests: other nodes lead partitions, and no barrier or read lease has made the statement's reads local. */
  readonly remote: boolean
  /** Whether locks, and reads of the newest versions, may need requests. */
  readonly locksRemotely: boolean
  /** Whether an optimistic run saves round trips. */
  readonly prefersOptimism: boolean
  readonly traffic: Readonly<Traffic>
  /** Counts the transaction's reads, locks and writes, local ones included. */
  readonly accesses: number
  /**
   * An optimistic run reads the local replica and takes no locks. Its commit takes the locks and checks the versions, so a
   * short write needs one request. It must be the transaction's only work.
   */
  mode: 'normal' | 'dry' | 'optimistic'
  /**
   * A snapshot under a read lease has all acknowledged writes, but its timestamp may be older than a reading of a clock. Off
   * for callers that compare the two, and for background work, whose reads are too rare to make commits wait for this node.
   */
  usesReadLeases: boolean
  /** Set when a dry run assumes a lock. The caller clears it before each row. */
  assumed: boolean
  /** Whether the last `flush` contradicted such an assumption. */
  readonly mispredicted: boolean

  /** Records a key for `get`. Returns false if it needs no request. */
  wantRead(key: Uint8Array): boolean
  /** Records the first `limit` entries of a span for `cursor`. Returns false if they need no request. */
  wantScan(span: Span, reverse: boolean, limit: number): boolean
  /** Records a read from outside the transaction's store. It resolves to the number of bytes read. */
  wantFetch(fetch: () => Promise<number>): void
  /** Counts such a read that was made without `flush`. */
  countRequest(): void
  /** Requests the recorded items: ROW or WAIT. In a dry run it throws `deferred` and leaves them to the outer batch. */
  flush(): Step

  /** Says that the statement has no locking clause. Under a read lease, `remote` is then false. */
  notePlainReads(isReadOnly: boolean): void
  /** Lets this node's replicas of the spans serve the statement's snapshot (partitions/read-barrier.ts): ROW or WAIT. */
  passBarrier(spans: readonly Span[]): Step
  /**
   * Returns the timestamp at which other nodes may read the barrier's spans for this statement, and counts them as read.
   * Undefined if the transaction has written, or a version may be uncertain.
   */
  shareSnapshot(spans: readonly Span[]): Timestamp | undefined
  /** Reads at the timestamp that another node's `shareSnapshot` returned. */
  joinSnapshot(at: Timestamp): void
  /** Returns the spans that the engine holds, at this moment, with every version of the snapshot. `passBarrier` adds to them. */
  finalSpans(): Span[]

  /**
   * Dry runs that lock, and their real runs, go between these calls. Prefetched locks never wait for another lock. Unused
   * ones are released at the end, and before any lock wait, so they cause no deadlock.
   * @param quota for SELECT … FOR UPDATE: the number of locks that it needs
   */
  beginLocking(quota?: number): void
  endLocking(): void
  /** Makes the next `cursorLatest` read again instead of using prefetched entries. */
  forgetScans(): void

  /**
   * Commits an optimistic run: END or WAIT. On a conflict it throws `abandoned`, and the transaction stays open.
   * @param update lets the leaseholder compute the written row again if it has changed
   */
  commitOptimistic(update?: PendingUpdate): Step
}
