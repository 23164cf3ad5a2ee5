/**
 * Applies the segments of a large commit that lie among other versions, as an UPDATE's or a DELETE's do. They are joined into
 * the SSTables that flushes would have made of them, and added to level 0.
 */
import { DbError, knobs, largeValueMark, probe, type Timestamp } from '../../base/index.ts'
import { copyOf } from '../../encoding/index.ts'
import type { Span } from '../engine.ts'
import type { LoadHost } from './bulk-load.ts'
import { codecOfByte } from './codec.ts'
import { joinSegments } from './compaction/build.ts'
import { storageIdBytes } from './key-counts.ts'
import type { LsmSettings } from './lsm-options.ts'
import { metaOf } from './sstable/table-meta.ts'
import { decodeSegment } from './sstable/table-segment.ts'

export interface CommitSize {
  /** Of the keys and values. */
  readonly bytes: number
  readonly entries: number
}

/** Estimate: a memtable's header and tree slot for an entry. */
const entryOverhead = 48

function isLarge({ memtableBytes }: LsmSettings, { bytes, entries }: CommitSize): boolean {
  return knobs.overlyingLoads && bytes + entryOverhead * entries >= knobs.minOverlyingShare * memtableBytes
}

/** A segment does not count the tombstones of out-of-line values, which compaction looks for. */
export function mayOverlie(settings: LsmSettings, commit: CommitSize, { end }: Span): boolean {
  return isLarge(settings, commit) && end?.[storageIdBytes] !== largeValueMark
}

/** Each method returns the parts that it leaves to the memtable. */
export class OverlyingLoad {
  readonly #host: LoadHost
  readonly #timestamp: Timestamp
  /** Holds the segments of the next SSTable, one after the other. */
  #arena: SharedArrayBuffer | undefined
  #ends: number[] = []
  #size = { bytes: 0, entries: 0 }
  #hasLoaded = false

  constructor(host: LoadHost, timestamp: Timestamp) {
    this.#host = host
    this.#timestamp = timestamp
  }

  async add(part: Uint8Array): Promise<Uint8Array[]> {
    const { arenas, io, set, settings } = this.#host
    if (!knobs.overlyingLoads) return [part]
    const { blocks, rawBytes, hashes } = decodeSegment(part)
    const isFull =
      this.#arena !== undefined &&
      (this.#ends.at(-1)! + part.length > this.#arena.byteLength ||
        this.#size.bytes + rawBytes > settings.memtableBytes)
    const left = isFull ? await this.#endTable(true) : []
    for (const { codec } of blocks) set.noteCodec(codecOfByte(codec))
    const at = this.#ends.at(-1) ?? 0
    new Uint8Array((this.#arena ??= arenas.take(part.length))).set(part, at)
    this.#ends.push(at + part.length)
    this.#size.bytes += rawBytes
    this.#size.entries += hashes.length / 4
    await io.scheduler.pace('applying a large commit', 'urgent')
    return left
  }

  finish(): Promise<Uint8Array[]> {
    return this.#endTable(this.#hasLoaded || isLarge(this.#host.settings, this.#size))
  }

  async #endTable(loads: boolean): Promise<Uint8Array[]> {
    const [arena, ends] = [this.#arena, this.#ends]
    if (arena === undefined) return []
    const isLoaded = loads && (await this.#load(arena, ends))
    const left = isLoaded ? [] : ends.map((end, i) => copyOf(new Uint8Array(arena), ends[i - 1] ?? 0, end))
    this.#hasLoaded ||= isLoaded
    this.close()
    return left
  }

  async #load(arena: SharedArrayBuffer, ends: readonly number[]): Promise<boolean> {
    const { io, set, arenas, throttle, install } = this.#host
    await throttle()
    const file = set.newFile()
    const room = arenas.take(0)
    let isLoaded = false
    try {
      const image = await io.tasks.cpu(joinSegments, { arena, ends, room, file, timestamp: this.#timestamp })
      await set.write(file, image.bytes)
      isLoaded = await install([metaOf(file, file, image.bytes.length, image.properties)])
    } catch (error) {
      if (!(error instanceof DbError) && !io.dead) io.fatal('building an SSTable failed', error)
    } finally {
      arenas.giveBack(room)
    }
    if (isLoaded) probe('overlyingLoads')
    else if (!io.dead) await set.discard([file])
    return isLoaded
  }

  close(): void {
    if (this.#arena !== undefined) this.#host.arenas.giveBack(this.#arena)
    this.#arena = undefined
    this.#ends = []
    this.#size = { bytes: 0, entries: 0 }
  }
}
