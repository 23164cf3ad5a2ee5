/** Detects partitions that have fewer live replicas than configured, and names the cause and the remedy. */
import { isPresent, type Member, machineOf } from '../../cluster/index.ts'
import type { Route } from '../../replication/index.ts'

export interface UnderReplication {
  readonly partitions: number
  readonly message: string
  readonly hint: string
}

export interface ReplicationRules {
  readonly replicas?: number
  readonly allowSameHost?: boolean
  /** Overrides `replicas` for a partition. */
  readonly replicasOf?: (route: Route) => number
}

/** Returns undefined when every partition has all its replicas on live nodes. */
export function underReplication(
  routes: readonly Route[],
  members: readonly Member[],
  { replicas = 3, allowSameHost, replicasOf = () => replicas }: ReplicationRules,
): UnderReplication | undefined {
  const live = members.filter(isPresent)
  const liveIds = new Set(live.map(({ nodeId }) => nodeId))
  const short = routes
    .map((route) => [route.nodes.filter((node) => liveIds.has(node)).length, (replicasOf(route) - 1) | 1])
    .filter(([count, wanted]) => count < wanted)
  const partitions = short.length
  if (partitions === 0) return undefined
  const [fewest, wanted] = short.reduce((a, b) => (b[0] < a[0] ? b : a))
  const message = `${partitions} of ${routes.length} partitions under-replicated: as few as ${fewest} of ${wanted} replicas are live`
  const dead = members.filter(({ state }) => state === 'dead').map(({ nodeId }) => nodeId)
  const hosts = allowSameHost ? live.length : new Set(live.map(machineOf)).size
  let hint =
    'Replicas are being copied. If this lasts, check free disk space and look for replica-move-failed in the logs.'
  if (hosts < wanted && hosts < live.length)
    hint = `Replicas never share a host, and nodes on one address count as one host. Use ${wanted} hosts, or give each node its own --locality host=NAME.`
  else if (dead.length > 0)
    hint = `Restart the nodes that are down (${dead.join(', ')}), or replace and decommission them.`
  else if (hosts < wanted) hint = `Add nodes with --join until there are ${wanted}, or lower --replicas.`
  return { partitions, message, hint }
}
