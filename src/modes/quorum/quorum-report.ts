/** EXPLAIN (CONSISTENCY) for quorum tables. The counts are per row, and describe the slowest range. */
import { requirementsOf } from '../../replication/quorum/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { ConsistencyReport, TableUse } from '../../sql/commands/explain-consistency.ts'
import type { TransactionAccess } from '../../sql/session/contexts.ts'
import { quorumSession } from './quorum-session.ts'
import { ringOfTable, wantedReplicas } from './quorum-table.ts'

export function quorumReport(session: TransactionAccess, table: RelationDescriptor, use: TableUse): ConsistencyReport {
  const { level, quorum } = quorumSession(session)
  const { peers, replica } = quorum.node
  const ring = ringOfTable(replica, table)
  const roundTripMs = (node: number): number => (peers.isUp(node) ? peers.roundTripMs(node) : Number.POSITIVE_INFINITY)
  const reports = (ring?.placements ?? []).flatMap((placement) =>
    requirementsOf(ring!, [placement], level, peers.self).map(({ nodes, needed }) => ({
      replicas: placement.owners.length,
      asked: use === 'read' ? Math.min(needed, nodes.length) : placement.nodes.length,
      needed,
      latency: nodes.map(roundTripMs).sort((a, b) => a - b)[needed - 1] ?? Number.POSITIVE_INFINITY,
    })),
  )
  const { latency, ...counts } = reports.sort((a, b) => b.latency - a.latency)[0] ?? {
    replicas: wantedReplicas(table),
    asked: 0,
    needed: 1,
    latency: Number.POSITIVE_INFINITY,
  }
  const others = counts.replicas - counts.needed
  const missed = `${others} or fewer replicas`
  const anomalies =
    use === 'read'
      ? [...(others > 0 ? [`stale read of a write acknowledged by ${missed}`] : []), 'no snapshot across rows']
      : [
          'last write wins among concurrent writes',
          'clock skew reorders writes from different nodes',
          'some rows written after an error',
          ...(others > 0 ? [`write missed by a read of ${missed}`] : []),
          ...(counts.needed === 1 ? ['write lost with one disk'] : []),
        ]
  return { level, ...counts, latencyMs: Number.isFinite(latency) ? latency : undefined, anomalies }
}
