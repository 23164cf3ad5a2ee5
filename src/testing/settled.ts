/**
 * Whether a simulated cluster has come to rest: every partition has all its replicas as voters and a leader that serves,
 * and every node that is up knows all members and all partitions.
 *
 * Not here: waiting for it (sim-cluster.ts).
 */

import { requiredBoundaries } from '../node/pool/layout.ts'
import { nodeOfReplica } from '../replication/index.ts'
import type { SimNode } from './sim-node.ts'

/** Looks only; answers for the nodes that are up. */
export function isSettled(nodes: readonly SimNode[]): boolean {
  const up = nodes.filter((node) => node.up)
  const informed = up.find(({ opened }) => opened.opened.host.router.isComplete)
  if (informed === undefined) return false
  const { host: first, controller } = informed.opened.opened
  const { map } = controller
  const pool = map.nodes()
  const running = pool.filter(({ nodeId }) => up.some(({ number }) => number === nodeId))
  if (running.some(({ status }) => status === undefined || status.state === 'proposal')) return false
  const boundaries = requiredBoundaries(map.spanRules, first.router.routes, map.keepsCatalogApart(pool))
  if (boundaries.some((key) => Buffer.compare(first.router.find(key)?.partition.start ?? key, key) !== 0)) return false
  const placement = map.placement(running)
  const reachable = map.partitions(running).filter((partition) => placement.obstacle(partition) === undefined)
  const wanted = new Map(reachable.map((partition) => [partition.id, partition.wanted]))
  const readers = pool.filter(({ role }) => role === 'read_replica').map(({ nodeId }) => nodeId)
  const covered = new Map<number, number>()
  for (const node of up) {
    const { host, membership } = node.opened.opened
    if (membership.members.filter((m) => m.state === 'alive').length < up.length) return false
    for (const replica of host.replicas.values()) {
      const { initialized, configuration, partition } = replica.state
      if (!initialized) return false
      if (!replica.serving) continue
      const { voters, outgoing, learners } = configuration
      if (outgoing.length > 0 || voters.length < (wanted.get(partition.id) ?? 0)) return false
      const isReference = node.opened.opened.controller.map.spanRules.at(replica.partition.start).readLeaseRegions
      if (!isReference && learners.some((learner) => !readers.includes(nodeOfReplica(learner)))) return false
      covered.set(partition.id, partition.generation)
    }
  }
  return up.every((node) => knowsAll(node, covered))
}

/** Whether the node's routes are those that the partitions' leaders hold. */
function knowsAll(node: SimNode, covered: ReadonlyMap<number, number>): boolean {
  const { host } = node.opened.opened
  const routes = host.directory.currentRoutes
  if (host.router.isComplete && routes.length !== covered.size) return false
  // Who leads is found out on the way; a route without a leader is one that nobody has taken since.
  for (const { partition } of routes) if (covered.get(partition.id) !== partition.generation) return false
  for (const replica of host.replicas.values()) if (!covered.has(replica.partition.id)) return false
  return true
}
