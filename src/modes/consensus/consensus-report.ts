/** EXPLAIN (CONSISTENCY) for consensus tables. Of a table with several partitions it describes the slowest. */

import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { ConsistencyReport, TableUse } from '../../sql/commands/explain-consistency.ts'
import { storageSpan } from '../../sql/execute/tables.ts'
import type { CallContext, NodeAccess } from '../../sql/session/contexts.ts'
import type { Isolation } from '../../transaction/index.ts'

const anomaliesAt: Record<Isolation, Record<TableUse, readonly string[]>> = {
  'read committed': { read: ['non-repeatable read', 'phantom read'], write: ['write skew'] },
  'repeatable read': { read: [], write: ['write skew'] },
  serializable: { read: [], write: [] },
}

export function consensusReport(session: CallContext, table: RelationDescriptor, use: TableUse): ConsistencyReport {
  const { isolation } = session.transaction()
  const stale = use === 'read' && session.cachedSettings.maxStaleness > 0
  const level = `${stale ? 'bounded staleness' : 'linearizable'}, ${isolation}`
  const anomalies = [
    ...anomaliesAt[isolation][use],
    ...(stale ? [`stale read of up to ${session.cachedSettings.maxStaleness} ms`] : []),
  ]
  const reports = placesOf(session, table).map(({ leader, nodes, roundTripMs, hasReadLease }) => {
    if (use === 'read' && !stale && hasReadLease)
      return { readPath: 'read lease', replicas: nodes.length, asked: 1, needed: 1, latency: 0 }
    const needed = use === 'read' ? 1 : (nodes.length >> 1) + 1
    const nearest = nodes.map(roundTripMs).sort((a, b) => a - b)
    // This node's round trips to the replicas stand in for the leaseholder's.
    const latency = stale ? nearest[0] : roundTripMs(leader) + (use === 'read' ? 0 : nearest[needed - 1])
    const readPath = use === 'write' ? undefined : stale ? 'nearest replica' : 'leaseholder'
    return { readPath, replicas: nodes.length, asked: use === 'read' ? 1 : nodes.length, needed, latency }
  })
  const { latency, ...counts } = reports.sort((a, b) => b.latency - a.latency)[0] ?? {
    replicas: 1,
    asked: 1,
    needed: 1,
    latency: 0,
  }
  return { level, anomalies, ...counts, latencyMs: Number.isFinite(latency) ? latency : undefined }
}

interface Place {
  readonly leader: number
  readonly nodes: readonly number[]
  readonly hasReadLease: boolean
  /** Infinite for a node that is down. */
  readonly roundTripMs: (node: number) => number
}

function placesOf({ database: { cluster } }: NodeAccess, table: RelationDescriptor): Place[] {
  if (cluster === undefined) return []
  const { store } = cluster
  const { router, liveness, nodeId, readLeases, replicas } = store.host
  const roundTripMs = (node: number): number =>
    node === nodeId ? 0 : liveness.hears(node) ? (store.roundTripMs(node) ?? 0) : Number.POSITIVE_INFINITY
  return store.splitSpan(storageSpan(table.storage)).flatMap(({ start }) => {
    const route = router.find(start)
    if (route === undefined) return []
    const hasReadLease = readLeases.from(route.leader)?.partitions.has(replicas.get(route.partition.id)!) === true
    return { leader: route.leader || route.nodes[0], nodes: route.nodes, hasReadLease, roundTripMs }
  })
}
