/** What a follower needs of the store that it replays into. */
import type { Timestamp } from '../../base/index.ts'
import type { StandbyPosition } from './position.ts'

export interface Replayer {
  /** The primary's timestamp up to which every commit is visible. */
  readonly visible: Timestamp
  lastCommit: Timestamp | undefined
  highestStorage: number
  /** Skips the transactions that are visible already. The last one stays open. */
  addChanges(bytes: Uint8Array): Promise<void>
  /** Commits the open transaction if it is older. The caller has added all of its writes. */
  commitBefore(timestamp: Timestamp): Promise<void>
  /** Commits everything with the position at a segment's end, and waits until it is durable and visible. */
  finish(position: StandbyPosition): Promise<void>
  /** Discards the open transaction after an error. Returns the start of the next segment, if another node may have moved it. */
  abandon(): Promise<Timestamp | undefined>
  mergeQuorumEntries(bytes: Uint8Array): Promise<void>
}
