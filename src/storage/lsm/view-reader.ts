/** Reads an LSM engine that another thread writes, through the views that view-publisher.ts sends. */
import { assert, type Step, type Timestamp } from '../../base/index.ts'
import type { File, Io } from '../../io/index.ts'
import type { CursorOptions, Engine, EngineCursor, Found, ReadCounts, Span } from '../engine.ts'
import type { EngineView, SharedCache, SharedTable, ViewSubscription } from '../engine-view.ts'
import { KeyCounts } from './key-counts.ts'
import { LevelTable } from './level-table.ts'
import { LsmFound, LsmReader } from './lsm-reader.ts'
import { SharedMemtable, SharedMemtableFeed } from './memtable/shared-memtable.ts'
import { type DeadSpanIndex, SkipCounter } from './skip-counter.ts'
import { SourcePool } from './source-pool.ts'
import { estimateLiveKeys, estimateSpan, splitKeys } from './span-estimates.ts'
import { BlockCache } from './sstable/block-cache.ts'
import { openIndex, TableFile } from './sstable/table-file.ts'
import type { TableMeta } from './sstable/table-meta.ts'
import { Version } from './version.ts'

export type ViewSource = Omit<ViewSubscription, 'close'>

/** Keeps reading one view, whatever the engine removes later. */
export interface PinnedView extends Pick<Engine, 'get' | 'cursor'> {
  release(): void
}

/** Methods without a comment are those of `Engine`. */
export class ViewReader {
  readonly reads: ReadCounts
  /** Counts the scans that met a long series of deleted keys. Only the engine's own thread can seek past those. */
  deadSpanScans = 0
  readonly #io: Io
  readonly #source: ViewSource
  readonly #cache: BlockCache
  readonly #reader: LsmReader
  readonly #sources = new SourcePool(SharedMemtableFeed)
  readonly #memtablesById = new Map<number, SharedMemtable>()
  readonly #files = new Map<number, TableFile>()
  /** The tables of each level, by id. */
  #levels: ReadonlyMap<number, LevelTable>[] = []
  #memtables: SharedMemtable[] = []
  #version = new Version([[]])
  readonly #dead: DeadSpanIndex = {
    minVersions: 256,
    generation: 0,
    boundAfter: () => undefined,
    discover: () => {
      this.deadSpanScans++
      return 0
    },
    yield: () => this.#io.tasks.yield(),
  }

  /** @param thread its number, from 1 */
  constructor(io: Io, source: ViewSource, cache: SharedCache, thread: number) {
    this.#io = io
    this.#source = source
    this.#cache = new BlockCache(cache.ownBytes)
    this.#reader = new LsmReader(this.#cache)
    this.#cache.share(io, cache, thread)
    this.reads = this.#cache.reads
  }

  /** Moves to the next view. Open cursors keep the memtables and files that they began with. */
  install(view: EngineView): void {
    for (const { id, arena, head } of view.newMemtables) this.#memtablesById.set(id, new SharedMemtable(arena, head))
    this.#memtables = view.memtables.map((id) => this.#memtablesById.get(id)!)
    for (const [id, memtable] of this.#memtablesById) {
      if (view.memtables.includes(id)) continue
      this.#memtablesById.delete(id)
      memtable.retire(() => this.#afterTurn(() => this.#source.releaseMemtable(id)))
    }
    for (const table of view.newFiles) this.#files.set(table.number, this.#open(table))
    const added = new Map(view.newTables as (readonly [number, TableMeta])[])
    const tableOf = (meta: TableMeta): LevelTable => new LevelTable(meta, this.#files.get(meta.number)!)
    this.#levels = view.levels.map((ids, level) => {
      const known = this.#levels[level]
      return ids === undefined ? known : new Map(ids.map((id) => [id, known?.get(id) ?? tableOf(added.get(id)!)]))
    })
    const before = this.#version
    this.#version = new Version(this.#levels.map((tables) => [...tables.values()]))
    const named = new Set(this.#version.levels.flat().map(({ file }) => file))
    for (const [number, file] of this.#files) if (!named.has(file)) file.dropped = this.#files.delete(number)
    before.release()
  }

  /** The result of a point read stays valid until its caller's next await. */
  #afterTurn(release: () => void): void {
    void this.#io.tasks.yield().then(release)
  }

  #open(table: SharedTable): TableFile {
    const { number, bytes, filter, lastKey, keyCounts: counts } = table
    const keyCounts = counts && KeyCounts.decode(new DataView(counts.buffer, counts.byteOffset, counts.length), 0)
    const file = new BorrowedFile(this.#io, table, this.#source)
    const parts = { index: openIndex(table.index), filter, lastKey, keyCounts }
    return new BorrowedTable(this.#io, number, file, this.#cache, bytes, parts)
  }

  found(): Found {
    return new LsmFound(this.#memtables[0])
  }

  get(key: Uint8Array, at: Timestamp, found: Found): Step {
    return this.#reader.get(this.#memtables, this.#version, key, at, found as LsmFound)
  }

  cursor(span: Span, at: Timestamp, options?: CursorOptions): EngineCursor {
    return this.#sources.cursor(this.#memtables, this.#version, span, at, options, this.#skips(at, options))
  }

  #skips(at: Timestamp, options: CursorOptions | undefined): SkipCounter {
    return new SkipCounter(at, this.reads, options?.deletions ? undefined : this.#dead)
  }

  pin(): PinnedView {
    const [memtables, version] = [this.#memtables, this.#version]
    const parts = [...memtables, version]
    for (const part of parts) part.retain()
    return {
      get: (key, at, found) => this.#reader.get(memtables, version, key, at, found as LsmFound),
      cursor: (span, at, options) =>
        this.#sources.cursor(memtables, version, span, at, options, this.#skips(at, options)),
      release(): void {
        for (const part of parts) part.release()
      },
    }
  }

  estimate(span: Span): { bytes: number; entries: number } {
    return estimateSpan(this.#memtables, this.#version, span)
  }

  liveKeys(span: Span): number {
    return estimateLiveKeys(this.#memtables, this.#version, span)
  }

  splitKeys(span: Span, parts: number): Uint8Array[] {
    return splitKeys(this.#memtables, this.#version, span, parts)
  }
}

class BorrowedTable extends TableFile {
  /** The engine removes the file once every thread has closed it. */
  protected override remove(): Promise<void> {
    return this.close()
  }
}

/** Reads through the engine's descriptor, and asks the engine if there is none or it changed during the read. */
class BorrowedFile implements File {
  readonly path: string
  readonly #io: Io
  readonly #table: SharedTable
  readonly #source: ViewSource
  /** A cursor may close while its read is in flight. */
  #reading: Promise<unknown> = Promise.resolve()

  constructor(io: Io, table: SharedTable, source: ViewSource) {
    this.path = table.path
    this.#io = io
    this.#table = table
    this.#source = source
  }

  get #descriptor(): number {
    return Atomics.load(this.#table.descriptor, 0)
  }

  readNow(into: Uint8Array, length: number, position: number): boolean {
    const descriptor = this.#descriptor
    if (descriptor < 0) return false
    return (
      this.#io.disk.borrow!(this.path, descriptor).readNow(into, length, position) && descriptor === this.#descriptor
    )
  }

  read(into: Uint8Array, intoOffset: number, length: number, position: number): Promise<number> {
    const reading = this.#read(into, intoOffset, length, position)
    this.#reading = Promise.allSettled([this.#reading, reading]).then(() => {})
    return reading
  }

  async #read(into: Uint8Array, intoOffset: number, length: number, position: number): Promise<number> {
    const descriptor = this.#descriptor
    const file = descriptor < 0 ? undefined : this.#io.disk.borrow!(this.path, descriptor)
    // The engine's own read reports the error.
    const count = await file?.read(into, intoOffset, length, position).catch(() => 0)
    if (count !== length || descriptor !== this.#descriptor)
      into.set(await this.#source.read(this.#table.number, length, position), intoOffset)
    return length
  }

  async close(): Promise<void> {
    await this.#reading
    this.#source.releaseFile(this.#table.number)
  }

  size(): Promise<number> {
    return Promise.resolve(this.#table.bytes)
  }

  write = readOnly
  sync = readOnly
  truncate = readOnly
}

function readOnly(): never {
  assert(false, 'a reader does not change an SSTable')
}
