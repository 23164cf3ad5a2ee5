/**
 * The change feed: the committed changes of key spans in timestamp order, with resolved timestamps. Any node serves it,
 * across splits and failovers. Change data capture, stream tables and backups read it.
 *
 * It carries every write to the replicated keyspace: rows, index entries, schema fences, the catalog, sequence
 * reservations and job records. It omits storage id 0, which holds replica records, transaction state, event stores and
 * quorum tables. DROP and TRUNCATE appear only as catalog changes: their rows are discarded without deletions.
 */
import type { Timestamp } from '../../base/index.ts'
import type { Span } from '../../storage/index.ts'

/** Every key that the feed can carry. */
export const replicatedSpan: Span = { start: Uint8Array.of(0, 0, 0, 1), end: undefined }

export interface KeyChange {
  /** The commit timestamp. All changes of a transaction share it, and in a cluster unrelated transactions may too. */
  readonly timestamp: Timestamp
  readonly key: Uint8Array
  /** Undefined for a deletion. */
  readonly value: Uint8Array | undefined
  /** The value that the change replaced, if the subscription asked for it and there was one. */
  readonly previous?: Uint8Array | undefined
}

export interface FeedBatch {
  /** Ordered by timestamp, then by key. The bytes are the caller's to keep. About a megabyte at most, or one change. */
  readonly changes: readonly KeyChange[]
  /**
   * This batch and the earlier ones hold every change at or below this timestamp. Changes above it are the beginning of a
   * large commit, which the next batch continues.
   */
  readonly resolved: Timestamp
  /** Set if further changes are ready: an upper bound on the rest of such a commit. */
  readonly pending?: number
}

export interface FeedOptions {
  /** Disjoint and ascending. */
  readonly spans: readonly Span[]
  /** Changes at or below this timestamp are omitted. */
  readonly after: Timestamp
  readonly previous?: boolean
  /** Orders the changes of one timestamp: by ascending rank, then by key. */
  readonly rank?: (change: KeyChange) => number
}

export interface FeedSubscription {
  /**
   * Returns the next changes, each exactly once, as soon as there are any. Returns an empty batch after `waitMs` without
   * changes; with 0, an empty batch's resolved timestamp covers every commit to the spans that was acknowledged before
   * the call, and every earlier result of `now`. An idle standalone node's resolved timestamp stays at its last commit.
   * One call at a time. Memory is bounded at any lag. A subscription that is being read holds back garbage collection.
   * Throws snapshot_too_old if the history was garbage-collected. After any error, subscribe again.
   */
  next(waitMs: number): Promise<FeedBatch>
  /** Makes a pending `next` stop waiting for changes. */
  interrupt(): void
  /** Rejects a pending `next` with query_canceled. */
  close(): void
}

export interface ChangeFeed {
  /** Returns a timestamp at or above every acknowledged commit and below every commit that starts later. */
  now(): Promise<Timestamp>
  subscribe(options: FeedOptions): FeedSubscription
  /**
   * Durably keeps the history after `at` from garbage collection on all nodes, dropped tables included. A later call with
   * the same name moves the protection. It lapses once `at` is older than `limitMs`.
   * Throws snapshot_too_old if that history is already gone.
   */
  protect(name: string, at: Timestamp, limitMs: number): Promise<void>
  release(name: string): Promise<void>
}
