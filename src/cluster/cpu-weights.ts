/** The shares of the request load that nodes should carry, by the speed of their hosts. */
import { median } from './host-status.ts'
import type { PlacementNode } from './placement.ts'
import type { NodeId } from './transport.ts'

/** A rating is one short measurement, so smaller differences from the median are noise. */
const minFactor = 1.5

/** Returns weights whose mean is 1. */
export function cpuWeights(nodes: readonly PlacementNode[]): Map<NodeId, number> {
  // A disturbed measurement is too low, so a host has the best rating of its nodes.
  const ratings = new Map<string, number>()
  for (const { host, cpuRating } of nodes) if (cpuRating) ratings.set(host, Math.max(cpuRating, ratings.get(host) ?? 0))
  if (ratings.size < 2) return new Map()
  const typical = median([...ratings.values()])
  const speeds = nodes.map(({ host }) => {
    const speed = (ratings.get(host) ?? typical) / typical
    return speed >= minFactor || speed <= 1 / minFactor ? speed : 1
  })
  const mean = speeds.reduce((sum, speed) => sum + speed) / speeds.length
  return new Map(nodes.map(({ nodeId }, i) => [nodeId, speeds[i] / mean]))
}
