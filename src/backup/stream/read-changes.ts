/** Reads a database's changes as batches, in rounds. Each round ends at a transactionally consistent timestamp. */
import type { Timestamp } from '../../base/index.ts'
import type { FeedSubscription } from '../../transaction/index.ts'
import { type Batch, BatchBuilder } from './entries.ts'
import { readEvents } from './event-entries.ts'
import { readQuorumChanges } from './quorum-entries.ts'
import { copiedSpans, type NodeStores, type Positions, waitForWallClock } from './source.ts'

export interface ChangePosition {
  readonly timestamp: Timestamp
  readonly positions: Positions
}

/** After an error, close it and open another at the last position whose batches were stored. */
export class ChangeReader implements ChangePosition {
  /** Every commit at or below it has been returned, and none above it. Valid between rounds. */
  timestamp: Timestamp
  readonly positions: Positions
  readonly #stores: NodeStores
  readonly #subscription: FeedSubscription

  /** The caller protects the timestamp: with `keepChanges` if it calls `round`. */
  constructor(stores: NodeStores, { timestamp, positions }: ChangePosition) {
    this.#stores = stores
    this.timestamp = timestamp
    this.positions = { ...positions }
    this.#subscription = stores.store.feed.subscribe({ spans: copiedSpans, after: timestamp })
  }

  /**
   * Yields every change that was acknowledged before the call. Commits come first, so that a write which has left an outbox
   * by the new timestamp is in the same round.
   */
  async *round(pace?: () => Promise<void>): AsyncGenerator<Batch> {
    yield* this.commits(pace)
    yield* readQuorumChanges(this.#stores, this.positions)
    yield* readEvents(this.#stores, this.positions)
  }

  /** The transactional part of a round. */
  async *commits(pace?: () => Promise<void>): AsyncGenerator<Batch> {
    const builder = new BatchBuilder('changes', this.#stores.batchBytes)
    const now = await this.#stores.store.feed.now()
    let newest = 0
    while (this.timestamp < Math.max(now, newest)) {
      const { changes, resolved } = await this.#subscription.next(0)
      for (const { key, timestamp, value } of changes) {
        builder.add(key, timestamp, value)
        newest = timestamp
        if (builder.isFull) yield* builder.take()
      }
      this.timestamp = resolved
      await pace?.()
    }
    yield* builder.take()
    await waitForWallClock(this.#stores, this.timestamp)
  }

  close(): void {
    this.#subscription.close()
  }
}
