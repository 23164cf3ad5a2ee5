/** The knobs and probes of the layers above SQL: protocols, operations, replication modes, data models, backups and jobs. */
import { fastPath, threshold } from './knob.ts'

export const serviceKnobs = {
  /** A live query applies changes to its result instead of running again. */
  incrementalLiveQueries: fastPath(),
  /** Output to a client that is sent before the statement ends. */
  outputFlushBytes: threshold(64 * 1024, 256),
  /** Shorter output is copied, so that its buffer can be reused. */
  maxCopiedOutputBytes: threshold(8 * 1024, 16),
  /** Input that is buffered during a statement before the socket pauses. */
  maxBufferedInputBytes: threshold(1024 * 1024, 4096),
  /** Messages of one pass after which other connections get their turn. */
  messagesPerTurn: threshold(512, 1, 3),
  /** A larger input buffer is not reused. */
  maxReusedInputBytes: threshold(64 * 1024, 16),
  /** A client's old and new session both listen for this long when it moves. */
  listenOverlapMs: threshold(100, 50),
  /** Rounds of health checks without a response, after which a client leaves a node. */
  silentNodeChecks: threshold(5, 4),
  /** A client prefers the nodes whose round trip is within this of the shortest. */
  nearNodeMs: threshold(15, 5),
  /** Rounds of health checks after which a client measures the far nodes again. */
  farNodeChecks: threshold(20, 2),
  /** Reading from the socket pauses above this many unread bytes. */
  publisherReadAheadBytes: threshold(1 << 20, 4096),
  /** Replication data that is decoded without yielding. */
  publisherSliceBytes: threshold(256 * 1024, 64),
  /** Events in a page of an HTTP feed. A slow reader holds up to two pages. */
  feedPageEvents: threshold(100, 2),
  /** Shorter HTTP responses are not compressed. */
  minCompressedBytes: threshold(1024, 16),
  /** Small frames, or pieces of large ones, in one write to another node. */
  peerWriteBytes: threshold(128 * 1024, 65 * 1024),
  /** The first delay before reconnecting to a node. */
  firstReconnectMs: threshold(50, 5),
  /** The longest such delay. */
  maxReconnectMs: threshold(2000, 200),
  /** The first delay before a live sync reconnects. */
  firstSyncReconnectMs: threshold(250, 20),
  /** The longest such delay. */
  maxSyncReconnectMs: threshold(30_000, 1_000),
  /** Parameters of a statement that applies replicated rows. Invariant: the widest row fits. */
  maxApplyParameters: threshold(4096, 1600),
  /** A local transaction takes further commits of the publisher until it has this many changes. */
  subscriptionGroupChanges: threshold(5_000, 2),
  /** A subscription copies a smaller table in one transaction, with its indexes. */
  wholeCopyBytes: threshold(128 * 1024, 256),
  /** Bounds of one transaction of a larger table's copy. */
  copyPieceRows: threshold(50_000, 200),
  copyPieceBytes: threshold(16 << 20, 16 * 1024),
  /** Changed keys that a resumed copy reads again in one transaction. */
  copyRepairBytes: threshold(2 << 20, 4096),
  /** A response up to this length is kept for a replay as it is, and a longer one as a hash. */
  maxUnhashedResponseBytes: threshold(128, 8),
  /** Changes of `test_decoding` that wait for their commit's position. A larger transaction is read twice. */
  heldCommitBytes: threshold(4 << 20, 512),
  /** Interval between status updates to a publisher. */
  subscriptionStatusMs: threshold(500, 50),
  /** Interval between checks of the subscriptions. */
  subscriptionPollMs: threshold(500, 100),
  /** Interval between checks that a table's placement has taken effect. */
  placementPollMs: threshold(100, 10),
  /** Interval between polls for a replica's digest. */
  scrubPollMs: threshold(200, 20),
  /** Interval between checks of the backup schedules. */
  backupSchedulePollMs: threshold(1_000, 200),
  /** Live queries of one session that share a binding and its plans. */
  maxLiveBindingUsers: threshold(1_000_000, 1, 2),
  /** Plans that they keep for each variant of their statement, and the number of variants. */
  maxLiveSharedPlans: threshold(16, 1),
  /** Combinations of a live query's lists and alternatives that are routed by hash. */
  maxLiveGuards: threshold(64, 1),
  /** Rows that a live query keeps beyond its LIMIT. */
  minLiveSpareRows: threshold(32, 1),
  /** A session's queries keep this much of unapplied changes. A query that would keep more is loaded again. */
  maxLiveQueuedBytes: threshold(16 * 1024 * 1024, 512),
  /** Keys that a live query watches for one scan. Beyond them it watches the whole table. */
  maxLiveReadKeys: threshold(4_096, 2, 16),
  /** Passes of one scan whose conditions it keeps. Beyond them it keeps only their keys. */
  maxLiveOpenings: threshold(64, 1),
  /** Estimated rows of a subquery whose values it records as a list. */
  maxLiveListItems: threshold(200, 1),
  /** Estimated items of a list whose index ranges it merges for a page. */
  maxMergedRanges: threshold(1_000, 2),
  /** Watches that an incremental join may gather beyond twice those of its load. */
  maxLiveObsoleteBytes: threshold(8 * 1024, 0),
  /** Routed changes that are kept for the runs in flight. A run that misses one is repeated. */
  maxLiveRecentBytes: threshold(1024 * 1024, 256),
  /** Changes of an unwatched table after which the feed drops it. */
  maxLiveUnwatchedChanges: threshold(10_000, 0),
  /** Waiting or slow runs in each lane of a session's live queries. */
  maxLiveRuns: threshold(64, 4),
  /** Those of one statement. */
  maxLiveRunsPerStatement: threshold(8, 2),
  /** The time for which an identity's results wait for each other. */
  liveRoundMs: threshold(200, 5),
  /** The time for which results wait for those of other identities that are queued. */
  liveBatchMs: threshold(8, 0),
  /** The largest result of a run that other identities may share. */
  maxLiveSharedRunBytes: threshold(64 * 1024, 16),
  /** A live query that has run for longer next runs behind requests, and outside its identity's rounds. */
  slowLiveRunMicros: threshold(100_000, 100),
  /** The largest result that a client keeps as one string. */
  maxPackedLiveBytes: threshold(16 * 1024, 64),
  /** Queries without changed rows that are looked at in one turn, as after DDL. */
  liveReviewsPerTurn: threshold(500, 1),
  /** The age at which a result that depends on the time is refreshed. */
  liveClockMs: threshold(60_000, 5_000),
  /** Output after which one call for live results returns. */
  liveCallBytes: threshold(4 * 1024 * 1024, 64),
  /** A join with more changed keys than this, and than a quarter of its rows, is loaded again. */
  maxLiveJoinKeys: threshold(64, 1),
  /** Duration of a long poll of the change feed for live queries. */
  liveFeedWaitMs: threshold(1_000, 200),
  /** The period at which live queries run while the feed lacks one of their tables. */
  livePollMs: threshold(1_000, 500),
  /** The notices of late results that are sent together. After DDL they would otherwise crowd out other results. */
  liveNoticesPerBatch: threshold(40, 2),
  /** The longest that a starting node spends on its warm-up. */
  warmUpMs: threshold(4_000, 1),
  /** A server checks this often whether it has no client, and can warm up. */
  warmUpDelayMs: threshold(1_000, 10),
  /** The longest pause between two rounds of routing changes. */
  maxLiveRoutingPauseMs: threshold(750, 10),
  /** Duration of a walsender's long poll of the change feed. */
  walsenderPollMs: threshold(1_000, 100),
  /** Interval between writes of a busy replication slot's position. */
  slotSaveMicros: threshold(1_000_000, 10_000),
  /** The same for an idle slot. */
  idleSlotSaveMicros: threshold(600_000_000, 1_000_000),
  /** How long a slot is reported before a full disk invalidates it. */
  slotWarningMicros: threshold(60_000_000, 20_000_000),
  /** How far the positions of an idle cluster's change stream trail the clock. */
  idlePositionMicros: threshold(1_000_000, 200_000),
  /** Interval between attempts to drop an active slot. */
  slotDropPollMs: threshold(100, 10),
  /** Mutations that a restore writes at once. */
  quorumRestoreMutations: threshold(1_000, 2),
  /** Prefetched rows that a lookup in a quorum table holds. */
  maxQuorumPrefetchBytes: threshold(8 * 1024 * 1024, 1024),
  /** A partition key with more rows is not prefetched. */
  maxQuorumPrefetchRows: threshold(64, 2),
  /** Partition keys that are prefetched concurrently. */
  quorumPrefetchConcurrency: threshold(64, 1),
  /** Rows in a page of a quorum scan. */
  maxQuorumPageRows: threshold(2048, 3),
  /** Keys in one quorum read. */
  quorumKeysPerRequest: threshold(512, 2),
  /** Changed rows that a commit reads at once to publish them. */
  publishWindowRows: threshold(1024, 2),
  /** Events that a bridge applies in one commit. */
  bridgePageEvents: threshold(100, 2),
  /** Interval between checks of the bridges. */
  bridgePollMs: threshold(2_000, 200),
  /** Interval between sweeps for undelivered events. */
  localOutboxSweepMs: threshold(5_000, 1_000),
  /** Rows that a change of replication mode copies in one transaction. */
  modeChangeRows: threshold(2_000, 3),
  /** The size that it aims at. */
  modeChangeBytes: threshold(2 << 20, 512),
  /** Heap that a transaction's writes to quorum or local tables take before they spill. */
  leaderlessSpillBytes: threshold(8 << 20, 4 << 10),
  /** A search of a local table's index that finds more rows scans the table instead. */
  maxLocalIndexKeys: threshold(50_000, 5),
  /** Rows that a scan of a local table reads at once. */
  localPageRows: threshold(1_000, 2),
  /** Size at which a node ends a page of events, or a step of a view. */
  eventPageBytes: threshold(4 << 20, 1024),
  /** The states that a step of a view reads, and those that the view keeps in memory. A memory limit lowers it. */
  viewStateBytes: threshold(64 << 20, 1024),
  /** Size at which a page of a local table ends early. */
  localPageBytes: threshold(4 << 20, 128),
  /** Rows that a stream applier merges before it writes them. */
  streamFlushRows: threshold(4096, 2),
  /** Size at which a transaction starts another outbox entry. */
  streamEntryBytes: threshold(64 * 1024, 128),
  /** Assigned cells of added columns that a transaction records one by one. */
  maxAssignedCells: threshold(10_000, 4),
  /** Key ranges in one request for a stream peer's checkpoint. */
  maxCheckpointRanges: threshold(32, 1),
  /** Stream messages that are applied in one transaction. Small batches hold few locks. */
  streamApplyBytes: threshold(64 * 1024, 128),
  /** Decoded table headers that an applier caches. */
  maxCachedStreamHeaders: threshold(1024, 1),
  /** Interval between purges of a stream's log and tombstones. */
  streamPurgeMs: threshold(5_000, 500),
  /** Interval between writes of the broker offset. */
  streamOffsetSaveMs: threshold(5_000, 250),
  /** Delay before a failed replicator restarts. */
  streamRestartMs: threshold(500, 100),
  /** Delay after a failed recovery from a stream peer. */
  streamRecoveryRetryMs: threshold(2_000, 200),
  /** Vertices that a path search expands at once. */
  graphBatchVertices: threshold(1024, 2),
  /** Edge lookups whose plans are cached. */
  maxAdjacencyPlans: threshold(100, 1),
  /** A continuous view recomputes more ranges as one, with the buckets between them. */
  maxRefreshRanges: threshold(256, 1),
  /** Rows of a dropped chunk that are deleted at once. */
  dropChunkBatchRows: threshold(1024, 2),
  /** Interval between checks of continuous views and retention. */
  timeSeriesTickMs: threshold(1_000, 200),
  /** Rows that one transaction checks for expiry. */
  ttlBatchRows: threshold(512, 3),
  /** Compiled JSON schemas that are cached. */
  maxCachedJsonSchemas: threshold(64, 1),
  /** A standby replays a larger commit in parts. */
  replayPartBytes: threshold(512 * 1024, 256),
  /** Bounds the time for which one group commit blocks readers. */
  maxReplayedCommitsInFlight: threshold(1_000, 1),
  /** A transaction of the cluster ends at the next commit of the primary once it has this many bytes. */
  clusterReplayBytes: threshold(1024 * 1024, 256),
  /** Interval between a standby's polls of the archive. */
  standbyPollMs: threshold(200, 50),
  /** Parts that are transferred concurrently. Each has megabytes. */
  backupPartsInFlight: threshold(4, 1),
  /** With so many parts in flight on a node, each backup or restore transfers one at a time. */
  nodePartsInFlight: threshold(8, 2),
  /** Manifests that are read concurrently. */
  backupManifestsInFlight: threshold(32, 1),
  /** Interval at which a backup checks whether the previous one has ended. */
  backupQueuePollMs: threshold(500, 50),
  /** Interval between a backup's progress reports. */
  backupReportMicros: threshold(1_000_000, 50_000),
  /** Interval between rounds of the archiver. */
  archiveRoundMs: threshold(500, 100),
  /** Interval between advances of its protected timestamp. */
  archiveProtectMicros: threshold(5_000_000, 500_000),
  /** Events that a backup reads, or a restore writes, at once. */
  backupPageEvents: threshold(1_000, 2),
  /** Size at which such a page ends early. */
  backupEventPageBytes: threshold(1024 * 1024, 128),
  /** Rows of a quorum table that a backup reads, or a restore writes, at once. */
  backupQuorumPageRows: threshold(1_000, 3),
  /** Size of a backup's parts. */
  backupPartBytes: threshold(4 * 1024 * 1024, 4096),
  /** Interval between renewals of a job's lease. */
  jobHeartbeatMs: threshold(3_000, 500),
  /** Delay after a job's transient failure. */
  jobRetryMs: threshold(200, 20),
  /** Interval at which a waiting job checks the maintenance window. */
  jobWindowPollMs: threshold(1_000, 100),
}

export const serviceProbes = [
  'modeChangeContinued',
  'localIndexSearched',
  'leaderlessWritesSpilled',
  'lockAffinityFound',
  'assignedWholeColumn',
  'renewalRounded',
  'copyPiece',
  'copyRestarted',
  'copyResumed',
  'commitReread',
  'staleCopy',
  'incrementalLiveQueries',
  'requestResumed',
  'blockReplayedForLostLock',
  'silentNodeLeft',
  'farNodeChecked',
  'responseRebuilt',
  'sharedLiveBinding',
  'liveReadsWidened',
  'liveJoinKeys',
  'liveRunShared',
  'liveChangeReplayed',
  'liveQueryParked',
  'liveRunOvertaken',
  'liveReviewDeferred',
  'packedLiveResult',
  'liveRoundExpired',
  'liveTablePolled',
  'nodeWarmedUp',
  'indexRangesMerged',
  'transferThrottled',
] as const
