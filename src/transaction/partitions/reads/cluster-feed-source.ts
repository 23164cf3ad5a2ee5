/** The gateway's side of the change feed: one request per leaseholder node, whatever the number of partitions. */
import type { Timestamp } from '../../../base/index.ts'
import { compareKeys, type Span } from '../../../storage/index.ts'
import { replicatedSpan } from '../../feed/change-feed.ts'
import type { FeedSource } from '../../feed/feed-source.ts'
import type { HistoryPage, HistoryRequest } from '../../feed/node-history.ts'
import type { SpanUpTo } from '../../feed/recent-writes.ts'
import type { ClusterStore } from '../cluster-store.ts'
import { feedClockOperation, historyOperation, holdOperation, type Operation, watchOperation } from '../routing.ts'
import type { FeedResponse } from './feed-service.ts'

export class ClusterFeedSource implements FeedSource {
  readonly #store: ClusterStore

  constructor(store: ClusterStore) {
    this.#store = store
  }

  /** The second pass advances every leaseholder's clock to the highest reading of the first. */
  async now(): Promise<Timestamp> {
    const at = await this.latest([replicatedSpan])
    await this.#readClocks([{ ...replicatedSpan, at }])
    return at
  }

  latest(spans: readonly Span[]): Promise<Timestamp> {
    return this.#readClocks(spans.map((span) => ({ ...span, at: 0 })))
  }

  async read(request: HistoryRequest): Promise<HistoryPage> {
    const responses = await this.#askAll(historyOperation, request)
    return { changes: responses.flatMap(({ changes }) => changes), rest: restOf(responses) }
  }

  group<S extends Span>(spans: readonly S[]): S[][] {
    const store = this.#store
    const parts = spans.flatMap((span) => store.splitSpan(span).map((part) => ({ ...span, ...part })))
    // A partition whose leader is unknown forms a group of its own.
    return [...Map.groupBy(parts, ({ start }) => store.routing.leaderOf(start) || -store.partitionOf(start)).values()]
  }

  watch(spans: readonly Span[], after: Timestamp): Promise<void> {
    const request = { spans: spans.map((span) => ({ ...span, at: 0 })), after, previous: false }
    return this.#store.routing.ask(watchOperation, spans[0].start, request)
  }

  /** A node that misses this finds the protection before it next collects, or later fails reads with snapshot_too_old. */
  async hold(at: Timestamp): Promise<void> {
    const { history, host, routing } = this.#store
    history.hold(at)
    const reachable = [...host.peers()].filter((node) => host.liveness.hears(node))
    await Promise.all(reachable.map((node) => routing.askOnce(holdOperation, node, at)))
  }

  async #readClocks(all: readonly SpanUpTo[]): Promise<Timestamp> {
    const { clock } = this.#store
    for (let spans = all; spans.length > 0;) {
      const responses = await this.#askAll(feedClockOperation, { spans, after: 0, previous: false })
      for (const response of responses) clock.observe(response.clock)
      spans = restOf(responses)
    }
    return clock.last
  }

  #askAll(operation: Operation<HistoryRequest, FeedResponse>, request: HistoryRequest): Promise<FeedResponse[]> {
    const { routing } = this.#store
    const groups = this.group(request.spans)
    return Promise.all(groups.map((spans) => routing.ask(operation, spans[0].start, { ...request, spans })))
  }
}

function restOf(responses: readonly FeedResponse[]): SpanUpTo[] {
  return responses.flatMap(({ rest }) => rest).sort((a, b) => compareKeys(a.start, b.start))
}
