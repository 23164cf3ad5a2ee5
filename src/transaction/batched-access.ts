/**
 * Batched access: how a statement reads and locks many remote keys with one request per node.
 *
 * An operator that knows its keys names them with `Transaction.want` or `Prefetcher.announce`. Any other work is done first as a dry run, in
 * which the transaction records what it lacks instead of requesting it:
 *
 *   a read or scan   is recorded and throws `deferred`
 *   a row lock       is recorded and assumed granted, with no row under the key
 *   a write          is dropped
 *
 * `flush` then requests all recorded items in parallel, within a byte budget, and the real run finds them cached. The cache
 * only saves requests: whatever it lacks, the real run requests by itself.
 */
import type { Step } from '../base/index.ts'
import type { Span } from '../storage/index.ts'

/** Thrown by a dry run that can get further after the next `flush`. */
export const deferred = Symbol('deferred')
/** Thrown by a dry or optimistic run that has reached work which only a normal run may do. */
export const abandoned = Symbol('abandoned')

/** The state of the current statement's run, which the executor and the transaction share. */
export class RunState {
  /**
   * An optimistic run reads the local replica and takes no locks. Its commit takes the locks and checks the versions, so a
   * short write needs one request. It must be the transaction's only work.
   */
  mode: 'normal' | 'dry' | 'optimistic' = 'normal'
  /** Whether the statement's driver catches `rerunStatement`. */
  rerunnable = false
  /** Set when the dry run of an item assumes a lock. */
  assumed = false
  /** In a cluster: counts the transaction's reads, locks and writes, local ones included. */
  accesses = 0
  /** The transaction's requests to other nodes, and their bytes in both directions. */
  requests = 0
  bytes = 0
  /** The count of requests when a read barrier was passed. Those needed no dry runs. */
  barrierRequests = 0
  /** The requests for locks that `Prefetcher.announce` has announced. */
  announcedRequests = 0

  /** The requests that dry runs may combine. */
  get otherRequests(): number {
    return this.requests - this.announcedRequests
  }
}

/** The first `limit` entries of a span. */
export interface WantedScan {
  readonly span: Span
  readonly reverse?: boolean
  readonly limit: number
}

/** A row lock that a statement is about to take. */
export interface KeyNeed {
  /** An array of its own. */
  readonly key: Uint8Array
  readonly mode: number
  /**
   * What the statement asks next. `change`: whether the row has changed since the snapshot. `claim`: whether the key is unused.
   * `upsert`: the same, and otherwise for its row. `read`: for the newest version. `lock`: nothing.
   */
  readonly use: 'change' | 'claim' | 'upsert' | 'read' | 'lock'
}

/** A dry run's read from outside the transaction's store. It resolves to the number of bytes read. */
export type WantedFetch = () => Promise<number>

/** Collects a transaction's requests. SQL reaches it only through `Transaction.want` and prefetchers. */
export interface BatchedAccess {
  /** Whether reads may need requests: other nodes lead partitions, and no barrier or read lease has made the statement's reads local. */
  readonly remote: boolean
  /** Whether locks, and reads of the newest versions, may need requests. */
  readonly locksRemotely: boolean
  /** Whether the last `flush` contradicted a dry run's assumption. */
  readonly mispredicted: boolean
  /** The locks that dry runs want or have acquired, and that no real run has taken. */
  readonly prefetchedLocks?: number

  wantRead(key: Uint8Array): boolean
  wantScan(scan: WantedScan): boolean
  wantFetch(fetch: WantedFetch): void
  /** Requests the recorded items: ROW or WAIT. In a dry run it throws `deferred` and leaves them to the outer batch. */
  flush(): Step

  /**
   * Dry runs that lock, and their real runs, go between these calls. Prefetched locks never wait for another lock. Unused
   * ones are released at the end, and before any lock wait, so they cause no deadlock.
   * @param quota for SELECT … FOR UPDATE: the number of locks that it needs
   */
  beginLocking(quota?: number): void
  endLocking(): void
  /** See `Prefetcher.announce`. The result releases the locks that were not taken. */
  wantLocks(list: () => Iterable<KeyNeed>): (() => void) | undefined
  /** Makes the next scan of the newest versions read again instead of using prefetched entries. */
  forgetScans(): void
}
