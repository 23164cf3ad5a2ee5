/**
 * The log-structured merge tree (O'Neil et al., 1996) behind the `Engine` interface.
 *
 *   apply ─▶ memtable ─full─▶ frozen memtables ─flush─▶ level 0 ─compact─▶ level 1 ─▶ …
 *   read  ─▶ all of them, newest first
 *
 * There is no log here: what memtables hold is rebuilt by replaying the commit log from `applied` on.
 *
 * Not here: reading (lsm-reader.ts, merge-cursor.ts), tables on disk (table-set.ts), choosing compactions (compaction/).
 */

import {
  assert,
  DbError,
  getOrInsert,
  knobs,
  maxTimestamp,
  probe,
  Semaphore,
  type Step,
  storageOfKey,
  type Timestamp,
} from '../../base/index.ts'
import { WriteSetReader } from '../../encoding/index.ts'
import type { Io, PeriodicTask } from '../../io/index.ts'
import { ColdStore, ColdStoreError } from '../cold/cold-store.ts'
import { openDataDirectory, storeDirectory } from '../data-directory.ts'
import { whenDescriptor } from '../descriptors.ts'
import type {
  ApplyTask,
  BuiltTable,
  CursorOptions,
  Engine,
  EngineCursor,
  EngineStats,
  Found,
  LogPosition,
  ReadCounts,
  ShapeSource,
  Span,
  SSTableInfo,
  VersionWriter,
} from '../engine.ts'
import { maxAtomicEntries } from '../engine.ts'
import type { EngineView, SharedCache, ViewSubscription } from '../engine-view.ts'
import { compareKeys } from '../key-order.ts'
import type { ResealProgress } from '../resealable.ts'
import { Retention } from '../retention.ts'
import { engineTask, retryWhileFull } from './background.ts'
import { BulkLoad, isVacant, type LoadHost, loadLevel } from './bulk-load.ts'
import type { Codec } from './codec.ts'
import { flushMemtable } from './compaction/flush.ts'
import { ScanFeedback } from './compaction/scan-feedback.ts'
import { Compactor } from './compactor.ts'
import { DeadSpans } from './dead-spans.ts'
import { deepestFree, excise } from './excise.ts'
import type { Feed } from './feed.ts'
import { LastWrites } from './last-writes.ts'
import { codecOf, type LsmOptions, type LsmSettings, settingsOf } from './lsm-options.ts'
import { LsmFound, LsmReader } from './lsm-reader.ts'
import { LsmVersionWriter } from './lsm-version-writer.ts'
import { Arenas } from './memtable/arenas.ts'
import { Memtable } from './memtable/memtable.ts'
import { MemtableFeed } from './memtable/memtable-feed.ts'
import { boundView } from './order.ts'
import { type CommitSize, mayOverlie } from './overlying-load.ts'
import { SkipCounter } from './skip-counter.ts'
import { SourcePool } from './source-pool.ts'
import { estimateLiveKeys, estimateSpan, splitKeys } from './span-estimates.ts'
import { BlockCache } from './sstable/block-cache.ts'
import { SharedBlocks } from './sstable/shared-blocks.ts'
import type { TableFormat } from './sstable/table-builder.ts'
import { TableFeed } from './sstable/table-feed.ts'
import { TableIntegrity } from './sstable/table-integrity.ts'
import { metaOf, type TableMeta } from './sstable/table-meta.ts'
import { TableMover } from './sstable/table-mover.ts'
import { TableStorage } from './sstable/table-storage.ts'
import { type SetChange, TableSet } from './table-set.ts'
import type { Version } from './version.ts'
import { VersionCursor } from './version-cursor.ts'
import { ViewPublisher } from './view-publisher.ts'

/**
 * Opens or creates the store of a data directory. Errors: incompatible_format, data_corrupted (with file and offset),
 * what the disk reports. Log entries above `applied(stream)` are to be applied again by the caller.
 */
export async function openEngine(options: LsmOptions): Promise<LsmEngine> {
  const { io } = options
  const settings = settingsOf(options)
  await openDataDirectory(io, options.directory)
  const cache = new BlockCache(settings.cacheBytes)
  const cold = options.cold && (await ColdStore.open(io, options.directory, options.cold))
  const set = await TableSet.open(new TableStorage(io, storeDirectory(options.directory), options.keys, cold), cache)
  return new LsmEngine(io, settings, set, cache)
}

const resolved = Promise.resolve()
/** Arenas of as many memtables as can be full or in flushing at once. */
const memtablesKept = 6
/** A table is about as large as what it is made from: without the tree, with a filter and an index. */
const tableRoom = (memtableBytes: number): number => memtableBytes + (memtableBytes >> 3)

export class LsmEngine implements Engine {
  readonly integrity: TableIntegrity
  readonly reads: ReadCounts
  readonly #sources = new SourcePool()
  readonly #io: Io
  readonly #settings: LsmSettings
  readonly #set: TableSet
  readonly #cache: BlockCache
  readonly #retention: Retention
  readonly #reader: LsmReader
  readonly #dead: DeadSpans
  readonly #lastWrites: LastWrites
  readonly #compactor: Compactor
  readonly #feedback: ScanFeedback
  readonly #mover: TableMover
  readonly #flushing: PeriodicTask
  readonly #compacting: PeriodicTask
  readonly #applied: Map<number, number>
  readonly #publishers = new Set<ViewPublisher>()
  readonly #built = new Map<number, TableMeta>()
  readonly #arenas: Arenas
  /** Where memtables are turned into tables. */
  readonly #rooms: Arenas
  readonly #loadArenas: Arenas
  readonly #loadPermits = new Semaphore(knobs.maxConcurrentLoads)
  /** The one that is written first, then those waiting to be flushed, newest first. */
  #memtables: Memtable[]
  /** Write sets of which only a part is applied, by stream. */
  readonly #unfinished = new Map<number, ApplyTask>()
  #stallWaiters: (() => void)[] = []
  /** The spans of the running calls of `discard`, which flushes leave out. */
  readonly #discarding = new Set<readonly Span[]>()
  readonly #flushWaiters = new Map<Memtable, (() => void)[]>()
  #stalledSince = 0
  #stallMicros = 0
  #flushes = 0
  #bytesFlushed = 0
  #byHand = false
  /** Whether a bulk load has added tables for an entry that is not applied to its end. */
  #flushesApply = false
  /** Resolves the next time that a table finds no free space. */
  #diskFilled = Promise.withResolvers<false>()
  /** What the last compaction has failed of. */
  #corruption: DbError | undefined
  #locating: Promise<void> | undefined
  #closed = false

  constructor(io: Io, settings: LsmSettings, set: TableSet, cache: BlockCache) {
    this.#io = io
    this.#settings = settings
    this.#set = set
    this.#cache = cache
    this.#reader = new LsmReader(cache)
    this.#lastWrites = new LastWrites((bytes) => (cache.pinnedBytes += bytes))
    this.reads = cache.reads
    this.#retention = new Retention(set.collected)
    set.currentCollected = () => this.#retention.collected
    set.onEdit = () => this.#publish()
    this.#applied = new Map(set.positions)
    this.#arenas = new Arenas(io.tasks, settings.memtableBytes, memtablesKept)
    this.#rooms = new Arenas(io.tasks, tableRoom(settings.memtableBytes), 1)
    this.#loadArenas = new Arenas(io.tasks, tableRoom(settings.loadBytes), 7 * knobs.maxConcurrentLoads)
    this.#memtables = [new Memtable(this.#arenas.take(0))]
    this.#dead = new DeadSpans(
      {
        newest: (span, reverse) => this.cursor(span, maxTimestamp, { reverse, deletions: true }),
        isLarge: (start, end) =>
          this.#memtables.some((memtable) => memtable.coversLeaf(start, end)) || set.version.coversBlock(start, end),
        collectedBefore: () => this.collectedBefore,
        yield: () => io.scheduler.pace('skipping deleted keys', 'urgent'),
      },
      settings.deadSpanVersions,
    )
    this.#compactor = new Compactor(io, set, settings, () => this.#retention.collected)
    this.#feedback = new ScanFeedback({
      set,
      compactor: this.#compactor,
      isOpen: () => !this.#closed && !settings.holdFlush && !settings.ballast?.full,
      onlyMemtable: () => (this.#memtables.length === 1 ? this.#memtables[0] : undefined),
      flush: () => this.#freeze(0),
      compact: () => this.#compacting.runNow(),
    })
    this.integrity = new TableIntegrity(set, (spans) => {
      this.#dead.invalidate(spans)
      this.#compacting.runNow()
    })
    this.#mover = new TableMover(io, set)
    this.#flushing = engineTask(
      io,
      'flush',
      () => this.#flushOnce(),
      (error) => this.#backgroundFailed('flush', error),
    )
    this.#compacting = engineTask(
      io,
      'compaction',
      () => this.#compactOnce(),
      (error) => this.#backgroundFailed('compaction', error),
    )
    this.#compactor.stopped = () => this.#compacting.stopped
    this.#compactor.drained = () => this.#relieve()
    this.#compacting.runNow()
  }

  apply(writeSet: Uint8Array, stream: number, index: number): void {
    this.#checkNext(stream, index)
    const reader = new WriteSetReader(writeSet)
    this.#applyLast(reader, reader.count)
    this.#memtables[0].applied.set(stream, index)
    this.#applied.set(stream, index)
  }

  beginApply(writeSets: readonly Uint8Array[], stream: number, index: number): ApplyTask {
    this.#checkNext(stream, index)
    const queued = [...writeSets]
    let reader = new WriteSetReader(queued.shift()!)
    const task: ApplyTask = {
      add: (writeSet) => void queued.push(writeSet),
      step: (maxEntries) => {
        assert(!this.#closed, 'a closed engine is not written to')
        assert(this.#unfinished.get(stream) === task, 'a task that is done or void takes no step')
        const count = Math.min(maxEntries, reader.left)
        if (queued.length === 0 && count > 0) this.#applyLast(reader, count)
        else this.#applySlices(reader, count)
        if (reader.left > 0) return false
        if (queued.length > 0) {
          reader = new WriteSetReader(queued.shift()!)
          return false
        }
        this.#unfinished.delete(stream)
        this.#memtables[0].applied.set(stream, index)
        this.#applied.set(stream, index)
        // Until the position is flushed, the log keeps the loaded rows and a restart applies them again.
        if (!this.#flushesApply || this.#unfinished.size > 0) return true
        this.#freeze(0)
        this.#flushesApply = false
        return true
      },
    }
    this.#unfinished.set(stream, task)
    return task
  }

  async segmentFormat(
    span: Span,
    commit: CommitSize & { shapeOf?: ShapeSource | undefined },
  ): Promise<TableFormat | undefined> {
    if (!mayOverlie(this.#settings, commit, span) && !(await isVacant(this, span))) return undefined
    const codec = codecOf(this.#settings, loadLevel)
    return this.#set.format(codec, this.#settings.blockBytes, [storageOfKey(span.start)], commit.shapeOf)
  }

  load(parts: AsyncIterable<Uint8Array>, timestamp: Timestamp, cancelled: () => boolean): AsyncIterable<Uint8Array> {
    const settings = this.#settings
    if (settings.holdFlush || settings.ballast?.full) return parts
    const install: LoadHost['install'] = (tables, vacant) => this.#install(tables, vacant, cancelled)
    const throttle = (): Promise<void> => this.#throttleLoad()
    const host = { io: this.#io, engine: this, set: this.#set, settings, arenas: this.#loadArenas, install, throttle }
    return new BulkLoad(host, timestamp, () => this.#closed || cancelled()).run(parts, this.#loadPermits)
  }

  /** A load waits for compaction well before other writes would have to. */
  async #throttleLoad(): Promise<void> {
    const { stallTables, ballast } = this.#settings
    while (this.#set.version.levels[0].length >= knobs.loadStallShare * stallTables && !ballast?.full) {
      probe('loadThrottled')
      const progressed = new Promise<boolean>((done) => this.#stallWaiters.push(() => done(true)))
      if (!(await Promise.race([progressed, this.#compacting.idle()]))) break
    }
    await this.unstalled()
  }

  /** See `LoadHost.install`. */
  async #install(
    tables: readonly TableMeta[],
    vacant: readonly Span[] | undefined,
    cancelled: () => boolean,
  ): Promise<boolean> {
    // Tables must never hold an entry while an earlier one is only in the log.
    const flushed = await Promise.race([this.#flushWhatIs(), this.#diskFilled.promise])
    if (!flushed || this.#closed) return false
    let isAdded = false
    const age = this.#set.newFile()
    this.#lastWrites.noteTables(tables)
    const change = (version: Version): SetChange => {
      if (cancelled()) return {}
      isAdded = true
      if (vacant === undefined) return { added: tables.map((meta) => ({ level: 0, meta: { ...meta, age } })) }
      const { removed, added } = excise(metasOf(version), vacant)
      return { removed, added: [...added, ...tables.map((meta) => ({ level: loadLevel, meta }))] }
    }
    try {
      await this.#set.edit(change, () => this.#dead.invalidate(vacant ?? tables))
    } catch (error) {
      if (error instanceof DbError) return false
      throw error
    }
    this.#flushesApply = true
    this.#compacting.runNow()
    return isAdded
  }

  applied(stream: number): number {
    return this.#applied.get(stream) ?? 0
  }

  flushed(stream: number): number {
    return this.#set.positions.get(stream) ?? 0
  }

  forget(stream: number): void {
    this.#unfinished.delete(stream)
    this.#applied.delete(stream)
    for (const memtable of this.#memtables) memtable.applied.delete(stream)
    this.#set.forget(stream)
  }

  get newestInTables(): Timestamp {
    let newest = 0
    for (const level of this.#set.version.levels) for (const { meta } of level) newest = Math.max(newest, meta.newest)
    return newest
  }

  found(): Found {
    return new LsmFound(this.#memtables[0])
  }

  get(key: Uint8Array, at: Timestamp, found: Found): Step {
    return this.#reader.get(this.#memtables, this.#set.version, key, at, found as LsmFound)
  }

  changed(span: Span, after: Timestamp, upTo: Timestamp, found: Found): Step {
    return this.#reader.changed(this.#memtables, this.#set.version, span, after, upTo, found as LsmFound)
  }

  lastWrite(storage: number, key?: Uint8Array): Timestamp {
    return this.#lastWrites.of(storage, key)
  }

  cursor(span: Span, at: Timestamp, options?: CursorOptions): EngineCursor {
    const skips = new SkipCounter(at, this.reads, options?.deletions ? undefined : this.#dead)
    skips.storage = storageOfKey(span.start)
    skips.onWaste = this.#feedback.noteWaste
    return this.#sources.cursor(this.#memtables, this.#set.version, span, at, options, skips)
  }

  mergeDeletions(storages: readonly number[]): void {
    this.#feedback.mergeDeletions(storages)
  }

  versions(span: Span, after: Timestamp = -1): EngineCursor {
    const end = span.end && boundView(span.end)
    const own = { start: Uint8Array.from(span.start), end: end?.bytes }
    const { version } = this.#set
    const feeds: Feed[] = []
    const memtables: Memtable[] = []
    for (const memtable of this.#memtables) {
      if (memtable.entries === 0 || memtable.newest <= after) continue
      memtable.retain()
      memtables.push(memtable)
      feeds.push(new MemtableFeed(memtable, memtable.used, after))
    }
    const [level0, ...sorted] = version.levels.map((tables) => tables.filter(({ meta }) => meta.newest > after))
    for (const table of level0) if (table.overlaps(own)) feeds.push(new TableFeed([table], end))
    for (const tables of sorted) if (tables.length > 0) feeds.push(new TableFeed(tables, end))
    version.retain()
    return new VersionCursor(version, memtables, feeds, own)
  }

  get stalled(): boolean {
    const { stallMemtables, stallTables, holdFlush, ballast } = this.#settings
    // Writes are refused then, rather than kept waiting; what still comes is little, and must be read.
    if (ballast?.full) return false
    const full = !holdFlush && this.#memtables.length > stallMemtables
    const stalled = full || (this.#corruption === undefined && this.#set.version.levels[0].length >= stallTables)
    if (stalled && this.#stalledSince === 0) this.#stalledSince = this.#io.clock.monotonicMicros()
    return stalled
  }

  unstalled(): Promise<void> {
    if (!this.stalled) return resolved
    return new Promise((done) => this.#stallWaiters.push(done))
  }

  damage(): DbError | undefined {
    if (this.#corruption === undefined || this.#set.version.levels[0].length < this.#settings.stallTables)
      return undefined
    if (this.#corruption instanceof ColdStoreError) return this.#corruption
    return new DbError('data_corrupted', `no more rows can be stored: ${this.#corruption.message}`, {
      detail: this.#corruption.detail,
      hint: 'Restore the file, or drop or truncate the unreadable table. Undamaged data remains readable.',
    })
  }

  protect(at: Timestamp): { release(): void } {
    return this.#retention.protect(at)
  }

  get collectedBefore(): Timestamp {
    return this.#retention.collected
  }

  collectBefore(at: Timestamp): void {
    this.#retention.collectBefore(at)
    this.#compacting.runNow()
  }

  versionWriter(): VersionWriter {
    return new LsmVersionWriter(this.#set, this.#settings, this.#built)
  }

  async ingest(tables: readonly BuiltTable[], excised: readonly Span[], position: LogPosition): Promise<void> {
    const { stream, index } = position
    this.#checkNext(stream, index)
    const metas = tables.map(({ fileNumber }) => {
      const meta = this.#built.get(fileNumber)
      assert(meta !== undefined, `table ${fileNumber} was built here and not yet ingested`)
      this.#built.delete(fileNumber)
      return meta
    })
    checkDisjoint(metas)
    this.#lastWrites.noteTables(metas)
    // What memtables hold of the spans goes into tables first, to be cut out of them. What other streams write
    // meanwhile stays above: their entries and positions come with later flushes.
    await this.#flushAll()
    const age = this.#set.newFile()
    const change = (version: Version): SetChange => {
      const { levels, removed, added } = excise(metasOf(version), excised)
      for (const meta of metas) added.push({ level: deepestFree(levels, meta), meta: { ...meta, age } })
      return { removed, added, positions: new Map([[stream, index]]) }
    }
    await this.#edit(excised.length > 0, change, () => {
      this.#dead.invalidate([...metas, ...excised])
      if (!this.#set.hasForgotten(stream)) this.#applied.set(stream, index)
    })
    this.#compacting.runNow()
  }

  async discard(spans: readonly Span[]): Promise<void> {
    // On a full disk it is what tables hold of them that makes room for the flush.
    await this.#excise(spans)
    this.#discarding.add(spans)
    try {
      // Each call would put another memtable behind one that finds no room.
      if (this.#settings.ballast?.full) await this.#flushing.idle()
      await this.#flushAll()
    } finally {
      this.#discarding.delete(spans)
    }
    await this.#excise(spans)
    this.#compacting.runNow()
  }

  #excise(spans: readonly Span[]): Promise<void> {
    const change = (version: Version): SetChange => excise(metasOf(version), spans)
    return this.#edit(true, change, () => this.#dead.invalidate(spans))
  }

  /** An edit that no background work would try again. */
  #edit(waitsForSpace: boolean, change: (version: Version) => SetChange, installed?: () => void): Promise<void> {
    const edit = (): Promise<void> => whenDescriptor(this.#io, () => this.#set.edit(change, installed))
    return waitsForSpace ? retryWhileFull(this.#io, () => this.#closed, edit) : edit()
  }

  async flush(): Promise<void> {
    await this.#flushWhatIs()
    if (this.#set.forgetting && !this.#closed) await this.#edit(true, () => ({}))
  }

  async vacuum(storages: readonly number[], at: Timestamp): Promise<void> {
    await this.flush()
    for (const storage of storages) this.#compactor.vacuumed.set(storage, at)
    this.#compacting.runNow()
  }

  async compact(): Promise<void> {
    this.#byHand = true
    this.#compacting.runNow()
    await this.#compacting.idle()
  }

  /** Resolves when no compaction is due. Unlike `compact`, it starts none early. */
  compactionsDone(): Promise<void> {
    return this.#compacting.idle()
  }

  /** Moves the SSTables that are due to the cold tier now, instead of within a few seconds. */
  moveCold(): Promise<void> {
    return this.#mover.moveCold()
  }

  reseal(progress: ResealProgress): Promise<void> {
    return this.#mover.reseal(progress)
  }

  compressWith(codecs: () => ReadonlyMap<number, Codec>): void {
    this.#set.codecs = codecs
  }

  storeColumnsOf(shapeOf: ShapeSource): void {
    this.#set.shapeOf = shapeOf
  }

  estimate(span: Span): { bytes: number; entries: number } {
    return estimateSpan(this.#memtables, this.#set.version, span)
  }

  liveKeys(span: Span): number {
    return estimateLiveKeys(this.#memtables, this.#set.version, span)
  }

  splitKeys(span: Span, parts: number): Uint8Array[] {
    return splitKeys(this.#memtables, this.#set.version, span, parts)
  }

  lendCache(bytes: number): void {
    this.#cache.lend(bytes)
  }

  shareCache(threads: number, apart = false): SharedCache {
    const cacheBytes = this.#settings.cacheBytes / (apart ? 4 : 1)
    const blocks = SharedBlocks.allocate((cacheBytes * 3) / 4, threads + 1)
    const shared = { blocks, ownBytes: cacheBytes / 4 / (threads + 1) }
    // The remaining quarter pays for the threads' heaps.
    if (apart) this.#cache.resize(2 * cacheBytes)
    else this.#cache.share(this.#io, shared, 0)
    return shared
  }

  publishViews(send: (view: EngineView) => void): ViewSubscription {
    const publisher = new ViewPublisher(send, () => this.#publishers.delete(publisher))
    this.#publishers.add(publisher)
    publisher.publish(this.#memtables, this.#set.version)
    return publisher
  }

  #publish(): void {
    for (const publisher of this.#publishers) publisher.publish(this.#memtables, this.#set.version)
  }

  sstables(): SSTableInfo[] {
    return this.#set.version.levels.flatMap((tables, level) => tables.map(({ meta }) => ({ ...meta, level })))
  }

  stats(): EngineStats {
    let memtableBytes = 0
    let memtableEntries = 0
    for (const memtable of this.#memtables) {
      memtableBytes += memtable.used
      memtableEntries += memtable.entries
    }
    const levels = this.#set.version.levels.map((tables, level) => {
      return { level, tables: tables.length, bytes: tables.reduce((sum, { meta }) => sum + meta.bytes, 0) }
    })
    const tiers = this.#mover.stats()
    return {
      ...(tiers && { tiers }),
      memtables: this.#memtables.length,
      memtableBytes,
      memtableEntries,
      levels,
      fileBytes: tiers?.warmBytes ?? this.#set.liveFiles().reduce((sum, { bytes }) => sum + bytes, 0),
      ...this.#cache.stats(),
      flushes: this.#flushes,
      compactions: this.#compactor.compactions,
      bytesFlushed: this.#bytesFlushed,
      bytesCompacted: this.#compactor.bytesCompacted,
      stallMicros: this.#stallMicros,
    }
  }

  /** Ends background work and closes the files. What was not flushed is in the log. */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    await Promise.all([
      this.#flushing.stop(),
      this.#compacting.stop(),
      this.#mover.stop(),
      this.#cache.stop(),
      this.#locating,
    ])
    for (const kept of [this.#arenas, this.#rooms, this.#loadArenas, this.#compactor.rooms]) kept.close()
    await this.#set.close()
  }

  #checkNext(stream: number, index: number): void {
    assert(!this.#closed, 'a closed engine is not written to')
    const applied = this.#applied.get(stream)
    if (applied === undefined) assert(!this.#set.hasForgotten(stream), 'a forgotten stream is not written to')
    if (!(index > (applied ?? 0))) assert(false, `entry ${index} of stream ${stream} is applied once, in order`)
    if (this.#unfinished.size > 0) {
      assert(!this.#unfinished.has(stream), 'what was begun of a stream is applied to its end first')
    }
  }

  /** Inserts the reader's next `count` entries, which have `bytes` bytes and end at `end`. */
  #insert(reader: WriteSetReader, bytes: number, end: number, count: number): void {
    this.#dead.noteWrites(reader, count)
    if (!this.#memtables[0].fits(bytes, count)) this.#freeze(Memtable.need(bytes, count))
    this.#memtables[0].apply(reader, end, count, this.#lastWrites)
  }

  #applyLast(reader: WriteSetReader, count: number): void {
    if (count < reader.count || count > maxAtomicEntries) this.#applySlices(reader, count)
    else this.#insert(reader, reader.bytes.length, reader.bytes.length, count)
  }

  /** Applies the next `count` entries of a write set, few at a time. */
  #applySlices(reader: WriteSetReader, count: number): void {
    const most = this.#settings.memtableBytes / 4
    const ahead = reader.copy()
    const end = reader.left - count
    while (reader.left > end) {
      const from = reader.at
      const least = Math.max(end, reader.left - knobs.memtableSliceEntries)
      while (ahead.left > least && ahead.at - from < most) ahead.next()
      const entries = reader.left - ahead.left
      this.#insert(reader, ahead.at - from, ahead.at, entries)
    }
  }

  /** Begins a new memtable with room for a write set of `need` arena bytes. */
  #freeze(need: number): void {
    const memtable = new Memtable(this.#arenas.take(Memtable.arenaBytes(need)))
    // A memtable that nothing was written to is just too small: there is nothing in it to flush.
    if (!this.#memtables[0].written) this.#memtables[0] = memtable
    else this.#memtables = [memtable, ...this.#memtables]
    this.#publish()
    if (!this.#settings.holdFlush) this.#flushing.runNow()
  }

  /** Flushes what memtables hold now, not what comes meanwhile; false when that was given up. */
  async #flushWhatIs(): Promise<boolean> {
    if (this.#memtables[0].written) this.#freeze(0)
    const newest = this.#memtables[1]
    if (newest === undefined) return true
    const flushed = new Promise<void>((done) => {
      getOrInsert(this.#flushWaiters, newest, () => []).push(done)
    })
    this.#flushing.runNow()
    await Promise.race([flushed, this.#flushing.idle()])
    return !this.#memtables.includes(newest)
  }

  /** The same for what is of no use without. */
  async #flushAll(): Promise<void> {
    if (await this.#flushWhatIs()) return
    if (this.#closed) throw new DbError('admin_shutdown', 'the storage engine is closing')
    throw new DbError('io_error', 'memtables could not be flushed', { hint: "See the node's log for the cause." })
  }

  async #flushOnce(): Promise<boolean> {
    const memtable = this.#memtables[this.#memtables.length - 1]
    if (this.#memtables.length === 1) return false
    const file = this.#set.newFile()
    const format = this.#set.format(
      codecOf(this.#settings, 0),
      this.#settings.blockBytes,
      memtable.keyCounts.storages(),
    )
    const { buffer, firstLeaf, used } = memtable
    const threshold = this.#retention.collected
    const room = this.#rooms.take(tableRoom(used))
    try {
      const discarded = [...this.#discarding].flat()
      const input = { arena: buffer, firstLeaf, file, format, room, threshold, discarded }
      const image = await this.#io.tasks.cpu(flushMemtable, input)
      const added = image ? [{ level: 0, meta: metaOf(file, file, image.bytes.length, image.properties) }] : []
      if (image !== undefined) await this.#set.write(file, image.bytes)
      await this.#set.edit(
        () => ({ added, positions: memtable.applied }),
        () => {
          assert(this.#memtables.pop() === memtable, 'memtables are flushed in their order')
          memtable.retire((arena) => this.#arenas.giveBack(arena))
          for (const done of this.#flushWaiters.get(memtable) ?? []) done()
          this.#flushWaiters.delete(memtable)
        },
      )
      this.#bytesFlushed += image?.bytes.length ?? 0
    } catch (error) {
      if (!this.#io.dead) await this.#set.discard([file])
      await this.#makeRoom(error)
      throw error
    } finally {
      this.#rooms.giveBack(room)
    }
    this.#flushes++
    this.#relieve()
    this.#compacting.runNow()
    return true
  }

  /** Whatever waits for tables must not wait for room on the disk. */
  async #makeRoom(error: unknown): Promise<void> {
    if (!(error instanceof DbError) || error.code !== 'disk_full' || this.#io.dead) return
    this.#diskFilled.resolve(false)
    this.#diskFilled = Promise.withResolvers()
    await this.#settings.ballast?.release()
    this.#relieve()
  }

  async #compactOnce(): Promise<boolean> {
    const byHand = this.#byHand
    const did = await this.#compactor.once(byHand).catch(async (error) => {
      await this.#makeRoom(error)
      throw error
    })
    this.#corruption = undefined
    if (!did && byHand) this.#byHand = false
    this.#relieve()
    return did
  }

  /** Lets those go on who wait for flushing or compaction to catch up. */
  #relieve(): void {
    if (this.stalled) return
    if (this.#stalledSince > 0) this.#stallMicros += this.#io.clock.monotonicMicros() - this.#stalledSince
    this.#stalledSince = 0
    const waiters = this.#stallWaiters
    this.#stallWaiters = []
    for (const done of waiters) done()
  }

  /** A compaction reads in a worker, which does not tell the damaged block. */
  #locateDamage(): void {
    const pace = (): Promise<void> => (this.#closed ? Promise.reject(new Error('closed')) : resolved)
    // The next failed compaction tries again.
    this.#locating ??= this.integrity
      .verify(pace)
      .catch(() => {})
      .finally(() => (this.#locating = undefined))
  }

  #backgroundFailed(during: string, error: unknown): void {
    if (error instanceof ColdStoreError) {
      this.#io.log.warn('cold-store-unavailable', { during, error: error.message })
      this.#corruption = error
      this.#relieve()
      this.#io.tasks.after(knobs.coldRetryMs, () => this.#compacting.runNow()).unref?.()
      return
    }
    if (error instanceof DbError && error.code === 'data_corrupted') {
      // Reads of what is sound go on; the node's health shows it.
      this.#io.log.error('storage-corrupted', { during, error: error.message, detail: error.detail })
      if (during === 'compaction') this.#corruption = error
      if (this.integrity.damaged().length === 0) this.#locateDamage()
      this.#relieve()
      return
    }
    this.#io.fatal(`${during} failed`, error)
  }
}

function metasOf(version: Version): TableMeta[][] {
  return version.levels.map((tables) => tables.map(({ meta }) => meta))
}

function checkDisjoint(metas: readonly TableMeta[]): void {
  const sorted = [...metas].sort((a, b) => compareKeys(a.start, b.start))
  for (let i = 1; i < sorted.length; i++) {
    assert(compareKeys(sorted[i - 1].end, sorted[i].start) <= 0, 'tables that are ingested together do not overlap')
  }
}
