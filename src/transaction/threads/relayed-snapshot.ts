/**
 * A worker's side of a snapshot in a cluster. The ordering thread owns the timestamp, and makes the reads. At a quiet snapshot
 * (partitions/reads/quiet-snapshot.ts) the worker pins the engine's view, and reads it without any message.
 */
import { type Step, storageOfKey, type Timestamp } from '../../base/index.ts'
import type { EngineCursor, Found, PinnedView, Span } from '../../storage/index.ts'
import { ByteCache } from '../partitions/byte-cache.ts'
import type { Version } from '../partitions/requests.ts'
import type { WorkerStore } from './worker-store.ts'

export class RelayedSnapshot {
  readonly id: number
  /** 0 until the ordering thread has chosen it. */
  at: Timestamp = 0
  /** As in partitions/reads/snapshot.ts. */
  isCertain = false
  needsCertainty = false
  readonly #store: WorkerStore
  /** Set for a quiet snapshot. */
  #view: PinnedView | undefined
  #rows: ByteCache<Version> | undefined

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
    this.#view = reader.pin()
    return true
  }

  /** The results of relayed point reads. */
  get rows(): ByteCache<Version> {
    return (this.#rows ??= new ByteCache())
  }

  /** A snapshot that moves keeps nothing of its earlier timestamp. */
  moveTo(at: Timestamp): void {
    if (this.#view !== undefined) return
    if (this.at !== 0 && this.at !== at) this.release()
    this.at = at
  }

  get isQuiet(): boolean {
    return this.#view !== undefined
  }

  /** Returns the view for a read, and counts the read. */
  #viewFor(key: Uint8Array): PinnedView | undefined {
    if (this.#view === undefined) return undefined
    const [{ directReads }, storage] = [this.#store, storageOfKey(key)]
    directReads.set(storage, (directReads.get(storage) ?? 0) + 1)
    return this.#view
  }

  /** Returns undefined unless it is quiet. */
  get(key: Uint8Array, found: Found): Step | undefined {
    return this.#viewFor(key)?.get(key, this.at, found)
  }

  /** Returns undefined unless it is quiet. */
  cursor(span: Span, reverse: boolean, fillCache: boolean): EngineCursor | undefined {
    return this.#viewFor(span.start)?.cursor(span, this.at, { reverse, fillCache })
  }

  /** Lets go of the engine's memory. Later reads are relayed again. */
  release(): void {
    this.#view?.release()
    this.#view = this.#rows = undefined
  }
}
