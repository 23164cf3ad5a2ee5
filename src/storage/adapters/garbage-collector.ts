/**
 * Deletes versions that no reader can see: excised spans, aborted generations, and versions superseded below the
 * retention threshold. It judges by the oldest open snapshot, and works one bounded batch at a time.
 */
import { knobs, storageOfKey, successor, type Timestamp } from '../../base/index.ts'
import type { Tasks } from '../../io/index.ts'
import type { Span } from '../engine.ts'
import { compareKeys } from '../key-order.ts'
import type { Mutation } from './key-value-store.ts'
import { StorageCounts, sampleKey } from './statistics.ts'
import { hides, isVisible, type Tombstone, withoutUncommitted } from './store-state.ts'
import { boundOf, generationOf, keyOf, kinds, spanOfStorage, timestampOf } from './version-keys.ts'
import { batchLimits, type Snapshot, type VersionStore } from './version-store.ts'

interface Entry {
  readonly stored: Uint8Array
  readonly key: Uint8Array
  readonly kind: number
  readonly bytes: number
}

/** Each `next` does one batch. */
type Task = AsyncGenerator<void, void>

export class GarbageCollector {
  /** Sweeps every storage with unswept versions, however few. Cleared when none is left. */
  thorough = false
  sweeps = 0
  readonly #store: VersionStore
  readonly #tasks: Pick<Tasks, 'yield'>
  /** By storage id: the threshold from which a sweep is worthwhile. */
  readonly #due = new Map<number, Timestamp>()
  /** By storage id: the threshold and the store's `revealed` at the last sweep. */
  readonly #swept = new Map<number, { collected: Timestamp; revealed: number }>()
  #purge: Task | undefined
  #sweep: Task | undefined

  constructor(store: VersionStore, tasks: Pick<Tasks, 'yield'>) {
    this.#store = store
    this.#tasks = tasks
  }

  /** Does one batch, purges first. Returns false when there is nothing to do. A failed task starts over. */
  async step(): Promise<boolean> {
    await this.#tasks.yield()
    this.#purge ??= this.#nextPurge()
    if (this.#purge !== undefined) {
      if ((await this.#purge.next()).done) this.#purge = undefined
      return true
    }
    this.#sweep ??= this.#nextSweep()
    if (this.#sweep === undefined) return false
    if ((await this.#sweep.next()).done) this.#sweep = undefined
    return true
  }

  #nextPurge(): Task | undefined {
    const { state, writing, oldestSnapshot } = this.#store
    const tombstones = state.tombstones.filter((one) => oldestSnapshot.state.tombstones.includes(one))
    if (tombstones.length > 0) return this.#purgeExcised(tombstones)
    for (const [generation, storages] of state.uncommitted)
      if (!writing.has(generation)) return this.#purgeAborted(generation, storages)
    return undefined
  }

  async *#purgeExcised(tombstones: readonly Tombstone[]): Task {
    for (const tombstone of tombstones)
      yield* this.#deleteFrom(tombstone, true, (entry, garbage) => {
        if (hides(tombstone, entry.key, generationOf(entry.stored))) garbage.push(entry)
      })
    await this.#store.commit({
      change: (state) => ({ ...state, tombstones: state.tombstones.filter((one) => !tombstones.includes(one)) }),
    })
  }

  async *#purgeAborted(generation: number, storages: readonly number[]): Task {
    for (const storage of storages)
      yield* this.#deleteFrom(spanOfStorage(storage), false, (entry, garbage) => {
        if (generationOf(entry.stored) === generation) garbage.push(entry)
      })
    await this.#store.commit({ change: (state) => withoutUncommitted(state, [generation]) })
  }

  #nextSweep(): Task | undefined {
    const snapshot = this.#store.oldestSnapshot
    const { collected } = snapshot
    for (const [storage, { entries, unswept, newest }] of this.#store.counts) {
      if (unswept <= 0 || collected === 0) continue
      const last = this.#swept.get(storage)
      if (last?.collected === collected && last.revealed === this.#store.revealed) continue
      if (!this.thorough) {
        if (unswept < entries * knobs.adapterSweepShare) continue
        if (!this.#due.has(storage)) this.#due.set(storage, newest)
        if (collected < this.#due.get(storage)!) continue
      }
      return this.#sweepStorage(storage, snapshot, unswept)
    }
    this.thorough = false
    return undefined
  }

  async *#sweepStorage(storage: number, { state, collected }: Snapshot, unswept: number): Task {
    const { revealed, state: current } = this.#store
    let key: Uint8Array | undefined
    let superseded = false
    /** A deletion goes after the versions that it hides, or a crash would bring them back. */
    let deletion: Entry | undefined
    let kept = 0
    yield* this.#deleteFrom(
      spanOfStorage(storage),
      true,
      (entry, garbage) => {
        const generation = generationOf(entry.stored)
        if (!isVisible(state, entry.key, generation)) {
          // A version that is newer than the snapshot stays unswept.
          if (isVisible(current, entry.key, generation)) kept++
          return
        }
        const first = key === undefined || compareKeys(key, entry.key) !== 0
        if (first) {
          if (deletion !== undefined) garbage.push(deletion)
          key = entry.key
          deletion = undefined
          superseded = false
        }
        if (superseded) return void garbage.push(entry)
        superseded = timestampOf(entry.stored) <= collected
        if (superseded && entry.kind === kinds.deletion) deletion = entry
        else if (!first || entry.kind === kinds.deletion) kept++
      },
      () => deletion,
    )
    const counts = new StorageCounts()
    counts.of(storage).unswept = kept - unswept
    await this.#store.commit({ counts })
    this.#due.delete(storage)
    if (this.#store.counts.has(storage)) this.#swept.set(storage, { collected, revealed })
    else this.#swept.delete(storage)
    this.sweeps++
  }

  /** @param committed whether the garbage is part of the storage counts. */
  async *#deleteFrom(
    span: Span,
    committed: boolean,
    judge: (entry: Entry, garbage: Entry[]) => void,
    last?: () => Entry | undefined,
  ): Task {
    const store = this.#store
    const end = boundOf(span.end)
    let deletedBytes = 0
    for (let from = boundOf(span.start), ended = false; !ended; yield) {
      const garbage: Entry[] = []
      let steps = 0
      let bytes = 0
      ended = store.scan(from, end, false, (stored, record) => {
        const size = stored.length + record.length
        judge({ stored: new Uint8Array(stored), key: keyOf(stored), kind: record[0], bytes: size }, garbage)
        bytes += size
        if (++steps < batchLimits.entries && bytes < 4 * batchLimits.bytes) return true
        from = successor(stored)
        return false
      })
      const final = ended ? last?.() : undefined
      if (final !== undefined) garbage.push(final)
      if (garbage.length > 0) await this.#delete(garbage, committed)
      for (const entry of garbage) deletedBytes += entry.bytes
    }
    if (deletedBytes >= knobs.adapterShrinkBytes) await store.shrink(boundOf(span.start), end)
  }

  #delete(garbage: readonly Entry[], committed: boolean): Promise<void> {
    const mutations: Mutation[] = []
    const counts = new StorageCounts()
    for (const { stored, key, kind, bytes } of garbage) {
      // A purge may have deleted it while the sweep held it back.
      if (kind === kinds.deletion && this.#store.scan(stored, successor(stored), false, () => false)) continue
      mutations.push([stored, undefined])
      const sample = sampleKey(stored, bytes)
      if (sample !== undefined) mutations.push([sample, undefined])
      if (!committed) continue
      const change = counts.of(storageOfKey(key))
      change.entries--
      change.bytes -= bytes
      if (kind === kinds.counted) change.live--
    }
    return this.#store.commit({ mutations, counts })
  }
}
