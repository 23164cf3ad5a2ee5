/** The metrics of backups and of the archive. In a cluster, one node reports the backups and the writer reports the archive. */
import type { BackupService } from '../../operations/backup/backup-service.ts'
import type { Metrics } from './metrics.ts'

export function registerBackupMetrics(metrics: Metrics, service: BackupService): void {
  const successes = () =>
    service.outcomes().flatMap(({ destination, succeeded }) => (succeeded ? [{ destination, ...succeeded }] : []))
  metrics.gauges(
    'lattice_backup_last_success_timestamp_seconds',
    'When the last successful backup ended.',
    'destination',
    () => successes().map(({ destination, finishedMicros }) => [destination, finishedMicros! / 1e6]),
  )
  metrics.gauges('lattice_backup_last_duration_seconds', 'How long that backup took.', 'destination', () =>
    successes().map((job) => [job.destination, (job.finishedMicros! - job.createdMicros) / 1e6]),
  )
  metrics.gauge(
    'lattice_archive_lag_seconds',
    'Time since the archive last had all commits. 0 on a node that does not write it.',
    () => service.archiver?.lagSeconds ?? 0,
  )
  metrics.counter('lattice_archive_segments_total', 'Archive segments written.', () => service.archiver?.segments ?? 0)
  metrics.counter(
    'lattice_archive_failures_total',
    'Failed attempts to archive.',
    () => service.archiver?.failures ?? 0,
  )
}
