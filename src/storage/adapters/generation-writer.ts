/** Writes one generation in bounded batches. It stays invisible until `commitGenerations`. */
import { assert, storageOfKey, type Timestamp } from '../../base/index.ts'
import type { BuiltTable, Span, VersionWriter } from '../engine.ts'
import { checkKeyLength, compareKeys } from '../key-order.ts'
import { storageIdBytes } from '../lsm/key-counts.ts'
import type { Mutation } from './key-value-store.ts'
import { encodeSample, StorageCounts, sampleKey } from './statistics.ts'
import { withoutUncommitted, withTombstones } from './store-state.ts'
import { kinds, versionKey } from './version-keys.ts'
import { batchLimits, type VersionStore } from './version-store.ts'

export class GenerationWriter implements VersionWriter {
  readonly generation: number
  readonly counts = new StorageCounts()
  readonly #store: VersionStore
  /** Finished writers, by generation. */
  readonly #built: Map<number, GenerationWriter> | undefined
  #batch: Mutation[] = []
  #batchBytes = 0
  #lastKey: Uint8Array | undefined
  #lastTimestamp = 0

  constructor(store: VersionStore, built?: Map<number, GenerationWriter>) {
    this.#store = store
    this.#built = built
    this.generation = store.newGeneration()
  }

  get full(): boolean {
    return this.#batch.length >= batchLimits.entries || this.#batchBytes >= batchLimits.bytes
  }

  add(key: Uint8Array, timestamp: Timestamp, value: Uint8Array | undefined): void {
    checkKeyLength(key.length)
    const order = this.#lastKey === undefined ? 1 : compareKeys(key, this.#lastKey)
    assert(order > 0 || (order === 0 && timestamp < this.#lastTimestamp), 'keys ascend and their timestamps descend')
    if (order > 0) this.#lastKey = new Uint8Array(key)
    this.#lastTimestamp = timestamp
    const stored = versionKey(key, timestamp, this.generation)
    const record = Buffer.allocUnsafe(1 + (value?.length ?? 0))
    const counted = value !== undefined && order > 0 && key.length > storageIdBytes
    record[0] = counted ? kinds.counted : value === undefined ? kinds.deletion : kinds.value
    if (value !== undefined) record.set(value, 1)
    const bytes = stored.length + record.length
    this.#batch.push([stored, record])
    this.#batchBytes += bytes
    const sample = sampleKey(stored, bytes)
    if (sample !== undefined) this.#batch.push([sample, encodeSample(bytes)])
    const counts = this.counts.of(storageOfKey(key))
    counts.entries++
    counts.unswept++
    counts.bytes += bytes
    if (counted) counts.live++
    if (timestamp > counts.newest) counts.newest = timestamp
  }

  /** A generation has no key range, so there is nothing to split. */
  cut(): void {}

  /** A failed call keeps the batch and can be repeated. */
  async drain(): Promise<void> {
    if (this.#batch.length === 0) return
    await this.#store.commit({
      mutations: this.#batch,
      change: (state) => ({
        ...state,
        // Older generations that have written nothing yet must not count as committed.
        uncommitted: new Map([
          ...[...this.#store.writing].map((generation): [number, number[]] => [generation, []]),
          ...state.uncommitted,
          [this.generation, [...this.counts.keys()]],
        ]),
        nextGeneration: Math.max(state.nextGeneration, this.generation + 1),
      }),
    })
    this.#batch = []
    this.#batchBytes = 0
  }

  async finish(): Promise<BuiltTable[]> {
    await this.drain()
    const table = { fileNumber: this.generation, entries: 0, bytes: 0 }
    for (const { entries, bytes } of this.counts.values()) {
      table.entries += entries
      table.bytes += bytes
    }
    if (table.entries === 0) {
      await this.abandon()
      return []
    }
    this.#built?.set(this.generation, this)
    return [table]
  }

  async abandon(): Promise<void> {
    this.#batch = []
    this.#built?.delete(this.generation)
    this.#store.writing.delete(this.generation)
    this.#store.released()
  }
}

/** Atomically hides the excised spans, reveals the drained writers' versions and advances the log positions. */
export function commitGenerations(
  store: VersionStore,
  writers: readonly GenerationWriter[],
  excised: readonly Span[],
  positions: ReadonlyMap<number, number>,
  installed: () => void,
): Promise<void> {
  const generations = writers.map(({ generation }) => generation)
  const counts = new StorageCounts()
  for (const writer of writers) for (const [storage, added] of writer.counts) counts.add(storage, added)
  return store.commit({
    counts,
    change: (state) => ({
      ...withoutUncommitted(withTombstones(state, excised), generations),
      positions: new Map([...state.positions, ...positions]),
      newest: [...counts.values()].reduce((newest, added) => Math.max(newest, added.newest), state.newest),
    }),
    installed: () => {
      for (const generation of generations) store.writing.delete(generation)
      store.revealed++
      installed()
    },
  })
}
