/**
 * The change feed: the committed changes of key spans in timestamp order, with resolved timestamps. Any node serves it,
 * across splits and failovers. Change data capture, stream tables and backups read it.
 */
import type { Timestamp } from '../../base/index.ts'
import type { Span } from '../../storage/index.ts'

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
}

export interface FeedOptions {
  /** Disjoint and ascending. */
  readonly spans: readonly Span[]
  /** Changes at or below this timestamp are omitted. */
  readonly after: Timestamp
  readonly previous?: boolean
}

export interface FeedSubscription {
  /**
   * Returns the next changes, each exactly once, as soon as there are any. Returns an empty batch after `waitMs` without
   * changes; with 0, its resolved timestamp covers every commit that was acknowledged before the call.
   * One call at a time. Memory is bounded at any lag.
   * Throws snapshot_too_old if the history was garbage-collected. After any error, subscribe again.
   */
  next(waitMs: number): Promise<FeedBatch>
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
