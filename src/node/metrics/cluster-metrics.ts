/**
 * What a node of a cluster tells of it, beside node-metrics.ts.
 *
 * Not here: how it is written (metrics.ts).
 */
import type { OpenedCluster } from '../cluster/cluster.ts'
import type { Metrics } from './metrics.ts'

export function registerClusterMetrics(
  metrics: Metrics,
  { host, store, membership, transport, controller, version }: OpenedCluster,
): void {
  const count = (holds: (replica: ReturnType<typeof host.replicaFor> & object) => boolean) => {
    let n = 0
    for (const replica of host.replicas.values()) if (holds(replica)) n++
    return n
  }
  metrics.gauge('lattice_raft_replicas', 'Partition replicas on this node.', () => host.replicas.size)
  metrics.gauge('lattice_raft_leaders', 'Partitions that this node leads.', () =>
    count((replica) => replica.raft.role === 'leader'),
  )
  metrics.gauge('lattice_raft_leaderless', 'Local replicas without a known leader.', () =>
    count((replica) => replica.raft.leader === 0),
  )
  metrics.counter('lattice_raft_proposals_total', 'Raft entries proposed by this node.', () => host.proposals)
  metrics.counter(
    'lattice_leases_lost_total',
    'Leases lost by this node, excluding transfers.',
    () => store.leaseholder.leasesLost,
  )
  metrics.gauge('lattice_partitions', 'Partitions known to this node.', () => host.router.size)
  metrics.gauge(
    'lattice_partitions_under_replicated',
    'Partitions with fewer live replicas than configured.',
    () => controller.underReplication()?.partitions ?? 0,
  )
  metrics.gauge('lattice_cluster_version', 'The active cluster version.', () => version.active)
  metrics.gauge(
    'lattice_clock_offset_seconds',
    'Wall clock of this node minus the median of its peers.',
    () => host.clockGuard.offsetMicros / 1e6,
  )
  metrics.gauges('lattice_members', 'Cluster nodes by state, as seen by this node.', 'state', () => {
    const states = new Map<string, number>()
    for (const { state } of membership.members) states.set(state, (states.get(state) ?? 0) + 1)
    return states
  })
  metrics.gauges('lattice_peer_round_trip_seconds', 'Estimated round-trip time to a node.', 'node', () =>
    membership.present.flatMap(({ nodeId }) => {
      const ms = nodeId === host.nodeId ? undefined : membership.roundTripMs(nodeId)
      return ms === undefined ? [] : [[String(nodeId), ms / 1000] as const]
    }),
  )
  metrics.counter(
    'lattice_gossip_dropped_total',
    'Gossip messages and entries dropped as corrupt.',
    () => membership.garbage,
  )
  metrics.gauge('lattice_peer_connections', 'Open peer connections.', () => transport.stats().connections)
  metrics.counter(
    'lattice_peer_dropped_total',
    'Messages dropped because the peer was unreachable.',
    () => transport.stats().dropped,
  )
  metrics.gauges('lattice_peer_refused', 'Connections refused at the peer port by reason.', 'reason', () =>
    Object.entries(transport.stats().refused),
  )
}
