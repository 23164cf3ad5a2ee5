/** Applies snapshot and change batches to an engine that nothing else writes to. Every key keeps its commit timestamp. */
import { logStreams, storageIds, storageOfKey, type Timestamp } from '../../base/index.ts'
import { WriteSetBuilder } from '../../encoding/index.ts'
import type { Engine, VersionWriter } from '../../storage/index.ts'
import { EntryReader } from './entries.ts'

const stream = logStreams.restore

/** A node delivers only the outbox entries that carry its id, and a standalone node's id is 0. */
export function withoutNodeId(key: Uint8Array): Uint8Array {
  return storageOfKey(key) === storageIds.outbox ? key.slice().fill(0, 4, 8) : key
}

export class EngineLoader {
  readonly #engine: Engine
  readonly #set = new WriteSetBuilder()
  #writer: VersionWriter | undefined
  #index: number

  constructor(engine: Engine) {
    this.#engine = engine
    this.#index = engine.applied(stream)
  }

  /** Snapshot batches must come in order, and before all changes. */
  async addSnapshot(bytes: Uint8Array): Promise<void> {
    const writer = (this.#writer ??= this.#engine.versionWriter())
    for (const entry = new EntryReader(bytes); entry.next();) {
      const key = withoutNodeId(entry.key)
      if (key === entry.key) writer.add(key, entry.timestamp, entry.value)
      else {
        // The new key is out of order.
        this.#set.put(key, entry.value!)
        this.#commit(entry.timestamp)
      }
      if (writer.full) await writer.drain()
    }
  }

  /** Applies the changes in (after, until]. */
  async addChanges(bytes: Uint8Array, after: Timestamp, until: Timestamp): Promise<void> {
    await this.#ingest()
    let open = 0
    for (const entry = new EntryReader(bytes); entry.next() && entry.timestamp <= until;) {
      if (entry.timestamp <= after) continue
      if (entry.timestamp !== open) this.#commit(open)
      open = entry.timestamp
      if (entry.value === undefined) this.#set.delete(withoutNodeId(entry.key))
      else this.#set.put(withoutNodeId(entry.key), entry.value)
    }
    this.#commit(open)
    if (this.#engine.stalled) await this.#engine.unstalled()
  }

  /** Makes the data durable. History before `at` is incomplete, so the engine refuses to read it. */
  async finish(at: Timestamp): Promise<void> {
    await this.#ingest()
    this.#engine.collectBefore(at)
    await this.#engine.flush()
  }

  #commit(timestamp: Timestamp): void {
    if (this.#set.count > 0) this.#engine.apply(this.#set.finish(timestamp), stream, ++this.#index)
    this.#set.reset()
  }

  async #ingest(): Promise<void> {
    const tables = await this.#writer?.finish()
    this.#writer = undefined
    if (tables !== undefined) await this.#engine.ingest(tables, [], { stream, index: ++this.#index })
  }
}
