/** What a standby tells of its replay and its promotion. */
import type { StandbySource } from '../../backup/standby/follower.ts'
import type { DbError, Timestamp } from '../../base/index.ts'
import { redactLocation } from '../../io/index.ts'
import type { StandbyStatus } from '../../sql/ports/standby.ts'

export interface Progress {
  readonly currentAsOf: Timestamp
  readonly error: Pick<DbError, 'code' | 'message' | 'hint'> | undefined
}

const stalledStates: Readonly<Record<string, StandbyStatus['state']>> = {
  snapshot_too_old: 'behind retention',
  object_not_in_prerequisite_state: 'diverged',
}

export function standbyStatus(
  source: StandbySource,
  { error, currentAsOf }: Progress,
  isPromoting: boolean,
  now: Timestamp,
): StandbyStatus {
  const state = error === undefined ? 'following' : (stalledStates[error.code] ?? 'waiting')
  return {
    source: redactLocation(source.location),
    state: isPromoting ? 'promoting' : state,
    currentAsOf,
    lagSeconds: Math.max(0, now - currentAsOf) / 1e6,
    error: error && [error.message, error.hint ?? []].flat().join('. '),
  }
}

export function promotionWarnings(unread: DbError | undefined, unfenced: string | undefined): string[] {
  return [
    ...(unread === undefined ? [] : [`promoted without the end of the archive: ${unread.message}`]),
    ...(unfenced === undefined ? [] : [`the old primary may still accept writes: ${unfenced}`]),
  ]
}
