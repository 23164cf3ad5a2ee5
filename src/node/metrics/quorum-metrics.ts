/** The metrics of quorum tables on one node. */
import { type QuorumNode, repairStatus } from '../../replication/quorum/index.ts'
import type { Metrics } from './metrics.ts'

export function registerQuorumMetrics(metrics: Metrics, node: QuorumNode): void {
  const { stats, replica, hints } = node
  const sum = <T>(items: Iterable<T>, value: (item: T) => number): number =>
    [...items].reduce((total, item) => total + value(item), 0)
  metrics.counter('lattice_quorum_reads_total', 'Quorum read requests coordinated by this node.', () => stats.reads)
  metrics.counter('lattice_quorum_writes_total', 'Quorum write batches coordinated by this node.', () => stats.writes)
  metrics.counter(
    'lattice_quorum_unavailable_total',
    'Requests rejected because too few replicas were up.',
    () => stats.unavailable,
  )
  metrics.counter(
    'lattice_quorum_speculative_retries_total',
    'Reads that asked further replicas because one was slow.',
    () => stats.speculativeRetries,
  )
  metrics.counter(
    'lattice_quorum_read_repairs_total',
    'Rows that reads sent to stale replicas.',
    () => stats.readRepairs,
  )
  metrics.gauge('lattice_quorum_hints', 'Hints waiting on this node.', () =>
    sum(hints.backlog.values(), (backlog) => backlog.hints),
  )
  metrics.gauge('lattice_quorum_hint_bytes', 'Size of the hints waiting on this node.', () =>
    sum(hints.backlog.values(), ({ bytes }) => bytes),
  )
  metrics.counter('lattice_quorum_hints_stored_total', 'Hints made durable.', () => stats.hintsStored)
  metrics.counter('lattice_quorum_hints_delivered_total', 'Hints delivered.', () => stats.hintsDelivered)
  metrics.counter('lattice_quorum_hints_dropped_total', 'Hints discarded without delivery.', () => stats.hintsDropped)
  metrics.counter(
    'lattice_quorum_repair_rounds_total',
    'Anti-entropy rounds led by this node.',
    () => stats.repairRounds,
  )
  metrics.counter(
    'lattice_quorum_repaired_rows_total',
    'Rows transferred by anti-entropy and streaming that this node led.',
    () => stats.repairedRows,
  )
  metrics.counter(
    'lattice_quorum_repair_bytes_total',
    'Traffic of anti-entropy and streaming that this node led.',
    () => stats.repairBytes,
  )
  metrics.gauge(
    'lattice_quorum_unrepaired_ranges',
    'Local ranges with writes that anti-entropy has not confirmed on all replicas.',
    () => sum(node.rings, (ring) => repairStatus(node, ring).unrepaired),
  )
  metrics.gauge('lattice_quorum_streaming_ranges', 'Ranges that this node has still to stream.', () =>
    sum(node.rings, (ring) => repairStatus(node, ring).streaming),
  )
  metrics.gauge('lattice_quorum_tombstones', 'Row and range tombstones on this node.', () =>
    sum(replica.tables.values(), ({ tombstones }) => tombstones),
  )
  metrics.gauge(
    'lattice_quorum_unbuilt_indexes',
    'Secondary indexes that this node is still building.',
    () => replica.indexes.unbuilt,
  )
  metrics.gauges('lattice_quorum_ring_epoch', 'Epoch of the token ring for each replica count.', 'replicas', () =>
    node.rings.map(({ replicas, epoch }) => [String(replicas), epoch]),
  )
}
