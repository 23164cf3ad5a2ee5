/**
 * Makes two replicas equal over some ranges of a table, chunk by chunk. Each step is taken only if the one before differs:
 *
 *   a digest of the chunk ─► a hash per record ─► the differing records, from the side that has the newer one
 *
 * An incremental sync covers only the records with a write above the floor.
 */
import { knobs, sameBytes, successor, type Timestamp } from '../../base/index.ts'
import type { NodeId } from '../../cluster/index.ts'
import { ByteReader, ByteWriter, copyOf } from '../../encoding/index.ts'
import { compareKeys } from '../../storage/index.ts'
import { digestOf, entryHash } from './hash.ts'
import { type Entry, keyName, rangeOf, rowSpace, tableSpan } from './keys.ts'
import { keyView, recordView, scanLocal } from './local-scan.ts'
import {
  inBatches,
  operations,
  readBits,
  readBlocks,
  readEntries,
  readRanges,
  writeBits,
  writeBlocks,
  writeEntries,
} from './messages.ts'
import type { Peers } from './peers.ts'
import { newestAt, noBytes } from './record.ts'
import { maxResponseBytes, type QuorumReplica } from './replica.ts'
import type { RangeSet, Ring } from './ring.ts'
import type { QuorumStats } from './stats.ts'

export interface SyncContext {
  readonly replica: QuorumReplica
  readonly peers: Peers
  readonly stats: QuorumStats
  /** Throttles by the bytes just transferred, and throws to stop the work. */
  pause(bytes?: number): Promise<void>
}

export interface SyncScope {
  readonly ranges: RangeSet
  /** Also covers the records at or below the floor. */
  readonly whole: boolean
}

interface Chunk extends SyncScope {
  readonly start: Uint8Array
  readonly end: Uint8Array
}

interface Listing {
  readonly keys: Uint8Array[]
  readonly hashes: number[]
  readonly newest: Timestamp[]
  /** The listing covers the keys before this one. */
  end: Uint8Array
}

async function list(
  replica: QuorumReplica,
  at: Pick<Ring, 'replicas' | 'epoch'>,
  chunk: Chunk,
  scale: number,
): Promise<Listing> {
  const { floor } = replica.statesAt(at)
  const listing: Listing = { keys: [], hashes: [], newest: [], end: chunk.end }
  let rows = 0
  await scanLocal(replica, chunk, { ranges: chunk.ranges }, (batch, i) => {
    const { bytes, view } = batch.slabs[batch.slab[i]]
    const newest = newestAt(bytes, view, batch.valueStart[i], batch.valueEnd[i])
    if (chunk.whole || newest > floor[rangeOf(bytes, batch.keyStart[i])]) {
      const key = copyOf(bytes, batch.keyStart[i], batch.keyEnd[i])
      listing.keys.push(key)
      listing.hashes.push(entryHash(key, recordView(batch, i)))
      listing.newest.push(newest)
    }
    if (++rows < scale * knobs.rangeSyncRows && listing.keys.length < scale * knobs.rangeSyncRecords) return true
    listing.end = successor(keyView(batch, i))
    return false
  })
  return listing
}

const byDigest = 0
const byHashes = 1

/** The peer's side. To a list of hashes it responds with those that it lacks, and with its own other records. */
export async function serveCompare(
  replica: QuorumReplica,
  at: Pick<Ring, 'replicas' | 'epoch'>,
  read: ByteReader,
): Promise<(out: ByteWriter) => void> {
  const chunk = { ranges: readRanges(read), whole: read.u8() === 1, start: read.block(), end: read.block() }
  const own = await list(replica, at, chunk, 2)
  if (read.u8() === byDigest) {
    const equal = read.i64() === digestOf(own.hashes) && own.end === chunk.end
    return (out) => out.u8(equal ? 1 : 0)
  }
  const hashes = Array.from({ length: read.varint() }, () => read.i64())
  const [ours, theirs] = [new Set(own.hashes), new Set(hashes)]
  let others = own.keys
    .map((key, i) => ({ key, record: timestampBytes(own.newest[i]) }))
    .filter((_, i) => !theirs.has(own.hashes[i]))
  // A peer with no records in the chunk needs them all, so it gets them at once.
  if (hashes.length === 0) {
    const records = await replica.get(replica.statesAt(at), own.keys)
    others = records.map((record, i) => ({ key: own.keys[i], record }))
    if (records.length < own.keys.length) own.end = own.keys[records.length]
  }
  replica.statesAt(at)
  return (out) => {
    out.block(own.end)
    writeBits(
      out,
      hashes.map((hash) => !ours.has(hash)),
    )
    writeEntries(out, others)
  }
}

function timestampBytes(timestamp: Timestamp): Uint8Array {
  const out = new ByteWriter(8)
  out.i64(timestamp)
  return out.copy()
}

export class RangeSync {
  readonly #context: SyncContext
  readonly #ring: Ring
  readonly #peer: NodeId

  constructor(context: SyncContext, ring: Ring, peer: NodeId) {
    this.#context = context
    this.#ring = ring
    this.#peer = peer
  }

  /** Afterwards each side durably has every write in the scope that the other had before. */
  async run(table: number, scope: SyncScope): Promise<void> {
    const { start: first, end } = tableSpan(rowSpace, this.#ring.state.fork?.parent ?? this.#ring.replicas, table)
    for (let start = first; compareKeys(start, end) < 0;) {
      const own = await list(this.#context.replica, this.#ring, { ...scope, start, end }, 1)
      const chunk = { ...scope, start, end: own.end }
      start = own.keys.length > 0 && (await this.#digestsMatch(chunk, own)) ? own.end : await this.#exchange(chunk, own)
    }
  }

  async #call(operation: number, body: (out: ByteWriter) => void): Promise<ByteReader> {
    const { peers, stats } = this.#context
    let bytes = 0
    const read = await peers.call(this.#peer, operation, this.#ring, (out) => {
      body(out)
      bytes = out.length
    })
    stats.repairBytes += bytes + read.bytes.length
    await this.#context.pause(bytes + read.bytes.length)
    return read
  }

  #compare({ ranges, whole, start, end }: Chunk, mode: number, body: (out: ByteWriter) => void): Promise<ByteReader> {
    return this.#call(operations.compare, (out) => {
      writeBits(out, ranges)
      out.u8(whole ? 1 : 0)
      out.block(start)
      out.block(end)
      out.u8(mode)
      body(out)
    })
  }

  async #digestsMatch(chunk: Chunk, own: Listing): Promise<boolean> {
    return (await this.#compare(chunk, byDigest, (out) => out.i64(digestOf(own.hashes)))).u8() === 1
  }

  /** Returns the key at which the next chunk begins. */
  async #exchange(chunk: Chunk, own: Listing): Promise<Uint8Array> {
    const read = await this.#compare(chunk, byHashes, (out) => {
      out.varint(own.hashes.length)
      for (const hash of own.hashes) out.i64(hash)
    })
    const end = read.block()
    const lacks = readBits(read, own.hashes.length)
    const others = readEntries(read)
    if (own.keys.length === 0) {
      await this.#merge(others)
      return end
    }
    const newest = new Map(own.keys.map((key, i) => [keyName(key), own.newest[i]]))
    const newer = others.filter(({ key, record }) => new ByteReader(record).i64() > (newest.get(keyName(key)) ?? 0))
    const equal = await this.#pull(newer.map(({ key }) => key))
    await this.#push(own.keys.filter((key, i) => lacks(i) && compareKeys(key, end) < 0 && !equal.has(keyName(key))))
    return end
  }

  async #merge(entries: readonly Entry[]): Promise<Uint8Array[]> {
    if (entries.length === 0) return []
    this.#context.stats.repairedRows += entries.length
    return await this.#context.replica.merge(this.#ring, 'repair', entries)
  }

  /** Returns the keys whose records are now equal on both sides. */
  async #pull(keys: readonly Uint8Array[]): Promise<Set<string>> {
    const equal = new Set<string>()
    for (let left = keys; left.length > 0;) {
      const records = readBlocks(await this.#call(operations.get, (out) => writeBlocks(out, left)))
      const merged = await this.#merge(records.map((record, i) => ({ key: left[i], record })))
      for (const [i, record] of records.entries()) if (sameBytes(record, merged[i])) equal.add(keyName(left[i]))
      left = left.slice(records.length)
    }
    return equal
  }

  /** The peer responds with the records in which it had something more. */
  async #push(keys: readonly Uint8Array[]): Promise<void> {
    const { replica, stats } = this.#context
    for (let left = keys; left.length > 0;) {
      const records = await replica.get(replica.statesAt(this.#ring), left)
      const entries = records.map((record, i) => ({ key: left[i], record })).filter(({ record }) => record !== noBytes)
      for (const batch of inBatches(entries, ({ record }) => record.length, maxResponseBytes)) {
        stats.repairedRows += batch.length
        await this.#merge(readEntries(await this.#call(operations.repair, (out) => writeEntries(out, batch))))
      }
      left = left.slice(records.length)
    }
  }
}

export interface Sealed {
  /** The encoded range states of the replica. */
  readonly states: Uint8Array
  /** The ranges to sync, by table. */
  readonly tables: Map<number, RangeSet>
}

/** Raises a replica's seal, unless `to` is 0, and asks what it has in the scope. */
export async function seal(
  peers: Peers,
  node: NodeId,
  ring: Ring,
  { ranges, whole }: SyncScope,
  to: Timestamp,
): Promise<Sealed> {
  const read = await peers.call(node, operations.seal, ring, (out) => {
    writeBits(out, ranges)
    out.varint(to)
    out.u8(whole ? 1 : 0)
  })
  const sealed: Sealed = { states: read.block(), tables: new Map() }
  while (!read.done) sealed.tables.set(read.varint(), readRanges(read))
  return sealed
}
