/** The access to commit history that the change feed needs. */
import type { Timestamp } from '../../base/index.ts'
import type { Span } from '../../storage/index.ts'
import type { HistoryPage, HistoryRequest } from './node-history.ts'

export interface FeedSource {
  /** See `ChangeFeed.now`. */
  now(): Promise<Timestamp>
  /** Returns a timestamp at or above every acknowledged commit to the spans. */
  latest(spans: readonly Span[]): Promise<Timestamp>
  /** Reads a page of history. No later commit lands in the interval that it covers. */
  read(request: HistoryRequest): Promise<HistoryPage>
  /** Divides spans into the groups that one `watch` can serve. */
  group(spans: readonly Span[]): (readonly Span[])[]
  /** See `NodeHistory.watch`. */
  watch(spans: readonly Span[], after: Timestamp): Promise<void>
  /** Calls `NodeHistory.hold` on every reachable node. */
  hold(at: Timestamp): Promise<void>
}
