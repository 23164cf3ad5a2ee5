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
  write: (entries: { key: Uint8Array; record: Uint8Array; timestamp: Timestamp }[]) => Promise<unknown>,
): Promise<void> {
  for (let start = span.start, done = false; !done;) {
    const entries: Parameters<typeof write>[0] = []
    let bytes = 0
    done = await scanLocal({ engine, tasks: io.tasks }, { start, end: span.end }, { at }, (batch, i) => {
      const entry = entryAt(batch, i)
      entries.push({ ...entry, timestamp: batch.timestamps[i] })
      bytes += entry.key.length + entry.record.length
      return bytes < batchBytes
    })
    if (entries.length === 0) return
    await write(entries)
    start = Buffer.concat([entries.at(-1)!.key, Buffer.of(0)])
  }
}

/** Every row keeps its commit timestamp: stream tables rank their versions by it. */
export class RowCopier {
  /** The storage ids and the OIDs of the copied rows. */
  readonly usedIds = new Set<number>()
  readonly #io: Io
  readonly #engine: Engine
  readonly #timestamp: Timestamp
  readonly #set = new WriteSetBuilder()
  #index = 0

  /** @param timestamp of the records that the recovery itself writes */
  constructor(io: Io, engine: Engine, timestamp: Timestamp) {
    this.#io = io
    this.#engine = engine
    this.#timestamp = timestamp
  }

  async copyRange(range: RecoveredRange, cut: Cut): Promise<void> {
    const { survivor, replica } = range.source
    // A sequence must not go back with the cut: clients have seen its values.
    const sequences = withinStorage(range, storageIds.sequences)
    if (sequences === undefined) await this.#copy(survivor.engine, range, cut.at)
    else {
      await this.#copy(survivor.engine, { start: range.start, end: sequences.start }, cut.at)
      await this.#copy(survivor.engine, sequences, maxTimestamp)
      await this.#copy(survivor.engine, { start: sequences.end!, end: range.end }, cut.at)
    }
    for (const { transaction, writes, chunked } of range.state.prepared.values()) {
      const committed = cut.commits.get(transaction)
      if (committed === undefined || committed > cut.at) continue
      this.#addWrites(range, writes)
      for (let number = 0; number < (chunked?.parts.size ?? 0); number++) {
        await survivor.machine.readChunk(replica, chunked!, number, (chunk) => this.#addWrites(range, chunk))
        await this.#apply(committed)
      }
      await this.#apply(committed)
    }
  }

  putRing(ring: Ring): Promise<void> {
    this.#set.put(Uint8Array.of(0, 0, 0, storageIds.rings, ring.replicas), ring.encode())
    return this.#apply(this.#timestamp)
  }

  async #copy(from: Engine, span: Span, at: Timestamp): Promise<void> {
    if (span.end !== undefined && compareKeys(span.start, span.end) >= 0) return
    const writer = this.#engine.versionWriter()
    await copySpan(this.#io, from, span, at, async (entries) => {
      for (const { key, record, timestamp } of entries) {
        const storage = storageOf(key)
        if (!droppedStorages.includes(storage)) writer.add(key, timestamp, record)
        this.usedIds.add(storage === storageIds.catalog && key.length >= 13 ? storageOf(key.subarray(9)) : storage)
      }
      if (writer.full) await writer.drain()
    })
    await this.#engine.ingest(await writer.finish(), [], { stream: logStreams.restore, index: ++this.#index })
  }

  #addWrites(range: Span, writes: Uint8Array): void {
    for (const read = new WriteSetReader(writes); read.next();) {
      const key = writes.subarray(read.keyStart, read.keyEnd)
      if (!inSpan(range, key) || droppedStorages.includes(storageOf(key))) continue
      if (read.valueStart < 0) this.#set.delete(key)
      else this.#set.put(key, writes.subarray(read.valueStart, read.valueEnd))
    }
  }

  async #apply(timestamp: Timestamp): Promise<void> {
    if (this.#set.count === 0) return
    if (this.#engine.stalled) await this.#engine.unstalled()
    this.#engine.apply(new Uint8Array(this.#set.finish(timestamp)), logStreams.restore, ++this.#index)
    this.#set.reset()
  }
}
