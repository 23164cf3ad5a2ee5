/** The knobs and probes of the transaction layer. */

import { fastPath, threshold } from './knob.ts'

export const transactionKnobs = {
  /** Parts of a large standalone commit that are logged at once. */
  commitPartsInFlight: threshold(6, 1),
  /** Entries of a large write set that are applied in one turn of the event loop. */
  applySliceEntries: threshold(512, 3, 64),
  /** The same, in bytes. */
  applySliceBytes: threshold(256 * 1024, 512),
  /** A standalone commit with more row locks validates them over several turns. */
  standaloneSliceLocks: threshold(4096, 3, 64),
  /** Appended keys that a standalone commit validates in one turn. */
  appendSliceKeys: threshold(4096, 3),
  /** Entries without a holder that a lock table keeps for reuse. */
  keptLockEntries: threshold(256, 0),
  /** A transaction's array of keys, versions or locks continues in pages above this size. */
  maxUnpagedBytes: threshold(256 * 1024, 0, 256),
  /** The pages that a transaction keeps in memory, whatever others hold. */
  minResidentPageBytes: threshold(8 * 1024 * 1024, 1),
  /** The most that it keeps. */
  maxResidentPageBytes: threshold(512 * 1024 * 1024, 1),
  /** A transaction with more row locks claims no slots of the lock table, and every request consults its set. */
  explicitRowLocks: threshold(1024, 2, 16),
  /** Keys of a large commit that are encoded in one turn. */
  sortedWritesSliceKeys: threshold(512, 5),
  /** Changes that a subscription sorts as objects, in bytes. */
  feedObjectBytes: threshold(2 * 1024 * 1024, 512),
  /** Versions that one response of the change feed examines. */
  feedExaminedVersions: threshold(65_536, 16),
  /** The bytes of a change record in one key. */
  changeRecordPieceBytes: threshold(384, 16),
  /** The size of a batch of the change feed. */
  feedBatchBytes: threshold(1024 * 1024, 1024),
  /** How long a read barrier waits for the local replica. */
  barrierCatchUpMs: threshold(250, 1, 20),
  /** The largest page of a remote scan. */
  remotePageEntries: threshold(32_768, 7, 100),
  /** Partitions whose first pages a scan fetches together. */
  partitionsAhead: threshold(16, 1),
  /** A larger page leaves the cache once it is read. */
  keptPageBytes: threshold(16 * 1024, 16),
  /** The age at which a participant asks for the outcome of its prepare, or whether chunks are still needed. */
  askOutcomeAfterMicros: threshold(1_000_000, 20_000),
  /** The age at which recovery aborts a prepare whose gateway does not respond. */
  abortPrepareAfterMicros: threshold(4_000_000, 100_000, 1_000_000),
  /** The same for the chunks of a large commit. */
  abortChunksAfterMicros: threshold(60_000_000, 500_000),
  /** After so many single lock requests, as a row trigger makes, generated keys take no lock. */
  manyLockRequests: threshold(32, 1),
  /** After so many, a transaction asks for a span lock. */
  spanLockRequests: threshold(64, 1, 3),
  /** How long it keeps one, and how many row locks it takes under one. */
  spanLockMs: threshold(20, 1, 100),
  maxSpanLockRows: threshold(4096, 2),
  /** Generated keys that one transaction inserts without a lock. */
  maxDeferredClaims: threshold(32_768, 3),
  /** A commit with more key checks skips the SSTables that are too old to matter. */
  manyKeyChecks: threshold(8, 0),
  /** After this many reads that each check a lease, a snapshot checks it once for a whole table or index. */
  leaseChecksPerSpan: threshold(7, 1),
  /** A worker needs a read barrier to pin a span over more partitions. */
  pinnedPartitions: threshold(8, 1),
  /** Fewer rows send their locks in the request of their dry runs, instead of in one of their own. */
  minAnnouncedLocks: threshold(32, 1, 2),
  /** Prefetched locks that may await their release. */
  spareLocks: threshold(32_768, 2),
  /** Writes, or row locks, that a partial rollback undoes in one step. */
  undoSliceItems: threshold(4096, 2),
  /** Times that a commit retakes its lost row locks before it fails. */
  maxLockRetakes: threshold(12, 4),
  /** Keys of a large commit that a leaseholder validates in one turn. */
  largeCommitSliceKeys: threshold(512, 3),
  /** How long a new leaseholder accepts the row locks of its predecessor. */
  lockHandoverMicros: threshold(3_000_000, 1_000),
  /** It also stops after granting so many locks. */
  lockHandoverGrants: threshold(100_000, 2),
  /** A transaction with more row locks at a node pins their leases, and retakes the locks if a lease lapses. */
  maxHandedOverLocks: threshold(30_000, 2_000),
  /** The keys of a larger sorted prepare are searched, instead of being entered into a map. */
  minSearchedPrepareKeys: threshold(128, 1),
  /** The longest that a new leaseholder waits for gateways to retake their locks before it grants others. */
  lockRecallMs: threshold(200, 1),
  /** How long a silent gateway keeps the locks that others want. */
  gatewayLeaseMicros: threshold(850_000, 750_000),
  /** A larger log entry is applied over several turns, and is not installed early. */
  slicedEntryBytes: threshold(128 * 1024, 200, 4096),
  /** Uncommitted chunks that a node keeps in memory besides storing them. */
  keptChunkBytes: threshold(192 * 1024 * 1024, 0),
  /** The most keys that an optimistic run reads. */
  optimisticKeys: threshold(32, 2),
  /** The most bytes that it writes. */
  optimisticBytes: threshold(64 * 1024, 64),
  /** How far apart the timestamps of a parallel commit may be, besides the slowest round trip. */
  parallelCommitWindowMicros: threshold(100_000, 1, 5_000),
  /** How long a follower waits for an undecided write before it asks the leaseholder. */
  readLeasePatienceMs: threshold(250, 1),
  /** The responses to one fetch hold this much, plus at most one row each. */
  fetchBytes: threshold(4 * 1024 * 1024, 256, 8192),
  /** The reads, scans or locks of one fetch. */
  fetchItems: threshold(16_384, 4, 64),
  /** How long a joint commit waits to share its settlement with others. */
  settlementDelayMs: threshold(200, 1, 900),
  /** Joint commits in one settlement. */
  settlementCommits: threshold(256, 1, 3),
  /** A request that waits at a live leaseholder is sent again after this time. */
  liveRequestMs: threshold(120_000, 6_000),
  /** The size of a lock release. The transport would let a later request for the same lock overtake a larger one. */
  releaseBytes: threshold(32 * 1024, 32),
  /** The size of one response to a scan. */
  scanResponseBytes: threshold(1024 * 1024, 256),
  /** Rows that one response to a filtered scan examines. */
  scanExaminedRows: threshold(16_384, 5),
  /** The same, in bytes. */
  scanExaminedBytes: threshold(4 * 1024 * 1024, 512),
  /** Partial aggregates in one response. */
  scanGroups: threshold(512, 2),
  /** Point reads that a leaseholder serves in one turn. */
  batchSliceReads: threshold(1024, 2),
  /** Chunks of a large commit that are replicated at once. */
  chunksInFlight: threshold(3, 1),
  /** How often a chunk of unknown outcome is sent again before its commit starts over. */
  maxChunkResends: threshold(3, 0),
  /** Unapplied entries that a follower read looks through before it asks the leaseholder. */
  unappliedEntries: threshold(128, 1),
  /** The size of the largest such entry. */
  unappliedEntryBytes: threshold(32 * 1024, 64),
  /** Intervals from a prepare to its commit that a node remembers. Even. */
  uncertainIntervals: threshold(1024, 4),
  /** Row locks of a large commit that one request validates. */
  validatedLocksPerRequest: threshold(4096, 3),
  /** Row locks that its gateway examines in one turn. */
  validatedLocksPerTurn: threshold(65_536, 16),
  /** A larger write set is logged in parts. */
  largeCommitBytes: threshold(1024 * 1024, 4096, 65_536),
  /** A larger write set goes to a temporary file. */
  spilledWritesBytes: threshold(128 * 1024 * 1024, 65_536),
  /** The transactions of a session from which it learns where its locks are contended. */
  affinityTransactions: threshold(32, 4),
  /** Such windows without a wait, after which the session may go to any node again. */
  affinityCalmWindows: threshold(16, 2),
  /** Commits over several partitions in one round. */
  parallelCommits: fastPath(),
  /** A one-phase commit also checks the other partitions of its leaseholder, and cached schema fences. */
  onePhaseChecks: fastPath(),
  /** Joint commits: a node that has all shares of a transaction shows its rows. */
  earlyInstall: fastPath(),
  /** A short autocommit write reads the local replica, and its commit is the only request. */
  optimisticRuns: fastPath(),
  /** Generated keys are checked at commit instead of locked. */
  deferredClaims: fastPath(),
  /** A gateway grants row locks by itself, under a short lock on their span. */
  spanLocks: fastPath(),
  /** One request locks and reads the row of an UPDATE by key. */
  lockingReads: fastPath(),
  /** A worker thread reads at a snapshot in shared memory while its node has no undecided write. */
  quietSnapshots: fastPath(),
  /** Log entries for which a replica remembers the outcome of a transaction. */
  keptOutcomes: threshold(20_000, 2, 50),
  /** How much longer it remembers an abort. */
  keptAbortsMicros: threshold(10_000_000, 1),
  /** A request that waits for a table lock is sent again after this time. */
  tableLockRequestMs: threshold(60_000, 300),
  /** A node with more partitions asks their leaseholders for a certain snapshot, even under read leases. */
  leaseBoundPartitions: threshold(64, 1),
  /** A result is held back up to this size while its snapshot is uncertain. */
  heldResultBytes: threshold(256 * 1024, 64),
  /** A query that is expected to return more rows takes a certain snapshot at once. */
  heldResultRows: threshold(1_000, 1),
  /** A SELECT with a locking clause holds back this much of its result, so that it can restart. */
  heldLockedBytes: threshold(4 * 1024 * 1024, 64),
  /** Catalog versions that are kept for worker threads, besides those that their snapshots have claimed. */
  recentCatalogs: threshold(4096, 16),
  /** How long a commit waits for the response of a live node that has lost the lease. */
  formerLeaderWaitMs: threshold(1_000, 3_000),
  /** More written keys are sorted by a radix sort. */
  maxComparedWriteKeys: threshold(16, 1, 256),
}

export const transactionProbes = [
  'abandonedLocksFenced',
  'backlogAwaited',
  'barrierWaitsForPrepare',
  'bulkLocksLost',
  'cachedFenceRevoked',
  'chunkResent',
  'clockRound',
  'clockRoundFollowsLease',
  'commitAfterFence',
  'commitFenced',
  'commitGaveWay',
  'commitRegrouped',
  'earlyInstall',
  'formerLeaderAwaited',
  'lapsedLeaseOffersLocks',
  'largeCommit',
  'lockBatch',
  'lockingRead',
  'manyLocksValidated',
  'optimisticCommitFailed',
  'outcomeForgotten',
  'parallelCommit',
  'prepareRecovered',
  'proposalOverdue',
  'readBarrier',
  'readHoldBlocksWriter',
  'readHoldExpired',
  'leaseCheckedForSpan',
  'readLeaseWaits',
  'readLeasesBoundSnapshot',
  'releaseRepeated',
  'gatewayLeaseExpired',
  'rowLockLost',
  'transactionPageEvicted',
  'rowLockRetaken',
  'settlementInterrupted',
  'snapshotMoved',
  'snapshotStaysUncertain',
  'sortedPrepare',
  'spanLock',
  'spanLockLost',
  'stagedCommitAborted',
  'stagedCommitRecovered',
  'stagedIntervalsDisjoint',
  'storedShareInstalled',
  'tableLockLoaded',
  'validationWaitsForBlock',
  'tableLockRequestRepeated',
  'twoPhaseCommit',
  'uncertainReadRestarts',
  'uncertaintyWaitedOut',
  'unlockedInsertContested',
] as const
