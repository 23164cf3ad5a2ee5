/**
 * The storage engine's interface: one ordered map from (key, timestamp) to value for a whole node.
 *
 * Keys are byte strings compared as unsigned bytes, at most 8 KiB. Each write makes a version; a read at timestamp S
 * sees, per key, the newest version ≤ S, and nothing when that version is a deletion. Only committed entries come
 * here: `apply` is called in log order, after the entry is committed, so what is in memory can be rebuilt from the log.
 * Entries come from many streams of the log; each keeps its own order, and what one is doing never holds up another.
 *
 * Reads are synchronous while the data is in memory. What is not answers WAIT: await `ready()` of the same cursor or
 * `Found`, then call again. Nothing here allocates per entry: results are ranges of slabs that the engine owns.
 *
 * Not here: transactions, locks, the log, what a key or value means.
 */

import type { DbError, Step, Timestamp } from '../base/index.ts'
import type { ColumnKind } from '../encoding/index.ts'
import type { Codec } from './codec-names.ts'
import type { ColumnBlock, ColumnsRead } from './column-block.ts'
import type { EngineView, SharedCache, ViewSubscription } from './engine-view.ts'
import type { Resealable } from './resealable.ts'

/** A piece of memory that holds keys and values: a memtable's arena, a decoded block. */
export interface Slab {
  readonly bytes: Uint8Array
  readonly view: DataView
  /** Set if it holds the keys of a column block. Only a caller that accepts columns gets such a slab. */
  readonly columns?: ColumnBlock | undefined
}

/** Half-open range of keys: start ≤ key < end. An absent end means to the end of the key space. */
export interface Span {
  readonly start: Uint8Array
  readonly end: Uint8Array | undefined
}

/** Where a point read puts its answer. Ranges stay valid until the caller's next await. */
export interface Found {
  slab: Slab
  valueStart: number
  valueEnd: number
  /** Timestamp of the version found; with END, of the newest version ≤ the read's timestamp (a deletion), else 0. */
  timestamp: Timestamp
  /** While it is set, a row of a column block may come by position, as in `EngineCursor.next`. */
  acceptsColumns?: boolean
  /** While it is set, the read is one of many that a scan makes, and bypasses the row cache. */
  isScan?: boolean
  /** If this is `slab`, the row is in the row cache: its key is directly before its value, and both stay valid. */
  cachedIn?: Slab | undefined
  /** Of a row that has come by position: the start of its key in the slab. */
  keyStart?: number
  /** After WAIT: resolves when the read can be repeated. */
  ready(): Promise<void>
}

/** Up to `capacity` visible entries in key order (or reverse). Ranges stay valid until the cursor's next call or its close. */
export interface EntryBatch {
  count: number
  /** Slabs that the entries of this batch lie in; few, in runs. */
  readonly slabs: Slab[]
  readonly slab: Uint16Array
  readonly keyStart: Int32Array
  readonly keyEnd: Int32Array
  /** If the entry's slab has `columns`, this is its row there, and `valueEnd` is unspecified. */
  readonly valueStart: Int32Array
  readonly valueEnd: Int32Array
  readonly timestamps: Float64Array
  /** If set, `slab` never decreases. */
  readonly isSequential?: boolean
}

/** A numeric is a variable-width column that column blocks can store as a scaled integer. */
export type StoredKind = ColumnKind | 'numeric'

/** The description of a table's rows that storing them by column needs. */
export interface TableShape {
  /** The column kinds by row layout id. */
  readonly layouts: readonly (readonly StoredKind[] | undefined)[]
  /** Its keys begin with the time, and its columns are packed more densely. */
  readonly isTimeSeries: boolean
}

/** Returns undefined for a storage id that stays in row blocks. */
export type ShapeSource = (storage: number) => TableShape | undefined

/** How an SSTable's blocks are built. */
export interface TableFormat {
  readonly codec: Codec
  /** Codecs by storage id, which take precedence over `codec`. */
  readonly overrides?: ReadonlyMap<number, Codec>
  /** The storage ids that are stored by column. */
  readonly shapes?: Pick<ReadonlyMap<number, TableShape>, 'get'>
  /** A block is closed once it has this size. Bytes. */
  readonly blockBytes: number
}

export interface EngineCursor {
  readonly batch: EntryBatch
  /**
   * Fills `batch` with the next up to `limit` (default 1,024) entries: ROW (count > 0), END or WAIT.
   * @param acceptsColumns the entries of column blocks come by position, in slabs with `columns`, instead of as rebuilt tuples
   * @param columns promises that this call and all later ones accept columns, and that the caller reads no others and no `tuple`
   */
  next(limit?: number, acceptsColumns?: boolean, columns?: ColumnsRead): Step
  /** Continues at the first entry ≥ key (reverse: < key), inside the span. */
  seek(key: Uint8Array): void
  ready(): Promise<void>
  /** Releases what the cursor pins: memory that it reads is used again only then. Calling it again does nothing. */
  close(): void
}

export interface CursorOptions {
  reverse?: boolean
  /** Also yields keys whose newest version ≤ S is a deletion, with valueStart = -1. */
  deletions?: boolean
  /** False keeps the blocks that this cursor reads out of the block cache. */
  fillCache?: boolean
}

/** The work of reads. Each count rises within the synchronous call that does the work, so callers can attribute it. */
export interface ReadCounts {
  /** Blocks that were in memory, and those that had to be read from a file. */
  blocksHit: number
  blocksRead: number
  /** The size of the blocks that were read, after decompression. */
  bytesDecoded: number
  /** Old, deleted and too new versions that scans stepped over. */
  versionsSkipped: number
}

/** Position of an applied entry: (stream, index) of the commit log. */
export interface LogPosition {
  readonly stream: number
  readonly index: number
}

/** Limit: an entry's only or last write set survives a crash whole, with its index, if it comes in one step and has no more entries. */
export const maxAtomicEntries = 4096

export interface Engine extends Resealable {
  /**
   * Makes a committed write set (encoding/write-set.ts) visible at its timestamp, and records `index` as applied for
   * `stream` in the same step. Synchronous. Timestamps of one key never go back; an equal one replaces.
   */
  apply(writeSet: Uint8Array, stream: number, index: number): void
  /**
   * As `apply`, in slices: for writes that would hold the loop for too long, or that have several timestamps. Until
   * the last step nothing else of the stream is applied, and the caller leaves the sets unchanged; readers stay below their
   * timestamps. A crash before counts as if nothing had been applied: the whole entry comes again.
   */
  beginApply(writeSets: readonly Uint8Array[], stream: number, index: number): ApplyTask
  /**
   * Returns the format for SSTable segments of a span within one storage id. Undefined if the engine has other versions there,
   * and the commit is better applied to the memtable. Absent in engines without SSTables.
   * @param commit has `shapeOf` if it changes the catalog
   */
  segmentFormat?(
    span: Span,
    commit: { readonly bytes: number; readonly entries: number; readonly shapeOf?: ShapeSource | undefined },
  ): Promise<TableFormat | undefined>
  /**
   * Adds a large commit's segments as SSTables where that pays, and yields all other parts for
   * `beginApply`, whose rules hold. Parts that include a segment are in key order. Absent in engines without SSTables.
   */
  load?(parts: AsyncIterable<Uint8Array>, timestamp: Timestamp, cancelled: () => boolean): AsyncIterable<Uint8Array>
  /** The last index applied for a stream, 0 when none. After opening: the last one found in tables. */
  applied(stream: number): number
  /** The last index of a stream whose effects are durable in tables: the log may drop records up to it. */
  flushed(stream: number): number
  /**
   * The stream is no more: its positions go, at once in memory, on disk with the next change of tables or `flush`. What
   * it wrote stays (see `excise`); an unfinished `beginApply` of it is void. The number of a forgotten stream is not used again.
   */
  forget(stream: number): void
  /** The newest timestamp in tables, 0 when there are none: after opening, clocks and snapshots start above it. */
  readonly newestInTables: Timestamp

  /** ROW with the range in `found`, END when there is none or a deletion, WAIT. */
  get(key: Uint8Array, at: Timestamp, found: Found): Step
  found(): Found
  cursor(span: Span, at: Timestamp, options?: CursorOptions): EngineCursor
  /**
   * Every version in the span, deletions too, keys ascending and versions of a key newest first: the picture of the
   * moment of the call, whatever is written later. `batch.timestamps` has each version's; valueStart is -1 for a
   * deletion. Superseded versions below `collectedBefore` may be absent. What an unfinished `beginApply` has done is in
   * it: whoever takes the picture over applies that entry again.
   * @param after a hint: the engine may omit versions at or below it
   */
  versions(span: Span, after?: Timestamp): EngineCursor
  /**
   * Whether some version in (after, upTo] lies in the span: ROW yes, END no, WAIT (then await `found.ready()`).
   * With ROW, `found.timestamp` is such a version's.
   */
  changed(span: Span, after: Timestamp, upTo: Timestamp, found: Found): Step

  /** No version of the storage, or of that key in it, that was added since the engine opened is newer than this. Absent in engines without SSTables. */
  lastWrite?(storage: number, key?: Uint8Array): Timestamp

  /** True while writes should wait because flushing or compaction is behind. */
  readonly stalled: boolean
  unstalled(): Promise<void>
  /**
   * A data_corrupted, with file and offset, while writes would have to wait for a compaction that a damaged table makes
   * impossible. Nothing is `stalled` for it: what can be refused is to be refused with this.
   */
  damage(): DbError | undefined
  /** Absent in engines without SSTables. */
  readonly integrity?: Integrity

  /** Keeps versions visible at `at` from garbage collection until released. Throws when already collected. */
  protect(at: Timestamp): { release(): void }
  /** Reads below this are refused by callers: versions may be gone. */
  readonly collectedBefore: Timestamp
  /** Sets the retention threshold: superseded versions older than it may be dropped by compaction. */
  collectBefore(at: Timestamp): void

  /** Writes sorted versions to SSTables outside the tree, for `ingest`. */
  versionWriter(): VersionWriter
  /**
   * Adds finished tables atomically, replacing all that is in the spans `excised` in the same manifest edit, and records
   * the log position: after a crash all of it has happened or nothing. The tables' spans must not overlap each other;
   * where they lie outside `excised`, what they hold is newer than what is there. Until it resolves nothing of this
   * stream, and nothing into these spans, is applied; other streams go on.
   */
  ingest(tables: readonly BuiltTable[], excised: readonly Span[], position: LogPosition): Promise<void>
  /**
   * Gives the space of spans back that nobody reads or writes any more. No log position: what a crash interrupts is
   * garbage that the next call takes. On a full disk it waits, as `flush` does.
   */
  discard(spans: readonly Span[]): Promise<void>

  /** Flushes the memtables; resolves when all that was applied before is durable in tables. */
  flush(): Promise<void>
  /** Compacts until nothing is left to do. */
  compact(): Promise<void>
  /** Has compaction free the storages' versions that are dead at the timestamp, once no reader needs them. */
  vacuum?(storages: readonly number[], at: Timestamp): Promise<void>
  /** Has compaction merge the storages' tombstones with the rows that they hide, if they are many. Scans then skip both. */
  mergeDeletions?(storages: readonly number[]): void
  /** Approximate bytes, as they are stored, and entries of a span, from memtables and table metadata. */
  estimate(span: Span): { bytes: number; entries: number }
  /**
   * Estimates the keys that have a value, in the span of one whole storage id. A flush does not change the result. A key
   * that is rewritten or deleted after a flush is overcounted until compaction merges its versions.
   */
  liveKeys(span: Span): number
  /** Returns up to `parts` - 1 ascending keys that divide a bounded span evenly. Absent in engines without SSTables. */
  splitKeys?(span: Span, parts: number): Uint8Array[]
  /** Keeps the block cache so many bytes below its size, down to a quarter, or above it if they are negative. Absent in engines without SSTables. */
  lendCache?(bytes: number): void
  /**
   * Divides the block cache among this thread and so many others. Absent in engines without SSTables.
   * @param apart this thread keeps half for itself, and so is spared the garbage collections that sharing forces
   */
  shareCache?(threads: number, apart?: boolean): SharedCache
  /** Sends a view now, and the next before any data that it lacks is written. Absent in engines without SSTables. */
  publishViews?(send: (view: EngineView) => void): ViewSubscription
  /** Sets the source of codecs by storage id, which new SSTables use. Absent in engines without SSTables. */
  compressWith?(codecs: () => ReadonlyMap<number, Codec>): void
  /** Sets the source of the storage ids whose rows new SSTables store by column. Absent in engines without SSTables. */
  storeColumnsOf?(shapeOf: ShapeSource): void
  /** Totals since the engine opened. Absent in engines without SSTables. */
  readonly reads?: ReadCounts
  stats(): EngineStats
  /** Lists the SSTables by level. Absent in engines without SSTables. */
  sstables?(): SSTableInfo[]
  close(): Promise<void>
}

/** Finds blocks that fail their checksum, and removes them once their keys have been restored or are not needed. */
export interface Integrity {
  /** The keys that unreadable blocks may hold, as far as reads, compactions and `verify` have found them. */
  damaged(): (Span & { readonly path: string })[]
  /** Reads every local file from disk, and rewrites damaged metadata. `pace` gets the bytes of each read, and throws to stop. */
  verify(pace: (bytes: number) => Promise<void>): Promise<void>
  /** Removes the span's part of the damaged keys from the damaged SSTables. Other SSTables keep their versions. */
  dropDamaged(span: Span): Promise<void>
}

/** A write set on its way in; see `Engine.beginApply`. */
export interface ApplyTask {
  /** Queues another write set. Call it before the last step of those that are queued. */
  add(writeSet: Uint8Array): void
  /** Applies at most so many more entries of one set; true when those were the last and the index counts as applied. */
  step(maxEntries: number): boolean
}

export interface VersionWriter {
  /** True when buffered output should be drained before adding more. */
  readonly full: boolean
  drain(): Promise<void>
  /** Errors: disk_full and what else the disk reports; `abandon` it then. */
  finish(): Promise<BuiltTable[]>
  /** Removes what was written; after `finish` too, as long as the tables are not ingested. */
  abandon(): Promise<void>
  /** Keys ascending, timestamps of one key strictly descending; undefined is a deletion. */
  add(key: Uint8Array, timestamp: Timestamp, value: Uint8Array | undefined): void
  /**
   * The next key, a greater one, goes into another table. Between two spans it keeps a table from covering what lies
   * between them, which is others' and would be compacted together with it.
   */
  cut(): void
}

/** A finished, synced table file that belongs to no level yet. */
export interface BuiltTable {
  readonly fileNumber: number
  readonly entries: number
  readonly bytes: number
}

export interface LevelStats {
  readonly level: number
  readonly tables: number
  readonly bytes: number
}

export interface SSTableInfo {
  readonly level: number
  readonly number: number
  readonly bytes: number
  readonly entries: number
  readonly deletions: number
  /** The table holds keys in [start, end). */
  readonly start: Uint8Array
  readonly end: Uint8Array
}

export interface TierStats {
  readonly warmBytes: number
  readonly coldBytes: number
  readonly coldTables: number
  readonly cacheBytes: number
  readonly cacheHits: number
  readonly cacheMisses: number
  readonly moves: number
  /** Failed requests to the cold store. */
  readonly errors: number
}

export interface EngineStats {
  /** Set if a cold store is configured. */
  readonly tiers?: TierStats
  /** Set by engines on a key-value store, which have no levels, block cache or compactions of their own. */
  readonly backend?: { readonly name: string; readonly bytes: number; readonly sweeps: number }
  readonly memtables: number
  readonly memtableBytes: number
  readonly memtableEntries: number
  readonly levels: readonly LevelStats[]
  /** The size of the SSTable files on the local disk. Several tables of the levels can be parts of one file. */
  readonly fileBytes?: number
  readonly blockCacheBytes: number
  /** The indexes and filters of SSTables, which take their memory from the block cache. */
  readonly indexBytes?: number
  readonly blockCacheHits: number
  readonly blockCacheMisses: number
  readonly flushes: number
  readonly compactions: number
  readonly bytesFlushed: number
  readonly bytesCompacted: number
  readonly stallMicros: number
}
