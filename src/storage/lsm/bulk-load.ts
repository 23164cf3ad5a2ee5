/**
 * Applies the segments of a large commit (table-segment.ts): joins them into SSTables, which one manifest edit adds.
 *
 * If the engine has no version between a segment's ends, it needs no flush and no compaction: the tables that merely enclose
 * it are split around it, and it goes to a deep level. Other segments go to overlying-load.ts. Write sets are handed back for
 * the memtable. So are the loaded keys if the disk fails, because a committed entry has to be applied.
 */
import {
  DbError,
  knobs,
  maxTimestamp,
  ROW,
  type Semaphore,
  storageOfKey,
  successor,
  type Timestamp,
  WAIT,
} from '../../base/index.ts'
import { copyOf, WriteSetBuilder } from '../../encoding/index.ts'
import type { Io } from '../../io/index.ts'
import type { Engine, Span } from '../engine.ts'
import { codecOfByte } from './codec.ts'
import { joinSegments } from './compaction/build.ts'
import type { LsmSettings } from './lsm-options.ts'
import type { Arenas } from './memtable/arenas.ts'
import { OverlyingLoad } from './overlying-load.ts'
import { BlockCache } from './sstable/block-cache.ts'
import { openTable } from './sstable/table-file.ts'
import { metaOf, type TableMeta } from './sstable/table-meta.ts'
import { addEntries, decodeSegment, isSegment } from './sstable/table-segment.ts'
import type { TableSet } from './table-set.ts'
import { levelCount } from './version.ts'

/** The deepest level with the fast codec. */
export const loadLevel = levelCount - 2

export interface LoadHost {
  readonly io: Io
  readonly engine: Engine
  readonly set: TableSet
  readonly settings: LsmSettings
  readonly arenas: Arenas
  /** Resolves when level 0 can take another table. */
  throttle(): Promise<void>
  /**
   * Adds the tables, unless cancelled. Returns false if it could not.
   * @param vacant their spans, if those have no other versions. They then go to `loadLevel`, and otherwise to level 0
   */
  install(tables: readonly TableMeta[], vacant?: readonly Span[]): Promise<boolean>
}

/** The segments of one future SSTable, one after the other in an arena. */
interface Batch {
  readonly arena: SharedArrayBuffer
  readonly ends: number[]
  rawBytes: number
}

/** Consecutive segments of one storage id, with no other version between them. */
interface LoadedSpan {
  readonly start: Uint8Array
  end: Uint8Array
}

/** Whether the engine has no version in the span. False if it cannot tell. */
export async function isVacant(engine: Engine, span: Span): Promise<boolean> {
  const found = engine.found()
  try {
    let step = engine.changed(span, 0, maxTimestamp, found)
    for (; step === WAIT; step = engine.changed(span, 0, maxTimestamp, found)) await found.ready()
    return step !== ROW
  } catch (error) {
    if (error instanceof DbError) return false
    throw error
  }
}

export class BulkLoad {
  readonly #host: LoadHost
  readonly #timestamp: Timestamp
  readonly #cancelled: () => boolean
  #batch: Batch | undefined
  /** The span that the next segment may extend. It is in `#spans` once it has a table. */
  #span: LoadedSpan | undefined
  /** Set if a table could not be written, so that the spans contain keys of the memtable. */
  #failed = false
  readonly #building: Promise<void>[] = []
  readonly #tables: TableMeta[] = []
  readonly #spans: Span[] = []
  /** Parts for the memtable. */
  readonly #left: Uint8Array[] = []

  constructor(host: LoadHost, timestamp: Timestamp, cancelled: () => boolean) {
    this.#host = host
    this.#timestamp = timestamp
    this.#cancelled = cancelled
  }

  /** See `Engine.load`. @param permits bound the arenas in use, since a commit loads all its partitions at once */
  async *run(parts: AsyncIterable<Uint8Array>, permits: Semaphore): AsyncGenerator<Uint8Array, void, void> {
    const overlying = new OverlyingLoad(this.#host, this.#timestamp)
    let hasPermit = false
    try {
      for await (const part of parts) {
        if (!hasPermit && isSegment(part)) {
          hasPermit = true
          await permits.acquire()
          if (this.#cancelled()) return
        }
        const isLoaded = isSegment(part) && !this.#failed && (await this.#add(part))
        if (!isLoaded) await this.#endSpan()
        yield* this.#left.splice(0)
        if (!isLoaded) yield* isSegment(part) && !this.#failed ? await overlying.add(part) : [part]
        if (this.#cancelled()) return
      }
      yield* await overlying.finish()
      yield* this.#finish()
    } finally {
      overlying.close()
      await Promise.all(this.#building)
      if (hasPermit) permits.release()
      if (!this.#host.io.dead) await this.#host.set.discard(this.#tables.map(({ number }) => number))
    }
  }

  /** Returns false if other versions lie among the segment's keys. */
  async #add(part: Uint8Array): Promise<boolean> {
    const { arenas, engine, io, set, settings } = this.#host
    const { blocks, lastKey, rawBytes } = decodeSegment(part)
    const [start, end] = [new Uint8Array(blocks[0].firstKey), successor(lastKey)]
    const open = this.#span
    const isNext = open !== undefined && storageOfKey(open.start) === storageOfKey(start)
    if (isNext && (await isVacant(engine, { start: open.end, end }))) open.end = end
    else {
      await this.#endSpan()
      if (!(await isVacant(engine, { start, end }))) return false
      this.#span = { start, end }
    }
    for (const { codec } of blocks) set.noteCodec(codecOfByte(codec))
    const fits = ({ arena, ends, rawBytes: before }: Batch): boolean =>
      before + rawBytes <= settings.loadBytes && ends.at(-1)! + part.length <= arena.byteLength
    if (this.#batch !== undefined && !fits(this.#batch)) await this.#endBatch()
    const batch = (this.#batch ??= { arena: arenas.take(part.length), ends: [], rawBytes: 0 })
    const at = batch.ends.at(-1) ?? 0
    new Uint8Array(batch.arena).set(part, at)
    batch.ends.push(at + part.length)
    batch.rawBytes += rawBytes
    await io.scheduler.pace('applying a large commit', 'urgent')
    return true
  }

  async #endSpan(): Promise<void> {
    const batch = this.#batch
    if (batch === undefined) return
    const isLarge = this.#spans.at(-1) === this.#span || 4 * batch.rawBytes >= this.#host.settings.loadBytes
    if (isLarge) await this.#endBatch()
    else this.#handBack(batch)
    this.#batch = this.#span = undefined
  }

  async #endBatch(): Promise<void> {
    if (this.#spans.at(-1) !== this.#span) this.#spans.push(this.#span!)
    const count = this.#building.push(this.#build(this.#batch!))
    this.#batch = undefined
    if (count >= knobs.maxBuildingTables) await this.#building.shift()
  }

  #handBack({ arena, ends }: Batch): void {
    for (const [i, end] of ends.entries()) this.#left.push(copyOf(new Uint8Array(arena), ends[i - 1] ?? 0, end))
    this.#host.arenas.giveBack(arena)
  }

  async #build(batch: Batch): Promise<void> {
    const { io, set, arenas } = this.#host
    const { arena, ends } = batch
    const file = set.newFile()
    const room = arenas.take(0)
    try {
      const image = await io.tasks.cpu(joinSegments, { arena, ends, room, file, timestamp: this.#timestamp })
      await set.write(file, image.bytes)
      this.#tables.push(metaOf(file, file, image.bytes.length, image.properties))
      arenas.giveBack(arena)
    } catch (error) {
      if (!(error instanceof DbError) && !io.dead) io.fatal('building an SSTable failed', error)
      this.#failed = true
      this.#handBack(batch)
    } finally {
      arenas.giveBack(room)
    }
  }

  async *#finish(): AsyncGenerator<Uint8Array, void, void> {
    await this.#endSpan()
    await Promise.all(this.#building.splice(0))
    const tables = this.#tables
    if (tables.length > 0 && !this.#failed && (await this.#host.install(tables, this.#spans))) tables.length = 0
    yield* this.#left.splice(0)
    while (tables.length > 0 && !this.#cancelled()) {
      yield await this.#readBack(tables[0])
      await this.#host.set.discard([tables.shift()!.number])
    }
  }

  async #readBack({ number }: TableMeta): Promise<Uint8Array> {
    const table = await openTable(this.#host.set.storage, number, new BlockCache(0))
    const set = new WriteSetBuilder()
    try {
      for (let block = 0; block < table.index.count; block++) {
        const [run] = table.openUncached(await table.readStored(block, block + 1), block, block)
        addEntries(run, set)
      }
    } finally {
      await table.close()
    }
    return set.finish(0)
  }
}
