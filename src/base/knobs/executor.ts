/** The knobs and probes of the executor. */
import { fastPath, threshold } from './knob.ts'

export const executorKnobs = {
  /** Consecutive foreign key checks and cascading deletes run as one sorted batch. */
  keyBatches: fastPath(),
  /** A writer asks for batches of this many rows even if it checks the clock more often. It yields between rows. */
  minWriteBatchRows: threshold(256, 1, 3),
  /** Fewer rows of COPY are written one by one. */
  minCopyBatchRows: threshold(16, 1),
  /** Fewer checks run one by one. */
  minKeyBatchChecks: threshold(64, 2, 1),
  /** The same where locks need requests. Prefetching takes fewer round trips, but more CPU. */
  minRemoteKeyBatchChecks: threshold(2048, 2, 1),
  /** Fewer checks form a batch too, if their scans of a table without an index would read so many rows. */
  minRescannedChildren: threshold(100_000, 1),
  /** A larger cascade into a table that is itself referenced runs row by row. */
  maxReferencedCascadeRows: threshold(262_144, 50),
  /** Requests after which a merge with keys on another node gives up, unless they have served many keys. */
  maxSparseLookupRequests: threshold(8, 100, 0),
  /** Once a statement has queued this many checks, it queues each parent key only once. */
  minDistinctParentChecks: threshold(32, 0, 1e9),
  /** The memory for those keys. */
  maxQueuedParentBytes: threshold(4 << 20, 200),
  /** A statement's later constraint checks and AFTER triggers are packed into blocks outside the heap. */
  maxUnpackedChecks: threshold(65_536, 0, 3),
  /** REFRESH … CONCURRENTLY stages all of a view's rows again if more change, because single changes stay in memory until the commit. */
  maxInPlaceRefreshRows: threshold(100_000, 2),
  /** It writes a view of up to this many rows whole, and of a larger one only the rows that differ. */
  maxWholeRefreshRows: threshold(1000, 1),
  /** Rows store a longer enum label as another text, as after a rename. No label exceeds the default. */
  maxStoredLabelLength: threshold(63, 0),
  checkBlockBytes: threshold(256 * 1024, 128, 1),
  /** A statement of a large transaction sends its further changes of an index to an external sorter after this many bytes. */
  minSortedChangeBytes: threshold(32 * 1024, 40, 1e9),
  /** The statements of one transaction that do so for one index. Each adds sorted runs that its later scans must merge. */
  maxSortedChangeBatches: threshold(4, 3, 100),
  /** Storage ids whose last write an engine tells apart. Invariant: a power of two. */
  lastWriteSlots: threshold(1024, 1),
  /** A node that has missed more writes to the catalog reads all of it. */
  maxCatalogChangesRead: threshold(100_000, 0),
  /** Dry runs collect the remote reads and locks of many rows into one request. */
  dryRunPrefetch: fastPath(),
  /** A hash join or a top-N sort filters the scan below it. */
  runtimeFilters: fastPath(),
  /** Columns are read from index entries, without fetching the row. */
  indexOnlyScans: fastPath(),
  /** An index scan that misses the block cache fetches its rows in key order. */
  sortedFetch: fastPath(),
  /** Rows between two checks of the time slice. */
  rowsPerClockCheck: threshold(1024, 2, 16),
  /** The same at the start of a statement, when the cost of a row is unknown. */
  firstRowsPerClockCheck: threshold(8, 1),
  /** Sequence counters that a worker thread caches. */
  maxBorrowedCounters: threshold(4096, 1),
  /** Row ids that are reserved at once. */
  rowIdBlock: threshold(10_000, 16),
  /** Rows whose remote reads are requested together. */
  prefetchWindowRows: threshold(1024, 2, 1, 7),
  /** Size at which such a window ends early. */
  prefetchWindowBytes: threshold(4 * 1024 * 1024, 64),
  /** Dry runs of one window. */
  maxPrefetchPasses: threshold(12, 1, 2),
  /** Prefetching stops here, before it would push its own results out of the cache. */
  maxPrefetchBytes: threshold(8 * 1024 * 1024, 64),
  /** After this many items that needed no request, windows skip their dry runs until a request is made. */
  quietPrefetchItems: threshold(512, 1),
  /** Block size of a spilled row store. */
  rowStoreBlockBytes: threshold(32 * 1024, 64),
  /** Up to this many rows, key vectors cost a sort more than they save. */
  maxPlainSortRows: threshold(16, 1, 1e9),
  /** Up to this many rows that tie in a key are ordered by comparisons. */
  maxComparedTies: threshold(6, 1),
  /** Fewer rows of a batch for one table partition are written one by one. */
  minDividedBatchRows: threshold(12, 1),
  /** The size of a bucket from which the sorter distributes it again, instead of sorting by insertion. */
  maxInsertedKeys: threshold(24, 2, 64),
  /** Rows from which a sort of collated text ranks its characters for abbreviated keys. */
  minCollatedKeyRows: threshold(256, 4),
  /** Buffer of a sort that has exceeded work_mem. */
  spilledSortBufferBytes: threshold(1 << 20, 4096),
  /** Rows that a sort handles between two checks of the time slice. */
  sortKeysPerClockCheck: threshold(4096, 2),
  /** Bytes that rows beyond a limit may take before they are dropped: embeddings are large. */
  topSortSlackBytes: threshold(1 << 20, 0),
  /** Arrays of each kind that a thread keeps for the vectors of later batches. They take 13 KiB a set. */
  maxPooledVectors: threshold(128, 1),
  /** A growing hash table with so many integer keys also addresses them directly, if they are dense. */
  minDenseGroups: threshold(2048, 2, 40),
  /** A scan that returns rows decodes them one by one, until its cursor brings this many at once. */
  minVectorEntries: threshold(32, 1),
  /** Rows in the first batch that is collected from an operator without batches. */
  firstCollectedRows: threshold(32, 1, 3),
  /** Size of the values in a collected batch. A function's results for one batch may take 16 times as much. */
  maxBatchValueBytes: threshold(1 << 20, 16),
  /** A larger expression is computed row by row, so that its vectors take little memory. */
  maxVectorOperations: threshold(200, 2),
  /** Size of a batch of rows with their large values. */
  maxAssembledBatchBytes: threshold(1 << 20, 64),
  /** Keys that an index intersection reads from each input in turn. */
  intersectionKeysPerTurn: threshold(64, 1),
  /** Bounds memory. If every input has more keys, the first one is used alone. */
  maxIntersectionKeys: threshold(1 << 18, 4, 128),
  /** Bounds memory: blocks that are read from disk for one batch of fetched rows. */
  maxFetchedBlocks: threshold(32, 1),
  /** Cache misses before an index scan fetches its rows in key order. */
  minSortedFetchMisses: threshold(16, 0),
  /** The first window of such a scan. */
  firstSortedFetchRows: threshold(16_384, 2),
  /** Its largest window. */
  maxSortedFetchRows: threshold(131_072, 8),
  /** The first window of a scan by row keys. */
  minKeyedScanWindow: threshold(16, 1),
  /** Entries that a skip scan reads after a seek. */
  localSkipScanEntries: threshold(8, 1),
  /** The same from another node. */
  remoteSkipScanEntries: threshold(128, 1),
  /** SKIP LOCKED offers this many candidates beyond its row goal in one request, plus twice those that it skipped lately. */
  spareLockCandidates: threshold(32, 0),
  /** Bounds the candidates that are added for skipped rows. */
  maxExtraLockCandidates: threshold(15_000, 1),
  /** A longer value is stored out of line. */
  maxInlineValueBytes: threshold(8 * 1024, 32, 200),
  /** Longer INCLUDE columns are left out of an index entry. */
  maxIncludedBytes: threshold(2048, 16),
  /** Memory of an automatic index, in multiples of work_mem. */
  automaticIndexMemoryFactor: threshold(8, 0.0001),
  /** Unread rows at which a consumer stops pulling from fragments. */
  maxUnreadFragmentBytes: threshold(4 * 1024 * 1024, 256),
  /** A pull returns after this long even without rows, so that a silent node is known to be lost. */
  fragmentPollMs: threshold(1_000, 50),
  /** The gateway renews its fragments at this interval. A node drops one that was not renewed for five of them. */
  fragmentRenewMs: threshold(2_000, 1_000),
  /** A gateway whose fragment is refused runs the query by itself. */
  maxFragmentsPerThread: threshold(96, 4),
  /** Shared by a fragment's buckets. A pull waits until its bucket has a quarter of its part. */
  fragmentOutputBytes: threshold(512 * 1024, 256),
  /** The smallest part of one bucket. */
  minFragmentBucketBytes: threshold(64 * 1024, 64),
  /** Entries of a node's cache of programs from gateways. */
  maxPrograms: threshold(464, 3),
  /** The fragment plans among them. */
  maxFragmentPlans: threshold(64, 2),
  /** The total length of their texts. */
  maxProgramCharacters: threshold(4_000_000, 10_000),
  /** Entries that a spatial window scan reads at once. */
  localSpatialEntries: threshold(256, 2),
  /** Regions that it requests together. */
  spatialRegionsPerRequest: threshold(32, 2),
  /** Entries that a search of a vector index keeps in memory. A sort, which can spill, supplies any further rows. */
  maxNeighbourEntries: threshold(500_000, 4000),
  /** Entries that a nearest-neighbour scan of a spatial index reads at once. */
  localNearestEntries: threshold(64, 2),
  /** The same from another node. */
  remoteNearestEntries: threshold(512, 2),
  /** Regions that it requests together. */
  nearestRegionsPerRequest: threshold(64, 2),
  /** Entries that are read to find the next level of a spatial index. */
  spatialLevelEntries: threshold(8, 2),
  /** Further levels in the same request. */
  spatialLevelsAhead: threshold(6, 1),
  /** More tokens are deduplicated with a set. */
  maxPairwiseTokens: threshold(12, 1),
  /** Postings that are read at once. */
  maxPostingBatch: threshold(1024, 2),
  /** The build of an inverted index stores posting lists. */
  postingLists: fastPath(),
  /** A build of fewer rows writes loose entries, so that later writes need not look for lists. */
  minListedRows: threshold(1024, 1),
  /** The size at which a chunk of a posting list ends. A seek decodes half a chunk. */
  postingChunkBytes: threshold(256, 8, 1),
  /** Postings that a build groups between two checks of the time slice. */
  postingSliceItems: threshold(8192, 5),
  /** Chunks that are read at once. */
  maxChunkBatch: threshold(64, 2, 1),
  /** Rounds before an intersection reorders its posting lists. */
  postingTrialRounds: threshold(24, 1),
  /** Entries that an index scan reads at once, after its first batches. */
  maxIndexScanEntries: threshold(1024, 2),
  /** Entries of a batch from which an index scan tries to fetch their rows with one cursor. At least 2. */
  minDenseFetchRows: threshold(128, 2),
  /** Entries in its first batch. */
  firstIndexScanEntries: threshold(16, 1),
  /** Rows beyond twice its limit at which a top-N sort first drops rows. */
  topSortSpareRows: threshold(32, 1),
  /** Caps work_mem, in bytes. */
  maxWorkMemory: threshold(Number.POSITIVE_INFINITY, 4096, 65_536),
  /** Other transactions never reduce work_mem below this many bytes. */
  minWorkMemory: threshold(4 * 1024 * 1024, 4096),
}

export const executorProbes = [
  'denseFetch',
  'batchedLookups',
  'collatedKeysAbbreviated',
  'distinctParentChecks',
  'keyBatchAbandoned',
  'batchWrites',
  'batchDeclined',
  'keyBatches',
  'hashedChildren',
  'neighbourSearchAbandoned',
  'packedChecks',
  'postingLists',
  'catalogChangesRead',
  'catalogReadWhole',
  'setLocks',
  'unchangedStorages',
  'sortedIndexChanges',
  'reroutedRow',
  'inPlaceRefresh',
  'refreshByDifference',
  'refreshByReplacement',
  'refreshAtOlderSnapshot',
  'supersededWrites',
  'dryRunPrefetch',
  'runtimeFilters',
  'indexOnlyScans',
  'sortedFetch',
  'snapshotCatalogRead',
] as const
