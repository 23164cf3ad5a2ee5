/** The outcome of the latest backups to each destination, from the job records. */
import { DbError } from '../base/index.ts'
import type { Observation } from '../io/index.ts'
import type { JobRecord } from '../jobs/index.ts'
import { backupKind } from './backup-job.ts'

/** A destination that no schedule names may have been a one-off, so its failure is not reported for good. */
const unscheduledFailureMicros = 86_400e6

export interface BackupOutcome {
  readonly destination: string
  readonly succeeded?: JobRecord
  /** Absent if a later backup succeeded. */
  readonly failed?: JobRecord
}

export const destinationOf = ({ description }: Pick<JobRecord, 'description'>): string =>
  description.replace(/^backup to /, '')

export function backupOutcomes(records: readonly JobRecord[]): BackupOutcome[] {
  const outcomes = new Map<string, BackupOutcome>()
  const finished = records.filter(({ kind, finishedMicros }) => kind === backupKind && finishedMicros !== undefined)
  for (const record of finished.sort((a, b) => a.finishedMicros! - b.finishedMicros!)) {
    const destination = destinationOf(record)
    if (record.state === 'succeeded') outcomes.set(destination, { destination, succeeded: record })
    if (record.state === 'failed')
      outcomes.set(destination, { ...outcomes.get(destination), destination, failed: record })
  }
  return [...outcomes.values()]
}

/** @param scheduled the destinations of all schedules, without credentials */
export function* failedBackups(
  outcomes: readonly BackupOutcome[],
  scheduled: readonly string[],
  nowMicros: number,
): Iterable<Observation> {
  for (const { destination, failed } of outcomes) {
    if (failed?.error === undefined) continue
    if (scheduled.includes(destination) || nowMicros - failed.finishedMicros! < unscheduledFailureMicros)
      yield ['backup', destination, new DbError(failed.error.code, failed.error.message, failed.error)]
  }
}
