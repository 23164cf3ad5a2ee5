/** The knobs and probes of replication between peers: the range comparison of event stores, and the links of stream tables. */
import { threshold } from './knob.ts'

export const syncKnobs = {
  /** A range with at most this many entries on one side is compared by ids, which saves a round. */
  syncListedEntries: threshold(8, 1),
  /** Ids in one response, roughly. The remainder is requested again. */
  syncResponseIds: threshold(4_000, 2),
  /** Local ids that one round holds in memory, roughly. */
  syncRoundIds: threshold(20_000, 2),
  /** Parts into which a range splits while few ranges differ. */
  syncFineFanout: threshold(16, 2),
  /** The same while many differ. The default costs the fewest bytes for each difference. */
  syncCoarseFanout: threshold(4, 2),
  /** The most differing ranges that get the fine fanout. */
  syncFineRanges: threshold(64, 1),
  /** Ranges in one request. Invariant: at least both fanouts. */
  syncRequestRanges: threshold(4_096, 16),
  /** Entries in a leaf of the range index. Invariant: a power of two, at least the 16 of a new leaf. */
  rangeIndexLeafEntries: threshold(512, 16),
  /** Interval between a stream peer's heartbeats. */
  streamHeartbeatMs: threshold(1_000, 250),
  /** Incomplete messages that a subscriber keeps. It drops the oldest, and log sync fills the gap. */
  maxPartialStreamMessages: threshold(64, 1),
  /** Requests of other peers in flight. Further ones are dropped, and time out. */
  maxServedStreamRequests: threshold(256, 2),
  /** How long the broker keeps changes. A peer fetches older ones from other peers. */
  streamChangesRetentionMs: threshold(7 * 24 * 3_600_000, 2_000),
  /** How long the broker keeps heartbeats and requests. */
  streamControlRetentionMs: threshold(10 * 60_000, 5_000),
}

export const syncProbes = [
  'syncRangeSplit',
  'syncRangeResumed',
  'streamMessageReassembled',
  'partialStreamMessageDropped',
  'streamRequestTimedOut',
] as const
