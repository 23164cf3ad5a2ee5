/** Distance, direction and regions, computed from network coordinates. */
import { type Coordinate, predictedMs } from './coordinates.ts'
import type { NodeId } from './transport.ts'

/** Nodes that a chain of shorter round trips connects are one region. */
const regionMs = 20

/** The angle in degrees at `vertex` between the directions to `a` and `b`, by the law of cosines. */
export function angleAt(vertex: Coordinate, a: Coordinate, b: Coordinate): number {
  const [toA, toB, between] = [predictedMs(vertex, a), predictedMs(vertex, b), predictedMs(a, b)]
  const cosine = (toA ** 2 + toB ** 2 - between ** 2) / (2 * toA * toB)
  return (Math.acos(Math.max(-1, Math.min(1, cosine))) * 180) / Math.PI
}

/** Single-linkage clustering. Maps each node to the lowest node id in its region. */
export function inferRegions(coordinates: ReadonlyMap<NodeId, Coordinate>): Map<NodeId, NodeId> {
  const regions = new Map<NodeId, NodeId>()
  const left = new Set([...coordinates.keys()].sort((a, b) => a - b))
  for (const first of left) {
    left.delete(first)
    const region = [first]
    for (const node of region) {
      regions.set(node, first)
      for (const other of left) {
        if (predictedMs(coordinates.get(node)!, coordinates.get(other)!) >= regionMs) continue
        left.delete(other)
        region.push(other)
      }
    }
  }
  return regions
}

/** Coordinates jitter, and one move made on a wrong region can put a majority of replicas into one. */
const settleMicros = 3_000_000
/** One published coordinate can outlast that time, so a node just beyond the limit waits for several. */
const [marginalMs, marginalSettleMicros] = [1.5 * regionMs, 12_000_000]

/** Keeps each node in its region until it has been inferred to be elsewhere for a while. */
export class SettledRegions {
  /** Whether any inference had two regions. Until then, names differ only because lower node ids have appeared. */
  hasSeenSeveral = false
  #known = new Map<NodeId, { readonly region: NodeId; readonly confirmedMicros: number }>()

  /** @param now monotonic microseconds */
  update(
    inferred: ReadonlyMap<NodeId, NodeId>,
    now: number,
    coordinates?: ReadonlyMap<NodeId, Coordinate>,
  ): Map<NodeId, NodeId> {
    this.hasSeenSeveral ||= new Set(inferred.values()).size > 1
    const before = this.#known
    this.#known = new Map()
    for (const [node, region] of inferred) {
      const last = before.get(node)
      const [here, first] = [coordinates?.get(node), last && coordinates?.get(last.region)]
      const isMarginal = here && first && region > last!.region && predictedMs(here, first) < marginalMs
      const delay = isMarginal ? marginalSettleMicros : settleMicros
      const stays = last !== undefined && last.region !== region && now - last.confirmedMicros < delay
      this.#known.set(node, stays ? last : { region, confirmedMicros: now })
    }
    return new Map(Array.from(this.#known, ([node, { region }]) => [node, region]))
  }
}

/**
 * Orders relays by the length of the detour. Distant ones that lie in the direction opposite to the target, and those
 * without coordinates, come last.
 */
export function orderRelays(
  from: NodeId,
  to: NodeId,
  relays: readonly NodeId[],
  coordinateOf: (node: NodeId) => Coordinate | undefined,
): NodeId[] {
  const [here, target] = [coordinateOf(from), coordinateOf(to)]
  const cost = (relay: NodeId): number => {
    const there = coordinateOf(relay)
    if (here === undefined || target === undefined || there === undefined) return Number.MAX_VALUE
    const first = predictedMs(here, there)
    const backwards = first >= regionMs && angleAt(here, there, target) > 90
    return first + predictedMs(there, target) + (backwards ? 1e6 : 0)
  }
  return relays.toSorted((a, b) => cost(a) - cost(b))
}
