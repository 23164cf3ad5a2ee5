/**
 * What a node tells of itself.
 *
 * Not here: how it is written (metrics.ts).
 */
import type { Engine } from '../../storage/index.ts'
import type { PgServer } from '../../wire/index.ts'
import type { OpenedStore } from '../store/store.ts'
import type { Metrics } from './metrics.ts'

export function registerNodeMetrics(metrics: Metrics, opened: OpenedStore, server: PgServer): void {
  const { store, engine, log } = opened
  metrics.gauge('lattice_connections', 'Open client connections.', () => server.stats().connections)
  metrics.counter(
    'lattice_connections_accepted_total',
    'Client connections accepted.',
    () => server.stats().connectionsAccepted,
  )
  metrics.counter('lattice_statements_total', 'Statements started.', () => server.stats().statements)
  metrics.counter('lattice_commits_total', 'Transactions committed.', () => store.commits)
  metrics.counter('lattice_rollbacks_total', 'Transactions rolled back.', () => store.rollbacks)
  metrics.gauge('lattice_transactions_active', 'Open transactions.', () => store.active.size)
  metrics.gauge('lattice_memtable_bytes', 'Bytes in memtables.', () => engine.stats().memtableBytes)
  metrics.counter('lattice_flushes_total', 'Memtable flushes.', () => engine.stats().flushes)
  metrics.counter(
    'lattice_write_stall_seconds_total',
    'Time that writes stalled for flushes and compactions.',
    () => engine.stats().stallMicros / 1e6,
  )
  if (engine.stats().backend === undefined) registerLsmMetrics(metrics, engine)
  else registerBackendMetrics(metrics, engine)
  if (log === undefined) return
  metrics.gauge('lattice_disk_full', '1 while the disk is full and writes are rejected.', () => (log.full ? 1 : 0))
  metrics.gauge('lattice_log_segments', 'Segments of the commit log.', () => log.stats().segments)
  metrics.gauge('lattice_log_bytes', 'Bytes of the commit log.', () => log.stats().bytes)
  metrics.counter('lattice_log_records_total', 'Records appended to the commit log.', () => log.stats().records)
  metrics.counter('lattice_log_groups_total', 'Group commits, each one durable write.', () => log.stats().groups)
}

function registerLsmMetrics(metrics: Metrics, engine: Engine): void {
  metrics.gauge(
    'lattice_block_cache_bytes',
    'Bytes in the block cache and the row cache.',
    () => engine.stats().blockCacheBytes,
  )
  metrics.counter('lattice_block_cache_hits_total', 'Block cache hits.', () => engine.stats().blockCacheHits)
  metrics.counter('lattice_block_cache_misses_total', 'Blocks read from disk.', () => engine.stats().blockCacheMisses)
  metrics.counter('lattice_compactions_total', 'Compactions completed.', () => engine.stats().compactions)
  metrics.counter('lattice_compacted_bytes_total', 'Bytes written by compactions.', () => engine.stats().bytesCompacted)
  metrics.gauges('lattice_level_bytes', 'SSTable bytes by level.', 'level', () =>
    engine.stats().levels.map((level) => [String(level.level), level.bytes] as const),
  )
}

function registerBackendMetrics(metrics: Metrics, engine: Engine): void {
  const backend = () => engine.stats().backend!
  metrics.gauges('lattice_store_bytes', 'Bytes of the SQLite, RocksDB or LMDB data files.', 'engine', () => [
    [backend().name, backend().bytes],
  ])
  metrics.counter(
    'lattice_store_sweeps_total',
    'Garbage collections of a table or index in such a store.',
    () => backend().sweeps,
  )
}
