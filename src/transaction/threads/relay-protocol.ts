/** The calls that a transaction on a cluster node's worker thread relays to its mirror. Keys travel as `keyText`. */
import type { Step, Timestamp } from '../../base/index.ts'
import type { Isolation, LockPolicy } from '../transaction.ts'

export interface RelayedScan {
  readonly start: string
  readonly end: string | undefined
  readonly reverse: boolean
  /** Reads the newest committed versions instead of the snapshot's. */
  readonly latest: boolean
  readonly program: Uint8Array | undefined
}

/** Calls without a comment are those of `Transaction` and `BatchedAccess`. */
export type RelayedCall =
  | readonly ['get' | 'claimAtCommit', key: string]
  | readonly ['getLocked', key: string, mode: number]
  | readonly ['getLatest' | 'newest', key: string, since: Timestamp | undefined]
  | readonly ['lockRow', key: string, mode: number, policy: LockPolicy]
  /** Returns a cursor's next batch. `scan` opens the cursor. */
  | readonly ['next', cursor: number, limit: number, scan: RelayedScan | undefined]
  | readonly ['close', cursor: number]
  | readonly ['wantRead', key: string]
  | readonly ['wantScan', scan: RelayedScan, limit: number]
  | readonly ['wantLocks', id: number, locks: readonly (readonly [key: string, mode: number])[]]
  | readonly ['releaseLocks', id: number]
  | readonly ['beginLocking', quota: number | undefined]
  | readonly ['endLocking' | 'forgetScans' | 'flush']
  | readonly ['fixSnapshot', now: boolean]
  /** Drops the requests and spare locks of a statement that has failed or starts over. */
  | readonly ['forget']

export interface RelayRequest {
  readonly call: RelayedCall
  /** The number of the client's request. The mirror forgets the snapshots and cursors of earlier ones. */
  readonly request: number
  readonly statement: number
  /** Numbers the worker's snapshots. */
  readonly snapshot: number
  readonly isolation: Isolation
  readonly rerunnable: boolean
  readonly needsCertainty: boolean
  /** Set in a dry run: `RunState.assumed`. */
  readonly assumed: boolean | undefined
  /** The statement would have used a quiet snapshot. */
  readonly wantsQuiet: boolean
}

export interface RelayResponse {
  /** Or the symbol that the call threw. */
  readonly step: Step | 'deferred' | 'abandoned' | 'rerun'
  /** The snapshot's timestamp, or 0. */
  readonly at: Timestamp
  readonly isCertain: boolean
  /** The version that was read or locked. For a cursor, `value` has the entries (relayed-cursor.ts), also with END. */
  readonly timestamp?: Timestamp
  readonly value?: Uint8Array | undefined
  /** The transaction now holds the row's lock. */
  readonly isLocked?: boolean
  readonly defersClaims: boolean
  /** As in `RunState` and `BatchedAccess`. */
  readonly requests: number
  readonly bytes: number
  readonly assumed: boolean
  readonly mispredicted: boolean
}
