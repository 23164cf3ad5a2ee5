/** The durable half of the MVCC layer: a backend, its current state, the readers of older states, and a write queue. */
import { Mutex, type Timestamp } from '../../base/index.ts'
import type { Ballast } from '../ballast.ts'
import { Retention } from '../retention.ts'
import { backendError, type KeyValueStore, type Mutation, type Visitor } from './key-value-store.ts'
import { LongKeyStore } from './long-keys.ts'
import { countsMutation, StorageCounts } from './statistics.ts'
import { decodeState, emptyState, encodeState, type StoreState } from './store-state.ts'
import { spaces } from './version-keys.ts'

/** Limits of one backend transaction. They bound memory and the time that the event loop spends on it. */
export const batchLimits = { entries: 2048, bytes: 1 << 20 } as const

/** Garbage collection keeps whatever a reader of this state needs at or above `collected`. */
export interface Snapshot {
  readonly state: StoreState
  readonly collected: Timestamp
}

export interface Commit {
  readonly mutations?: readonly Mutation[]
  readonly counts?: StorageCounts
  /** Called when it is this commit's turn. */
  readonly change?: (state: StoreState) => StoreState
  /** Called in the step that makes the new state current. */
  readonly installed?: () => void
}

export class VersionStore {
  state = emptyState
  /** Counts the commits that made versions visible. */
  revealed = 0
  readonly counts = new StorageCounts()
  readonly retention: Retention
  /** Streams whose positions the next commit drops. */
  readonly forgotten = new Set<number>()
  /** Uncommitted generations that have a writer. All others are aborted. */
  readonly writing = new Set<number>()
  /** Called when the last reader of an old state has finished. */
  released = () => {}
  readonly #backend: KeyValueStore
  readonly #directory: string
  readonly #ballast: Ballast | undefined
  /** Oldest first. */
  readonly #snapshots = new Set<Snapshot>()
  readonly #mutex = new Mutex()
  #lastGeneration: number

  constructor(backend: KeyValueStore, directory: string, ballast?: Ballast) {
    this.#backend = new LongKeyStore(backend)
    this.#directory = directory
    this.#ballast = ballast
    this.scan(Uint8Array.of(spaces.state), Uint8Array.of(spaces.versions), false, (key, value) => {
      if (key[0] === spaces.state) this.state = decodeState(value)
      else this.counts.set(Buffer.from(key).readUInt32BE(1), JSON.parse(Buffer.from(value).toString()))
      return true
    })
    this.retention = new Retention(this.state.collected)
    this.#lastGeneration = this.state.nextGeneration - 1
  }

  scan(start: Uint8Array, end: Uint8Array, reverse: boolean, visit: Visitor): boolean {
    try {
      return this.#backend.scan(start, end, reverse, visit)
    } catch (error) {
      throw backendError(this.#directory, error)
    }
  }

  newGeneration(): number {
    this.writing.add(++this.#lastGeneration)
    return this.#lastGeneration
  }

  /** Returns the current state, which stays readable between `retain` and `release`. */
  snapshot(): Snapshot & { retain(): void; release(): void } {
    const snapshot = {
      state: this.state,
      collected: this.retention.collected,
      retain: () => void this.#snapshots.add(snapshot),
      release: () => {
        this.#snapshots.delete(snapshot)
        if (snapshot.state !== this.state) this.released()
      },
    }
    return snapshot
  }

  get oldestSnapshot(): Snapshot {
    return this.#snapshots.values().next().value ?? this.snapshot()
  }

  /** Writes mutations, counts and state in one transaction. Throws disk_full once the ballast is spent. */
  commit({ mutations = [], counts = new StorageCounts(), change, installed }: Commit): Promise<void> {
    return this.#enqueue(async () => {
      const changed = change?.(this.state) ?? this.state
      const positions = new Map([...changed.positions].filter(([stream]) => !this.forgotten.has(stream)))
      const state = { ...changed, positions, collected: this.retention.collected }
      const all: Mutation[] = [...mutations, [Uint8Array.of(spaces.state), encodeState(state)]]
      const totals = new StorageCounts()
      for (const [storage, delta] of counts) {
        const before = this.counts.get(storage)
        if (before !== undefined) totals.add(storage, before)
        totals.add(storage, delta)
        all.push(countsMutation(storage, totals.of(storage)))
      }
      await this.#backend.write(all)
      this.state = state
      for (const [storage, total] of totals)
        total.entries === 0 ? this.counts.delete(storage) : this.counts.set(storage, total)
      installed?.()
    })
  }

  shrink(start: Uint8Array, end: Uint8Array): Promise<void> {
    return this.#enqueue(() => this.#backend.shrink(start, end))
  }

  diskBytes(): number {
    return this.#backend.diskBytes()
  }

  async close(): Promise<void> {
    await this.#mutex.settled()
    await this.#backend.close()
  }

  #enqueue(write: () => Promise<void>): Promise<void> {
    return this.#mutex.run(async () => {
      for (;;) {
        try {
          return await write()
        } catch (cause) {
          const error = backendError(this.#directory, cause)
          if (error.code !== 'disk_full' || !(await this.#ballast?.release())) throw error
        }
      }
    })
  }
}
