/**
 * A subscription to the change feed. It advances in rounds: choose a timestamp, read all history up to it, sort that by
 * timestamp, and hand it out. Between rounds it long-polls the nodes that serve its spans.
 */
import { assert, DbError, knobs, type Timestamp } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import type { SortSpace } from '../../storage/index.ts'
import { compareKeys, type Span } from '../../storage/index.ts'
import { keyText } from '../buffer/key-text.ts'
import { type FeedBatch, type FeedOptions, type FeedSubscription, replicatedSpan } from './change-feed.ts'
import { ChangeSorter } from './change-sorter.ts'
import type { FeedSource } from './feed-source.ts'
import type { SpanUpTo } from './recent-writes.ts'

/** The pause after repeated wake-ups without a change, as during a lease move or a large commit. */
const backoffMs = 5

export interface SubscriptionHost {
  readonly store: SortSpace & { readonly io: Io }
  readonly source: FeedSource
  /** Above this size a round's changes are sorted in a temporary file. */
  readonly sortBytes: number
  readonly subscriptions: Set<Subscription>
}

export class Subscription implements FeedSubscription {
  /** All history up to this timestamp has been read. */
  position: Timestamp
  /** The position before the last round. The consumer may read the state at any change of that round. */
  held: Timestamp
  /** When the last call of `next` ended, on the monotonic clock; Infinity during a call. */
  activeMicros: number
  readonly #host: SubscriptionHost
  readonly #spans: readonly Span[]
  readonly #previous: boolean
  readonly #rank: FeedOptions['rank']
  /** The watches in flight, by their spans' first keys. One that outlasts a round is reused, unless a lease has moved. */
  readonly #watches = new Set<string>()
  #sorter: ChangeSorter | undefined
  #wake: (() => void) | undefined
  #reject: ((error: DbError) => void) | undefined
  #closed = false
  /** When the pending `next` stops waiting, on the monotonic clock. */
  #deadline = 0

  constructor(host: SubscriptionHost, { spans, after, previous = false, rank }: FeedOptions) {
    const first = replicatedSpan.start
    this.#host = host
    this.#spans = spans
      .map(({ start, end }) => ({ start: compareKeys(start, first) < 0 ? first : start, end }))
      .filter(({ start, end }) => end === undefined || compareKeys(start, end) < 0)
    this.#previous = previous
    this.#rank = rank
    this.position = this.held = after
    this.activeMicros = this.#now()
    host.subscriptions.add(this)
  }

  next(waitMs: number): Promise<FeedBatch> {
    if (this.#closed) return Promise.reject(closed())
    assert(this.#reject === undefined, 'one call of next at a time')
    this.activeMicros = Number.POSITIVE_INFINITY
    const { promise, resolve, reject } = Promise.withResolvers<FeedBatch>()
    this.#reject = reject
    this.#next(waitMs).then(
      (batch) => {
        this.#reject = undefined
        this.activeMicros = this.#now()
        if (this.#closed) this.#dropSorter()
        resolve(batch)
      },
      (error: unknown) => {
        this.#reject = undefined
        this.close()
        reject(error)
      },
    )
    return promise
  }

  interrupt(): void {
    this.#deadline = 0
    this.#wake?.()
  }

  close(): void {
    this.#closed = true
    this.#host.subscriptions.delete(this)
    this.#wake?.()
    // A call in progress still uses the sorter, and drops it when it ends.
    if (this.#reject === undefined) this.#dropSorter()
    else this.#reject(closed())
  }

  #now(): number {
    return this.#host.store.io.clock.monotonicMicros()
  }

  #dropSorter(): void {
    this.#sorter?.close()
    this.#sorter = undefined
  }

  async #next(waitMs: number): Promise<FeedBatch> {
    this.#deadline = this.#now() + waitMs * 1000
    if (this.#sorter !== undefined) await this.#host.store.io.scheduler.pace('change feed')
    for (let quickRounds = 0; this.#sorter?.head === undefined;) {
      const began = this.#now()
      if (quickRounds > 1) await this.#sleep(backoffMs)
      if (waitMs > 0) await this.#watch((this.#deadline - began) / 1000)
      quickRounds = this.#now() - began < 10 * backoffMs * 1000 ? quickRounds + 1 : 0
      await this.#readRound()
      if (this.#now() >= this.#deadline) break
    }
    const sorter = this.#sorter!
    const changes = await sorter.take(knobs.feedBatchBytes)
    if (sorter.head !== undefined) return { changes, resolved: sorter.head.timestamp - 1, pending: sorter.size }
    this.#dropSorter()
    return { changes, resolved: this.position }
  }

  #watch(waitMs: number): Promise<void> {
    const { source } = this.#host
    for (const spans of this.#spans.length === 0 ? [] : source.group(this.#spans)) {
      const name = spans.map(({ start }) => keyText(start, 0, start.length)).join()
      if (this.#watches.has(name)) continue
      this.#watches.add(name)
      // The round that follows a failed watch reports the error.
      const ended = (): void => {
        this.#watches.delete(name)
        this.#wake?.()
      }
      source.watch(spans, this.position).then(ended, ended)
    }
    return this.#sleep(waitMs)
  }

  /** Ends early when a watch does. */
  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel()
        this.#wake = undefined
        resolve()
      }
      const timer = this.#host.store.io.tasks.after(this.#closed ? 0 : Math.min(Math.max(0, ms), 60_000), wake)
      this.#wake = wake
    })
  }

  async #readRound(): Promise<void> {
    const { store, source, sortBytes } = this.#host
    const sorter = (this.#sorter = new ChangeSorter(store, sortBytes, this.#rank))
    const after = (this.held = this.position)
    if (this.#closed) throw closed()
    const at = await source.latest(this.#spans)
    if (at <= after) return
    let spans: readonly SpanUpTo[] = this.#spans.map((span) => ({ ...span, at }))
    while (spans.length > 0) {
      if (this.#closed) throw closed()
      const page = await source.read({ spans, after, previous: this.#previous })
      await sorter.add(page.changes)
      spans = page.rest
      if (spans.length > 0) await store.io.scheduler.pace('change feed')
    }
    await sorter.finish()
    this.position = at
  }
}

function closed(): DbError {
  return new DbError('query_canceled', 'the change feed subscription is closed')
}
