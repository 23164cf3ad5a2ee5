/**
 * Copysets (Cidon et al., 2013): disjoint groups of nodes, one of which holds all replicas of a partition. They bound the peers
 * of a node, and the sets of failed nodes that lose a majority. A partition belongs to its leaseholder's copyset.
 * Placement rules and the spread over localities come first.
 */
import type { Move, PlacedPartition, Placement, PlacementNode } from './placement.ts'
import type { NodeId } from './transport.ts'

/** A copyset that reaches twice this size is halved. One that is two below it is dissolved. */
export const copysetSize = 6
/** Differences in fill below this part of the mean are left alone. */
const tolerance = 0.05

type Member = Pick<PlacementNode, 'nodeId' | 'locality'>

/** The failure domain above the host. */
function domainOf({ locality }: Member): string {
  const tiers = Object.entries(locality)
  const host = tiers.findIndex(([tier]) => tier === 'host')
  return `${host < 0 ? tiers : tiers.slice(0, host)}`
}

/** Fits the copysets to the storage nodes with few changes, because each one moves replicas. A small cluster has none. */
export function assignCopysets(before: readonly (readonly NodeId[])[], nodes: readonly Member[]): NodeId[][] {
  const domains = new Map(nodes.map((node) => [node.nodeId, domainOf(node)]))
  const kept = before.map((set) => set.filter((node) => domains.has(node)))
  const sets = kept.filter((set) => set.length > copysetSize - 2)
  const placed = new Set(sets.flat())
  for (const node of [...domains.keys()].filter((one) => !placed.has(one)).sort((a, b) => a - b)) {
    if (sets.length === 0) sets.push([])
    // Growing the largest one means that only one copyset at a time is halved.
    const set = sets.find(({ length }) => length < copysetSize) ?? sets.reduce((a, b) => (b.length > a.length ? b : a))
    if (set.push(node) < 2 * copysetSize) continue
    const all = set
      .splice(0)
      .sort((a, b) => Buffer.compare(Buffer.from(domains.get(a)!), Buffer.from(domains.get(b)!)) || a - b)
    set.push(...all.filter((_, i) => i % 2 === 0))
    sets.push(all.filter((_, i) => i % 2 === 1))
  }
  spreadOverDomains(sets, domains)
  return sets.length < 2 ? [] : sets.map((set) => set.sort((a, b) => a - b))
}

/** Swaps nodes until no swap gives a copyset more of the three failure domains that it needs. */
function spreadOverDomains(sets: NodeId[][], domains: ReadonlyMap<NodeId, string>): void {
  const spread = (set: readonly NodeId[]): number => Math.min(3, new Set(set.map((node) => domains.get(node))).size)
  const best = spread([...domains.keys()])
  for (const set of sets)
    for (const other of sets)
      for (let pair = 0; other !== set && spread(set) < best && pair < set.length * other.length; pair++) {
        const [i, k] = [pair % set.length, Math.floor(pair / set.length)]
        const gains = spread(set.with(i, other[k])) > spread(set) && spread(other.with(k, set[i])) >= spread(other)
        if (gains) [set[i], other[k]] = [other[k], set[i]]
      }
}

/**
 * Moves leases from the fullest copyset to the emptiest, each with one replica. `Placement.rebalance` then brings the others.
 * @param partitions all of them, since each counts toward its copyset's fill
 */
export function copysetMigrations<Partition extends PlacedPartition>(
  placement: Placement,
  nodes: readonly PlacementNode[],
  partitions: readonly Partition[],
  isMovable: (partition: Partition) => boolean,
): Move[] {
  const homeOf = ({ leader = 0 }: PlacedPartition): number | undefined => placement.node(leader)?.copyset
  const homed = Map.groupBy(partitions, homeOf)
  const weightOf = (partition: PlacedPartition): number => placement.weight(partition) * partition.wanted
  const sets = [...Map.groupBy(nodes, ({ copyset }) => copyset)].flatMap(([id, members]) => {
    const targets = members.filter((node) => placement.takesReplicas(node))
    const size = targets.reduce((sum, node) => sum + placement.relativeCapacity(node), 0)
    const own = homed.get(id) ?? []
    const weight = own.reduce((sum, partition) => sum + weightOf(partition), 0)
    // A copyset with a node down is repaired first.
    return id === undefined || targets.length < members.length
      ? []
      : { targets, size, weight, movable: own.filter(isMovable), moves: 0 }
  })
  const total = (of: 'weight' | 'size'): number => sets.reduce((sum, set) => sum + set[of], 0)
  const margin = (tolerance * total('weight')) / total('size')
  const moves: Move[] = []
  for (;;) {
    const open = sets.filter((set) => set.moves < copysetSize).sort((a, b) => a.weight / a.size - b.weight / b.size)
    const [to, from] = [open[0], open.findLast(({ movable }) => movable.length > 0)]
    if (from === undefined || from === to || from.weight / from.size - to.weight / to.size <= margin) return moves
    const partition = from.movable.pop()!
    const weight = weightOf(partition)
    // The margin over half the weight keeps the move from being worth reversing.
    if ((from.weight - 0.6 * weight) / from.size <= (to.weight + 0.6 * weight) / to.size) continue
    const move = placement.moveToAny(partition, to.targets)
    if (move === undefined) continue
    moves.push(move)
    from.weight -= weight
    to.weight += weight
    from.moves++
    to.moves++
  }
}
