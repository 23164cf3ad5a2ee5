/** SQL's view of a node that started as a standby. */
import type { Timestamp } from '../../base/index.ts'

export interface StandbyStatus {
  /** The archive's location, without credentials. */
  readonly source: string
  readonly state: 'following' | 'waiting' | 'behind retention' | 'diverged' | 'promoting'
  readonly currentAsOf: Timestamp
  readonly lagSeconds: number
  readonly error: string | undefined
}

export interface SqlStandby {
  readonly lastCommit: Timestamp | undefined
  /** Returns undefined after promotion. */
  status(): StandbyStatus | undefined
  /** Resolves when the node accepts writes, with warnings. `fences` stops the old primary if it can be reached. */
  promote(fences?: boolean): Promise<string[]>
}
