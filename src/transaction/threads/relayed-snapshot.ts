/**
 * A worker's side of a snapshot in a cluster. The ordering thread owns the timestamp. Once it reports that a storage is final,
 * the worker pins the engine's view of that moment and reads the storage without further messages. A quiet snapshot
 * (partitions/reads/quiet-snapshot.ts) needs no message at all.
 */
import { type Step, storageOfKey, type Timestamp } from '../../base/index.ts'
import type { EngineCursor, Found, PinnedView, Span } from '../../storage/index.ts'
import { ByteCache } from '../partitions/byte-cache.ts'
import type { Version } from '../partitions/requests.ts'
import { ReadSet } from '../read-set.ts'
import { storageEnd } from '../transaction.ts'
import type { RelayRequest } from './relay-protocol.ts'
import type { WorkerStore } from './worker-store.ts'

/** After so many relayed reads of a storage, waiting for its undecided writes is cheaper than going on. */
const readsBeforeBarrier = 4

export class RelayedSnapshot {
  readonly id: number
  /** 0 until the ordering thread has chosen it. */
  at: Timestamp = 0
  /** As in partitions/reads/snapshot.ts. */
  isCertain = false
  needsCertainty = false
  readonly #store: WorkerStore
  /** Of a quiet snapshot: the view for all storages. */
  #whole: PinnedView | undefined
  #rows: ByteCache<Version> | undefined
  /** By storage. */
  readonly #views = new Map<number, PinnedView>()
  readonly #relayedReads = new Map<number, number>()
  /** Undefined while the ordering thread needs no reads. */
  #unreported: ReadSet | undefined

  constructor(id: number, store: WorkerStore) {
    this.id = id
    this.#store = store
  }

  /** Takes the node's quiet snapshot, if it has one. For a statement that only reads, and has not begun to. */
  takeQuiet(): boolean {
    const { signals, reader, io } = this.#store
    const serial = signals.quietSerial
    const at = signals.quietAt(serial, io.clock.monotonicMicros())
    if (at === 0) return false
    this.#store.refresh()
    if (signals.quietSerial !== serial) return false
    this.at = at
    this.isCertain = true
    this.#whole = reader.pin()
    return true
  }

  /** The results of relayed point reads. */
  get rows(): ByteCache<Version> {
    return (this.#rows ??= new ByteCache())
  }

  /** A snapshot that moves keeps nothing of its earlier timestamp. */
  moveTo(at: Timestamp): void {
    if (this.#whole !== undefined) return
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
    return this.#whole !== undefined || this.#views.has(storageOfKey(key))
  }

  /** Returns the view for a read, and counts the read. */
  #viewOf(storage: number): PinnedView | undefined {
    const view = this.#whole ?? this.#views.get(storage)
    const { directReads } = this.#store
    if (view !== undefined) directReads.set(storage, (directReads.get(storage) ?? 0) + 1)
    return view
  }

  /** Returns undefined unless the key's storage is pinned. */
  get(key: Uint8Array, found: Found): Step | undefined {
    const view = this.#viewOf(storageOfKey(key))
    if (view !== undefined) this.#unreported?.add(key, undefined)
    return view?.get(key, this.at, found)
  }

  cursor(span: Span, reverse: boolean, fillCache: boolean): EngineCursor | undefined {
    const storage = storageOfKey(span.start)
    const view = this.#viewOf(storage)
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
    this.#whole?.release()
    this.#whole = this.#rows = undefined
  }
}
