/** The data of the views `lattice_nodes` and `lattice_partitions`. */
import { DbError } from '../../base/index.ts'
import { formatLocality, identifierCount, isPresent, type Membership } from '../../cluster/index.ts'
import type { Host } from '../../replication/index.ts'
import type { NodeRow, PartitionRow } from '../../sql/ports/cluster.ts'
import { healthOf } from './health-scores.ts'
import type { PoolMap } from './pool-map.ts'

const address = (host: string, port: number): string => `${host.includes(':') ? `[${host}]` : host}:${port}`

export function nodeRows(host: Host, membership: Membership, map: PoolMap): NodeRow[] {
  const nodes = map.nodes()
  const leaders = new Set(map.regionLeaders(nodes).values())
  const { isComplete } = host.router
  const leases = Map.groupBy(isComplete ? host.router.routes : [], ({ leader }) => leader)
  return nodes.map(({ nodeId, locality, role, replicas, status: current, unsettled }) => {
    const member = membership.get(nodeId)!
    const status = membership.status(nodeId)
    // A node that listens on all interfaces is reachable at its peer address.
    const clientHost = ['0.0.0.0', '::'].includes(member.pgHost) ? member.host : member.pgHost
    const { score, history } = healthOf(membership, nodeId)
    const coordinate = membership.coordinate(nodeId)
    return {
      nodeId,
      address: address(member.host, member.peerPort),
      sqlAddress: address(clientHost, member.pgPort),
      httpAddress: address(clientHost, member.httpPort),
      locality: formatLocality(member.locality),
      region: locality.region,
      liveness: member.state,
      state: isPresent(member) ? (current?.state ?? (unsettled ? 'inactive' : 'write')) : 'inactive',
      role,
      isRegionLeader: leaders.has(nodeId),
      replicas,
      leases: (isComplete ? leases.get(nodeId)?.length : status?.leases) ?? 0,
      status,
      identifiers: status && identifierCount(status),
      coordinates: coordinate && [coordinate.x, coordinate.y, coordinate.z, coordinate.height],
      roundTripMs: nodeId === host.nodeId ? 0 : membership.roundTripMs(nodeId),
      unreliability: score,
      history,
      startedMicros: member.startedMicros,
    }
  })
}

/** Throws connection_failure. */
export async function requireAllRoutes({ directory }: Host): Promise<void> {
  if (await directory.complete()) return
  throw new DbError('connection_failure', 'the route directory is unreachable', {
    hint: 'Retry when a replica of the first partition is up and reachable.',
  })
}

export function partitionRows(host: Host, membership: Membership, map: PoolMap): PartitionRow[] {
  const nodes = map.nodes()
  const placement = map.placement(nodes)
  const rules = map.spanRules
  const apart = map.keepsCatalogApart(nodes)
  const mixed = new Set(
    rules.boundaries().flatMap((key) => {
      const partition = host.router.find(key)?.partition
      return partition && Buffer.compare(partition.start, key) !== 0 ? partition.id : []
    }),
  )
  return map.partitions(nodes).map((placed, i) => {
    const route = host.router.routes[i]
    const own = host.replicas.get(placed.id)
    const { partition, nodes: replicas, learners, bytes } = route
    const live = replicas.filter((node) => membership.present.some(({ nodeId }) => nodeId === node))
    const configured = map.configuredReplicas(route, rules, apart)
    const wanted = configured % 2 === 0 ? configured - 1 : configured
    const outside = replicas.filter(
      (node) => placed.regions?.includes(placement.node(node)?.locality.region ?? '') === false,
    )
    const problems = [
      live.length <= replicas.length / 2 && `unavailable: ${live.length} of ${replicas.length} replicas are live`,
      rules.at(partition.start).problem,
      placement.obstacle({ ...placed, wanted }),
      live.length < wanted && `under-replicated: ${live.length} of ${wanted} replicas are live`,
      mixed.has(partition.id) && 'waiting to split between tables with different placement',
      outside.length > 0 && `moving replicas off nodes outside its regions: ${outside.join(', ')}`,
    ]
    const leader = own?.leaderNode || route.leader
    return {
      ...partition,
      leader,
      replicas,
      learners,
      wanted,
      bytes: own?.state.initialized ? host.routes.routeOf(own).bytes : bytes,
      load: own?.serving ? Math.round(own.load.rate ?? 0) : (membership.status(leader)?.loads[partition.id] ?? 0),
      problem: problems.find((problem) => typeof problem === 'string'),
    }
  })
}
