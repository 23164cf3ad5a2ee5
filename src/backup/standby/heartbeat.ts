/** The archive's heartbeat, by which a standby tells an idle primary from a lost one. */
import type { Timestamp } from '../../base/index.ts'

export const heartbeatName = 'heartbeat'

export interface Heartbeat {
  /** The end of the last segment. */
  readonly archived: Timestamp
  /** The segments up to `archived` hold every write acknowledged before this time on the primary's wall clock. */
  readonly micros: number
}
