/** Counters of quorum work on one node since it started. */
export class QuorumStats {
  reads = 0
  writes = 0
  /** Requests rejected at once, because too few replicas were up. */
  unavailable = 0
  speculativeRetries = 0
  /** Records that reads have sent to stale replicas. */
  readRepairs = 0
  hintsStored = 0
  hintsDelivered = 0
  /** Hints discarded because the hint store or the disk was full. */
  hintsDropped = 0
  repairRounds = 0
  /** Records that anti-entropy and streaming have sent or received. */
  repairedRows = 0
  /** The size of their requests and responses, digests included. */
  repairBytes = 0
}
