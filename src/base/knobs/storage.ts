/** The knobs and probes of the storage layer. */
import { fastPath, threshold } from './knob.ts'

export const storageKnobs = {
  /** Shadowed keys that scans pass between two checks for a read-triggered compaction. */
  readCompactionKeys: threshold(100_000, 2_000),
  /** Share of its files that a rewrite must free of excised blocks. At a quarter, it writes at most three bytes for each one freed. */
  minExcisedShare: threshold(0.25, 0.01),
  /** A rewrite that frees less is not worth its syncs. */
  minExcisedBytes: threshold(256 << 10, 1),
  /** A linear model predicts a key's block in an SSTable. */
  learnedIndex: fastPath(),
  /** Scans remember and skip spans of deleted keys. */
  deadSpans: fastPath(),
  /** A commit that would fill much of a memtable is added to level 0 as SSTables. */
  overlyingLoads: fastPath(),
  /** That share of a memtable. Smaller commits would cause more compactions than the memtable does. */
  minOverlyingShare: threshold(0.5, 0.001),
  /** Point reads of a smaller SSTable bypass the row cache, since its blocks stay in the processor's. */
  minRowCacheBlocks: threshold(64, 1, 1e9),
  /** The size of a thread's row cache, if the block cache has eight times as much. */
  maxRowCacheBytes: threshold(64 << 20, 4096, 65_536),
  /** The unit in which it grows and evicts. Invariant: at most 256 KiB. */
  rowCacheSegmentBytes: threshold(256 << 10, 1024),
  /** An index scan's longer lists of row keys bypass the row cache. */
  maxCachedFetchRows: threshold(256, 2),
  /** Block size of an external sort's runs. A small memory budget lowers it. */
  sortedRunBlockBytes: threshold(128 * 1024, 256),
  /** The largest buffer of an external sort. */
  maxSortBufferBytes: threshold(32 << 20, 16_384),
  /** The size of the first buffers, and of all while the pool is exhausted. */
  leanSortBufferBytes: threshold(4 << 20, 4096),
  /** A smaller buffer is sorted at once, on the event loop. */
  minWorkerSortBytes: threshold(128 * 1024, 2048),
  /** Unsorted buffers at which the producer waits. */
  maxQueuedSortBytes: threshold(32 << 20, 4096),
  /** A commit merges a storage's staged keys on workers if they fill this many of its parts. */
  minWorkerMergeParts: threshold(1, 0.01, 1e9),
  /** Ranges of an external sort that workers merge concurrently. */
  maxMergingRanges: threshold(3, 1),
  /** Shorter ranges are sorted by insertion. */
  minRadixRecords: threshold(24, 2),
  /** Blocks of a spill file that are cached, besides two for each run that overlaps others. */
  minCachedSpillBlocks: threshold(64, 4),
  /** Superseded versions before the memory engine collects garbage. */
  minCollectedVersions: threshold(10_000, 2),
  /** A larger chunk of the memory engine splits. Invariant: even. */
  memoryChunkEntries: threshold(512, 4),
  /** Entry batches that are kept for reuse. */
  maxPooledBatches: threshold(64, 1),
  /** Derived encryption keys that are cached. */
  maxCachedRecordKeys: threshold(64, 1),
  /** Delay after a failed step of a key rotation. */
  keyRotationRetryMs: threshold(5_000, 200),
  /** Interval between checks for free space on a full disk. */
  ballastCheckMs: threshold(1_000, 200),
  /** Released log segments that are kept for recycling. */
  maxSpareSegments: threshold(8, 1),
  /** Delay after a failure to prepare a segment. */
  segmentRetryMs: threshold(200, 20),
  /** A group buffer that has grown beyond this is not reused. */
  maxReusedGroupBytes: threshold(4 * 1024 * 1024, 131_072),
  /** Size of one read of log entries. */
  logReadBytes: threshold(256 * 1024, 512),
  /** Bounds the delay that one group's write adds to its commits. */
  maxCommitGroupBytes: threshold(4 * 1024 * 1024, 4096),
  /** Live entries that are copied out of the oldest segment to release it. */
  maxCopyForwardBytes: threshold(64 * 1024, 1024),
  /** Cursor sources of each kind that are kept for reuse. */
  maxPooledSources: threshold(64, 1),
  /** Key buffers that are kept for reuse. */
  maxPooledKeys: threshold(128, 1),
  /** Entries of a write set for which a memtable reserves space at once. */
  memtableSliceEntries: threshold(4096, 2),
  /** Delay after a failed access to the cold tier. */
  coldRetryMs: threshold(5_000, 200),
  /** Delay after a failed flush or compaction. */
  storageRetryMs: threshold(1000, 100),
  /** Interval between searches for SSTables to move to another tier. */
  tierCheckMs: threshold(5_000, 500),
  /** Blocks from which a storage gets its own section of an SSTable's index. */
  minSectionBlocks: threshold(8, 2),
  /** A compaction of more SSTables groups their blocks to choose its slices. */
  maxUngroupedTables: threshold(64, 2),
  /** Storages whose selection of sorted runs is cached. */
  maxRunSelections: threshold(1024, 1),
  /** Uses of an incomplete selection before it is rebuilt. */
  provisionalSelectionUses: threshold(256, 1),
  /** After this many old versions of one key, a seek is likely to cost less than stepping over the rest. */
  maxSequentialSkips: threshold(8, 2),
  /** Time for which an unused memtable arena is kept: about the life of an idle worker. */
  idleArenaMs: threshold(30_000, 100),
  /** A full block cache admits one in this many reads of long scans, and of single blocks from the page cache. */
  readsPerAdmission: threshold(16, 1, 2),
  /** The other single blocks stay for this many further reads. */
  probationBlocks: threshold(8, 1),
  /** A scan is long once it reads this many blocks ahead. */
  longScanBlocks: threshold(4, 2),
  /** Blocks that a scan reads ahead. */
  maxReadaheadBlocks: threshold(32, 2),
  /** The same in bytes, stored and decoded, because a block with a large value can have any size. */
  maxReadaheadBytes: threshold(2 << 20, 600),
  /** Arrays of one repeated timestamp that column blocks share. */
  maxSharedTimestamps: threshold(64, 1),
  /** Generated routines that rebuild tuples, one for each list of column kinds. */
  maxTupleWriters: threshold(1024, 2),
  /** A larger manifest is rewritten. */
  maxManifestBytes: threshold(1 << 20, 2048),
  /** The share of level 0's limit at which a bulk load waits. */
  loadStallShare: threshold(0.5, 0.1),
  /** Bulk loads that an engine applies concurrently. */
  maxConcurrentLoads: threshold(2, 1),
  /** SSTables that a bulk load builds concurrently. */
  maxBuildingTables: threshold(3, 1),
  /** Entries that are read after a seek in a memtable. */
  firstMemtableEntries: threshold(12, 1),
  /** In a smaller block, the headers of the columns outweigh the savings. */
  minColumnarEntries: threshold(16, 2),
  /** A column block is closed at this many entries, or a multiple of them for a time series. */
  columnBlockRows: threshold(1024, 3, 37),
  /** A scan's shorter stretches of tuples are scattered changes, and earn no conversion to columns. */
  minConvertedStretch: threshold(16, 1),
  /** Scans have a memtable flushed once they have read this many of its tuples, and this multiple of its entries. */
  columnFlushTuples: threshold(100_000, 200),
  columnFlushShare: threshold(1, 0.1),
  /** Wider rows stay in row blocks, which are cheaper for a point read that misses the cache. */
  maxColumnarRowBytes: threshold(768, 64, 1e6),
  /** Spans of deleted keys that the engine remembers. */
  maxDeadSpans: threshold(1024, 2),
  /** The most keys that one discovery reads in each direction. A scan yields after a discovery that reaches it. */
  maxDeadSpanKeys: threshold(2048, 8),
  /** Bytes of sorted runs that are copied without yielding. */
  copySliceBytes: threshold(128 * 1024, 64),
  /** A span that is split this often between two scans is being refilled, and is dropped. */
  maxDeadSpanSplits: threshold(4096, 2),
  /** Adjacent spans merge at the latest when both are this old. An older snapshot steps over their versions. */
  deadSpanMergeMicros: threshold(5_000_000, 0),
  /** Blocks that a checksum scan reads at once. */
  verifiedBlocksPerRead: threshold(32, 1),
  /** Size of one write to an SSTable. */
  tableWriteBytes: threshold(1 << 20, 8192),
  /** A storage is swept when this share of its versions is unswept, so a write costs at most four reads. */
  adapterSweepShare: threshold(0.25, 0.01),
  /** Fewer deleted bytes are not worth a compaction or vacuum of the backend. */
  adapterShrinkBytes: threshold(256 << 10, 1024),
  /** Interrupted change checks that are remembered. Abandoned ones are dropped beyond this. */
  adapterResumableChecks: threshold(256, 16),
  /** A memtable reserves the worst case for each entry of a slice. */
  adapterSliceEntries: threshold(256, 2),
  /** Entries in a scan's first read from a backend. Most scans are short. */
  adapterFirstRunEntries: threshold(8, 1),
  /** Entries in its largest read. */
  adapterMaxRunEntries: threshold(512, 8),
  /** Versions of one key that a scan steps over before it seeks instead. */
  adapterStepsBeforeSeek: threshold(16, 1),
  /** Versions that a scan skips before it looks for a span of deleted keys. */
  minDeadSpanVersions: threshold(256, 2),
  /** Caps the configured size of a memtable. */
  maxMemtableBytes: threshold(Number.POSITIVE_INFINITY, 1 << 17),
  /** Default size at which a compaction starts the next SSTable. */
  sstableBytes: threshold(8 << 20, 1 << 15),
  /** Default block size of an SSTable. */
  sstableBlockBytes: threshold(16 << 10, 256),
  /** Default count of SSTables in level 0 that starts a compaction. */
  level0Tables: threshold(4, 2),
  /** Default size limit of level 1. */
  level1Bytes: threshold(64 << 20, 1 << 16),
}

export const storageProbes = [
  'loadThrottled',
  'readCompaction',
  'tablesSpared',
  'columnConversion',
  'excisedRewrite',
  'scanBypassedCache',
  'rowCacheHits',
  'rowCacheEvictions',
  'learnedIndex',
  'deadSpans',
  'overlyingLoads',
  'tombstoneScanYielded',
  'workerMerges',
] as const
