/** The metrics of stream tables. In a cluster, the node that runs the peer's replication reports the gauges. */
import type { SqlStreams } from '../../database/index.ts'
import type { Metrics } from './metrics.ts'

export function registerStreamMetrics(metrics: Metrics, streams: SqlStreams): void {
  const { stats } = streams
  const peers = () => streams.status()?.peers ?? []
  metrics.counter(
    'lattice_stream_published_bytes_total',
    'Changes that the broker acknowledged.',
    () => stats.publishedBytes,
  )
  metrics.counter('lattice_stream_applied_rows_total', 'Rows changed by other peers.', () => stats.appliedRows)
  metrics.counter('lattice_stream_conflicts_total', 'Concurrent writes detected.', () => stats.conflicts)
  metrics.counter(
    'lattice_stream_log_syncs_total',
    'Batches fetched from the log of another peer.',
    () => stats.logSyncs,
  )
  metrics.counter(
    'lattice_stream_checkpoint_rows_total',
    'Rows received by checkpoint sync.',
    () => stats.checkpointRows,
  )
  metrics.counter(
    'lattice_stream_repaired_rows_total',
    'Rows repaired after a checksum mismatch.',
    () => stats.repairedRows,
  )
  metrics.counter(
    'lattice_stream_quarantined_total',
    'Broker messages that could not be read.',
    () => stats.quarantined,
  )
  metrics.gauge(
    'lattice_stream_log_bytes',
    'Own changes that some peer has yet to apply.',
    () => streams.status()?.logBytes ?? 0,
  )
  metrics.gauge(
    'lattice_stream_paused_tables',
    'Stream tables that are paused by a schema mismatch.',
    () => streams.status()?.tables.filter(({ state }) => state === 'paused').length ?? 0,
  )
  metrics.gauges('lattice_stream_peer_online', '1 if the peer is online, else 0.', 'peer', () =>
    peers().map(({ name, state }) => [name, Number(state === 'online')]),
  )
  metrics.gauges('lattice_stream_peer_lag_seconds', 'How far this peer is behind another.', 'peer', () =>
    peers().map(({ name, lagMicros }) => [name, lagMicros / 1e6]),
  )
}
