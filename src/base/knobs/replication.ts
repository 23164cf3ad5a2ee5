/** The knobs and probes of replication and cluster membership. */
import { fastPath, threshold } from './knob.ts'

export const replicationKnobs = {
  /** Membership updates in one gossip message. */
  maxGossipUpdates: threshold(32, 4),
  /** A learner this close behind the leader may become a voter. */
  maxPromotionLagEntries: threshold(500, 20),
  /** Raft ticks for which the other replicas wait for a named leader. A second election could lose row locks. */
  handoverTicks: threshold(24, 1),
  /** Neither a durable write nor a round trip counts as slow below this. */
  slowNodeMicros: threshold(15_000, 8_000),
  /** Heartbeat rounds of evidence before a node counts as slow, or as recovered. */
  slowNodeRounds: threshold(30, 10),
  /** Heartbeat rounds without a durable write, or without a majority, before a node counts as stalled or isolated. */
  stalledNodeRounds: threshold(5, 3),
  /** How far a closed timestamp trails the clock. */
  closingLagMicros: threshold(200_000, 20_000, 600_000),
  /** How long a node stays monitored after it was last needed. */
  heartbeatLingerMicros: threshold(2_000_000, 1_000_000),
  /** How long a commit index may wait for the next append. A follower's reader of those keys waits as long. */
  commitNoticeMs: threshold(3, 1, 20),
  /** The same for its acknowledgement, which only stops the leader from repeating it. */
  commitReceiptMs: threshold(25, 1),
  /** Heartbeat rounds without activity before a replica sleeps. */
  replicaIdleRounds: threshold(30, 3),
  /** Sleeping replicas that each periodic task visits in one run. */
  sampledIdleReplicas: threshold(32, 2),
  /** Raft entries that a replica keeps in memory. */
  raftLogCacheBytes: threshold(4 * 1024 * 1024, 2048),
  /** The same for all replicas of a node. A memory budget may lower it. */
  nodeLogCacheBytes: threshold(64 * 1024 * 1024, 4096),
  /** Entries applied between two turns of the loop. */
  appliedEntriesPerTurn: threshold(512, 1),
  /** Partitions with one leader that commit together use one log. */
  sharedLogs: fastPath(),
  /** Joint commits of one anchor within a second, after which its partitions share a log. */
  sharedLogCommits: threshold(20, 1, 2),
  /** A partition detaches after this time without a commit with another. */
  sharedLogIdleMicros: threshold(2_000_000, 100_000, 20_000_000),
  /** The first pause before a partition attaches again, after other work has needed its log. */
  sharedLogPauseMicros: threshold(1_000_000, 5_000, 50_000),
  /** The time between a carrier's checkpoints. */
  sharedLogCheckpointMicros: threshold(200_000, 1_000, 3_000_000),
  /** Shared writes after a checkpoint, beyond which commits wait for the next. It bounds a detach entry. */
  sharedLogBytes: threshold(2 * 1024 * 1024, 512),
  /** Partitions detach if a node takes longer to confirm a checkpoint. */
  sharedLogConfirmMs: threshold(250, 20),
  /** Partitions that one leader keeps attached. */
  attachedPartitions: threshold(64, 1),
  /** Extensions of a read lease before it is granted again in full. */
  minReadLeaseExtensions: threshold(20, 1),
  /** Renewals of a read lease after its last read. */
  idleReadLeaseRenewals: threshold(300, 3),
  /** Replicas that a node compares with the route directory in a tick, to find removed ones. */
  directoryCheckedReplicas: threshold(16, 2),
  /** How long the directory's summary of a span is cached. */
  routeSummaryMicros: threshold(10_000_000, 100_000),
  /** Minimum size change, in bytes, before a route is gossiped again. */
  minRouteSizeChange: threshold(64 * 1024, 1024),
  /** The size of one response of a Raft snapshot. */
  raftSnapshotChunkBytes: threshold(512 * 1024, 16_384),
  /** The longest pause after a failed Raft snapshot. */
  maxSnapshotBackoffMs: threshold(10_000, 500),
  /** Live replicas are compared this often while another is down, even without new writes. */
  idleAntiEntropyMicros: threshold(60_000_000, 5_000_000),
  /** Renewals that a quorum row holds above the floor before further ones are rounded up, and mostly skipped. */
  maxExactRenewals: threshold(64, 8),
  /** Rows that one request for a quorum table's changes examines. */
  maxExaminedQuorumRows: threshold(32_768, 8),
  /** The shortest wait before a quorum read asks another replica. */
  minQuorumSpeculationMs: threshold(20, 1),
  /** Entries of the quorum log that recovery reads at once. */
  quorumReplayEntries: threshold(10_000, 3),
  /** Records in one listing of anti-entropy. */
  rangeSyncRecords: threshold(1024, 4),
  /** A listing ends after this many rows, including those that it skips. */
  rangeSyncRows: threshold(64 * 1024, 16),
  /** Rows in one page of the repair of a damaged quorum replica. */
  quorumRefillRows: threshold(512, 3),
  /** Rows in one batch of a sweep over a quorum replica. */
  quorumSweepRows: threshold(1024, 4),
  /** Keys that a quorum replica merges into one log entry. */
  maxQuorumBatchKeys: threshold(4096, 2),
  /** The same limit in bytes. */
  maxQuorumBatchBytes: threshold(2 * 1024 * 1024, 256),
  /** A standalone node reads the parts of a large commit from its log in pieces of about this size. */
  recoveredPartBytes: threshold(2 << 20, 1),
  /** Unacknowledged Raft entries for one follower. */
  raftInflightBytes: threshold(4 << 20, 65_536),
  /** Raft entries in one message. A larger entry goes alone. */
  raftMessageBytes: threshold(1 << 20, 256),
}

export const replicationProbes = [
  'raftEntriesFromDisk',
  'raftLogEvicted',
  'raftLogConflict',
  'raftSnapshotInstalled',
  'raftSnapshotFailed',
  'damagedReplicaRebuilt',
  'replicaRemoved',
  'replicaSleeps',
  'partitionSplit',
  'partitionsMerged',
  'mergeAbandoned',
  'partitionAttached',
  'sharedWrite',
  'sharedLogFull',
  'sharedLogAbandoned',
  'sharedLogAwaited',
  'sharedRowsHandedBack',
  'nodeSlow',
  'nodeStalled',
  'clockStepped',
  'readLeaseExtended',
  'readLeasePartlyRejected',
  'readLeaseExpired',
  'routeDirectoryLookup',
  'requestRelayed',
  'antiEntropyInterrupted',
] as const
