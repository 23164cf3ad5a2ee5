/** Copies the transactional keyspace, as of the cut, into the new engine. */
import { logStreams, maxTimestamp, storageIds, type Timestamp } from '../../base/index.ts'
import { WriteSetBuilder, WriteSetReader } from '../../encoding/index.ts'
import type { Io } from '../../io/index.ts'
import type { Ring } from '../../replication/quorum/index.ts'
import { entryAt, scanLocal } from '../../replication/quorum/local-scan.ts'
import { compareKeys, type Engine, inSpan, type Span } from '../../storage/index.ts'
import type { Cut, RecoveredRange } from './consistent-cut.ts'

/** They describe the old nodes, or positions in a history that is not copied. */
const droppedStorages: readonly number[] = [
  storageIds.cluster,
  storageIds.rings,
  storageIds.feed,
  storageIds.replicationSlots,
]
const batchBytes = 1 << 20

const storageOf = (key: Uint8Array): number => Buffer.from(key.subarray(0, 4)).readUInt32BE()

/** Returns the part of a span that lies in one storage id, if any. */
export function withinStorage({ start, end }: Span, storage: number): Span | undefined {
  const [low, high] = [Buffer.alloc(4), Buffer.alloc(4)]
  low.writeUInt32BE(storage)
  high.writeUInt32BE(storage + 1)
  const part = { start: compareKeys(start, low) > 0 ? start : low, end: end && compareKeys(end, high) < 0 ? end : high }
  return compareKeys(part.start, part.end) < 0 ? part : undefined
}

/** Passes a span's visible entries to `write`, about 1 MiB at a time. */
export async function copySpan(
  io: Io,
  engine: Engine,
  span: Span,
  at: Timestamp,
  write: (entries: { key: Uint8Array; record: Uint8Array }[]) => Promise<unknown>,
): Promise<void> {
  for (let start = span.start, done = false; !done; ) {
    const entries: Parameters<typeof write>[0] = []
    let bytes = 0
    done = await scanLocal({ engine, tasks: io.tasks }, { start, end: span.end }, { at }, (batch, i) => {
      const entry = entryAt(batch, i)
      entries.push(entry)
      bytes += entry.key.length + entry.record.length
      return bytes < batchBytes
    })
    if (entries.length === 0) return
    await write(entries)
    start = Buffer.concat([entries.at(-1)!.key, Buffer.of(0)])
  }
}

/** Writes all rows at one timestamp, so a later write of a key replaces an earlier one. */
export class RowCopier {
  readonly #io: Io
  readonly #engine: Engine
  readonly #timestamp: Timestamp
  readonly #set = new WriteSetBuilder()
  #index = 0

  constructor(io: Io, engine: Engine, timestamp: Timestamp) {
    this.#io = io
    this.#engine = engine
    this.#timestamp = timestamp
  }

  async copyRange(range: RecoveredRange, cut: Cut): Promise<void> {
    const { survivor, replica } = range.source
    await this.#copy(survivor.engine, range, cut.at)
    // A sequence must not go back with the cut: clients have seen its values.
    const sequences = withinStorage(range, storageIds.sequences)
    if (sequences !== undefined) await this.#copy(survivor.engine, sequences, maxTimestamp)
    for (const { transaction, writes, chunked } of range.state.prepared.values()) {
      if ((cut.commits.get(transaction) ?? Number.POSITIVE_INFINITY) > cut.at) continue
      this.#addWrites(range, writes)
      for (let number = 0; number < (chunked?.parts.size ?? 0); number++) {
        await survivor.machine.readChunk(replica, chunked!, number, (chunk) => this.#addWrites(range, chunk))
        await this.#apply()
      }
      await this.#apply()
    }
  }

  putRing(ring: Ring): Promise<void> {
    this.#set.put(Uint8Array.of(0, 0, 0, storageIds.rings, ring.replicas), ring.encode())
    return this.#apply()
  }

  #copy(from: Engine, span: Span, at: Timestamp): Promise<void> {
    return copySpan(this.#io, from, span, at, (entries) => {
      for (const { key, record } of entries) if (!droppedStorages.includes(storageOf(key))) this.#set.put(key, record)
      return this.#apply()
    })
  }

  #addWrites(range: Span, writes: Uint8Array): void {
    for (const read = new WriteSetReader(writes); read.next(); ) {
      const key = writes.subarray(read.keyStart, read.keyEnd)
      if (!inSpan(range, key) || droppedStorages.includes(storageOf(key))) continue
      if (read.valueStart < 0) this.#set.delete(key)
      else this.#set.put(key, writes.subarray(read.valueStart, read.valueEnd))
    }
  }

  async #apply(): Promise<void> {
    if (this.#set.count === 0) return
    if (this.#engine.stalled) await this.#engine.unstalled()
    this.#engine.apply(new Uint8Array(this.#set.finish(this.#timestamp)), logStreams.restore, ++this.#index)
    this.#set.reset()
  }
}
