/**
 * What a node of a cluster tells of it: members, partitions, why it could not serve. All of it is what this node has
 * heard; others may know more.
 *
 * Not here: how it is shown (cli/admin/status-command.ts).
 */
import { formatLocality } from '../../cluster/index.ts'
import type { Route } from '../../replication/index.ts'
import type { Condition } from '../../wire/pg/health-check.ts'
import { formatAddress } from '../config/address.ts'
import type { OpenedCluster } from './cluster.ts'

export interface MemberStatus {
  readonly node: number
  readonly state: string
  readonly peer: string
  readonly pg: string
  readonly httpPort: number
  readonly locality: string
  /** Predicted round trip; absent for ourselves and before the first one. */
  readonly roundTripMs: number | undefined
  readonly replicas: number
  readonly leaders: number
}

export interface PartitionStatus {
  readonly id: number
  /** Keys as hex; absent where the keyspace ends. */
  readonly start: string
  readonly end: string | undefined
  /** 0: nobody known. */
  readonly leader: number
  readonly replicas: readonly number[]
  readonly bytes: number
  readonly entries: number
}

export function clusterStatus(opened: OpenedCluster): Record<string, unknown> {
  const { membership, clusterId, peerPort } = opened
  const { nodeId, state, incarnation, locality } = membership.self
  return {
    node: { id: nodeId, cluster: clusterId, state, incarnation, locality: formatLocality(locality), peerPort },
    clusterVersion: opened.version.active,
    underReplication: opened.controller.underReplication(),
    members: memberStatus(opened),
    partitions: partitionStatus(opened),
  }
}

function memberStatus({ membership, host }: OpenedCluster): MemberStatus[] {
  const { routes, isComplete } = host.router
  return membership.members.map((m) => ({
    node: m.nodeId,
    state: m.state,
    peer: formatAddress({ host: m.host, port: m.peerPort }),
    pg: formatAddress({ host: m.pgHost, port: m.pgPort }),
    httpPort: m.httpPort,
    locality: formatLocality(m.locality),
    roundTripMs: m.nodeId === host.nodeId ? undefined : membership.roundTripMs(m.nodeId),
    replicas: isComplete
      ? routes.filter((r) => r.nodes.includes(m.nodeId)).length
      : (membership.status(m.nodeId)?.replicas ?? 0),
    leaders: isComplete
      ? routes.filter((r) => r.leader === m.nodeId).length
      : (membership.status(m.nodeId)?.leases ?? 0),
  }))
}

function partitionStatus({ host }: OpenedCluster): PartitionStatus[] {
  return host.directory.currentRoutes.map((heard) => {
    const own = host.replicas.get(heard.partition.id)
    const { partition, leader, nodes, bytes, entries }: Route = own?.state.initialized
      ? host.routes.routeOf(own)
      : heard
    const hex = (key: Uint8Array) => Buffer.from(key).toString('hex')
    const end = partition.end === undefined ? undefined : hex(partition.end)
    return { id: partition.id, start: hex(partition.start), end, leader, replicas: nodes, bytes, entries }
  })
}

/** Returns why the node is not ready, or undefined. An unavailable partition is no reason: it would take all nodes out of service. */
export function unreadyReason({ host: { clockGuard, health } }: OpenedCluster): string | undefined {
  return clockGuard.problem ?? (health.isIsolated || health.shedsClients ? health.problem?.message : undefined)
}

/** The response to a client's health check. */
export function conditionOf(opened: OpenedCluster): Condition {
  if (opened.host.health.isUnavailable) return 'unavailable'
  return unreadyReason(opened) === undefined && opened.membership.self.state !== 'draining' ? 'well' : 'shedding'
}
