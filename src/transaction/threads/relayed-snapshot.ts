/**
 * A worker's side of a snapshot in a cluster. The ordering thread owns the timestamp. Once it reports that a storage is final,
 * the worker pins the engine's view of that moment and reads the storage without further messages.
 */
import { type Step, storageOfKey, type Timestamp } from '../../base/index.ts'
import type { EngineCursor, Found, PinnedView, Span } from '../../storage/index.ts'
import { ByteCache } from '../partitions/byte-cache.ts'
import type { Version } from '../partitions/requests.ts'
import { ReadSet } from '../read-set.ts'
import { storageEnd } from '../transaction.ts'
import type { RelayRequest } from './relay-protocol.ts'

/** After so many relayed reads of a storage, waiting for its undecided writes is cheaper than going on. */
const readsBeforeBarrier = 4

export class RelayedSnapshot {
  readonly id: number
  /** 0 until the ordering thread has chosen it. */
  at: Timestamp = 0
  #rows: ByteCache<Version> | undefined
  /** By storage. */
  readonly #views = new Map<number, PinnedView>()
  readonly #relayedReads = new Map<number, number>()
  /** Undefined while the ordering thread needs no reads. */
  #unreported: ReadSet | undefined

  constructor(id: number) {
    this.id = id
  }

  /** The results of relayed point reads. */
  get rows(): ByteCache<Version> {
    return (this.#rows ??= new ByteCache())
  }

  /** A snapshot that moves keeps nothing of its earlier timestamp. */
  moveTo(at: Timestamp): void {
    if (this.at !== 0 && this.at !== at) this.release()
    this.at = at
  }

  /** Counts a relayed read, and returns whether to ask for its storage. A lone point read does not. */
  pinRequest(storage: number, isScan: boolean): RelayRequest['pin'] {
    const isFirst = this.#relayedReads.size === 0
    const count = (this.#relayedReads.get(storage) ?? 0) + 1
    this.#relayedReads.set(storage, count)
    if (count > readsBeforeBarrier || (isFirst && !isScan)) return undefined
    return { storage, waits: count === readsBeforeBarrier }
  }

  pin(storage: number, view: PinnedView, tracksReads: boolean): void {
    this.#views.get(storage)?.release()
    this.#views.set(storage, view)
    if (tracksReads) this.#unreported ??= new ReadSet()
  }

  isPinned(key: Uint8Array): boolean {
    return this.#views.has(storageOfKey(key))
  }

  /** Returns undefined unless the key's storage is pinned. */
  get(key: Uint8Array, found: Found): Step | undefined {
    const view = this.#views.get(storageOfKey(key))
    if (view !== undefined) this.#unreported?.add(key, undefined)
    return view?.get(key, this.at, found)
  }

  cursor(span: Span, reverse: boolean, fillCache: boolean): EngineCursor | undefined {
    const storage = storageOfKey(span.start)
    const view = this.#views.get(storage)
    if (view !== undefined) this.#unreported?.add(span.start, span.end ?? storageEnd(storage))
    return view?.cursor(span, this.at, { reverse, fillCache })
  }

  /** Returns the reads from pinned storages since the last call. */
  takeReads(): Span[] | undefined {
    const spans = this.#unreported?.spans(this.at)
    if (!spans?.length) return undefined
    this.#unreported = new ReadSet()
    return spans
  }

  /** Lets go of the engine's memory. Later reads are relayed again. */
  release(): void {
    for (const view of this.#views.values()) view.release()
    this.#views.clear()
    this.#relayedReads.clear()
    this.#rows = undefined
  }
}
