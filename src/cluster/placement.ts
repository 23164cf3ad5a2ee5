/**
 * Where replicas go. Pure: the nodes, the replicas and the rules in, decisions out, the same for the same input.
 *
 *   never        two replicas of a partition on one host, or one outside the partition's regions
 *   first        spread over places that fail independently (locality.ts)
 *   then         within the leaseholder's copyset (copysets.ts)
 *   then         an even share of each disk, little load, reliable nodes, low node ids
 *
 * Not here: carrying decisions out (replication/), measuring load (node/).
 */
import { distance, diversity, type Locality } from './locality.ts'
import type { MemberState } from './member.ts'
import type { NodeId } from './transport.ts'

export interface PlacementNode {
  readonly nodeId: NodeId
  readonly state: MemberState
  /** Where its peers reach it; names the machine when the locality does not. */
  readonly host: string
  readonly locality: Locality
  /** Overrides `machineOf`, for a locality with an inferred region. */
  readonly machine?: string
  /** How many replicas it has. */
  readonly replicas: number
  /** How busy it is, 0 to 1. */
  readonly load: number
  /** The speed of one core. Without it, or with 0, it counts as average. */
  readonly cpuRating?: number
  /** How often it has failed lately, 0 to 1. */
  readonly unreliability?: number
  /** True when its disk is too full for more. */
  readonly full?: boolean
  /** The bytes of its replicas, and the size of its disk. Without a capacity it counts as average. */
  readonly bytes?: number
  readonly capacity?: number
  /** It is a proposal or out of sync: it keeps what it has and gets nothing new. */
  readonly unsettled?: boolean
  /** What its role, unreliability or full disk moves off it. Replicas imply leases. */
  readonly shuns?: 'leases' | 'replicas'
  /** Undefined in a small cluster. */
  readonly copyset?: number
}

export interface PlacedPartition {
  readonly id: number
  /** The nodes that have a replica. */
  readonly replicas: readonly NodeId[]
  /** How many replicas it is to have. */
  readonly wanted: number
  readonly bytes?: number
  /** How many co-located partitions move with it. `bytes` includes theirs. */
  readonly colocated?: number
  readonly leader?: NodeId
  /** Requests per second. Balancing the disks never moves a busy leaseholder. */
  readonly load?: number
  /** Its lease is not moved for balance. */
  readonly fixed?: boolean
  readonly regions?: readonly string[]
}

export interface PlacementRules {
  /** Several nodes of one host count as independent: for demos and tests on one machine. */
  readonly allowSameHost?: boolean
  /** Fills nodes in the order of their ids instead of evenly. */
  readonly fillsInOrder?: boolean
  /** An empty replica weighs as much as this many bytes. Default 4 MiB. */
  readonly replicaBytes?: number
}

export interface Move {
  readonly partition: number
  /** Gains a replica; undefined: nothing is added. */
  readonly add: NodeId | undefined
  /** Loses one; undefined: nothing is removed. */
  readonly remove: NodeId | undefined
}

export type MoveFilter = (from: PlacementNode, to: PlacementNode, required: boolean) => boolean

/** Differences in fill below this part of the mean are left alone. */
const tolerance = 0.05
/** When filling in order, a node gets replicas up to the first share of its disk and sheds them above the second. */
const fillTarget = 0.7
const fillLimit = 0.8
export const busyLoad = 10
/** Less than any difference in the distance between localities. */
const homeBonus = 1e-6

/** Whether a node may be given replicas. */
function takesReplicas(node: PlacementNode): boolean {
  return node.state === 'alive' && node.full !== true && node.unsettled !== true && node.shuns !== 'replicas'
}

/** Whether a replica on it will be there for long: it is not dead, gone or on its way out. */
function keepsReplicas(node: PlacementNode | undefined): boolean {
  return node !== undefined && (node.state === 'alive' || node.state === 'suspect' || node.state === 'joining')
}

/** The node as it will be once it has joined, caught up or refuted a suspicion. */
export function asReady<T extends PlacementNode>(node: T): T {
  return keepsReplicas(node) ? { ...node, state: 'alive', unsettled: false } : node
}

function inRegions(node: PlacementNode, regions: readonly string[] | undefined): boolean {
  return regions === undefined || regions.includes(node.locality.region)
}

/** The machine of a node. Nodes on loopback addresses share one unless their localities name different hosts. */
export function machineOf(node: Pick<PlacementNode, 'host' | 'locality'>): string {
  if (node.locality.host !== undefined) return `locality ${formatPlace(node.locality)}`
  return /^(127\.|localhost$|::1$)/i.test(node.host) ? 'loopback' : `address ${node.host.toLowerCase()}`
}

/** All tiers down to the host: the same host name in two zones is two hosts. */
function formatPlace(locality: Locality): string {
  const tiers = Object.entries(locality)
  const end = tiers.findIndex(([tier]) => tier === 'host') + 1
  return tiers
    .slice(0, end)
    .map(([tier, value]) => `${tier}=${value}`)
    .join(',')
}

export class Placement {
  readonly #nodes: ReadonlyMap<NodeId, PlacementNode>
  readonly #rules: PlacementRules
  readonly #targets: readonly PlacementNode[]
  readonly #machines = new Map<NodeId, string>()
  readonly #meanCapacity: number
  /** Changes of each node's weight by what was decided here already. */
  readonly #planned = new Map<NodeId, number>()

  constructor(nodes: readonly PlacementNode[], rules: PlacementRules = {}) {
    this.#nodes = new Map([...nodes].sort((a, b) => a.nodeId - b.nodeId).map((node) => [node.nodeId, node]))
    this.#rules = rules
    this.#targets = [...this.#nodes.values()].filter(takesReplicas)
    for (const node of nodes)
      this.#machines.set(node.nodeId, rules.allowSameHost ? `${node.nodeId}` : (node.machine ?? machineOf(node)))
    const capacities = this.#targets.flatMap(({ capacity }) => capacity ?? [])
    this.#meanCapacity = capacities.reduce((a, b) => a + b, 0) / capacities.length || 1
  }

  node(id: NodeId): PlacementNode | undefined {
    return this.#nodes.get(id)
  }

  /** Counts a move in flight as done. */
  expect(move: Move, partition: PlacedPartition | undefined): void {
    if (partition !== undefined) this.#plan(move, partition)
  }

  /** The node, other than `except`, for one more replica beside those given; undefined when no node may have it. */
  chooseTarget(
    beside: readonly NodeId[],
    except?: NodeId,
    partition: Partial<PlacedPartition> = {},
  ): NodeId | undefined {
    const present = beside.flatMap((node) => this.#nodes.get(node) ?? [])
    const free = this.#targets.filter((node) => node.nodeId !== except && this.#admits(node, beside, partition))
    const home = this.#homeOf(partition) ?? present[0]?.copyset
    const apart = (node: PlacementNode): number =>
      present.reduce((sum, { locality }) => sum + distance(node.locality, locality), 0)
    return this.#best(free, (node) => apart(node) + (home !== undefined && node.copyset === home ? homeBonus : 0))
  }

  #homeOf({ leader = 0 }: Partial<PlacedPartition>): number | undefined {
    return this.#nodes.get(leader)?.copyset
  }

  /** A move of a follower to the emptiest of some nodes that keeps the partition's spread. */
  moveToAny(partition: PlacedPartition, nodes: readonly PlacementNode[]): Move | undefined {
    for (const { nodeId } of nodes.toSorted((a, b) => this.#burden(a) - this.#burden(b))) {
      const move = this.moveTo(partition, nodeId)
      if (move !== undefined) return move
    }
    return undefined
  }

  takesReplicas(node: PlacementNode): boolean {
    return takesReplicas(node)
  }

  /** 1 for a disk of average size. */
  relativeCapacity({ capacity = this.#meanCapacity }: PlacementNode): number {
    return capacity / this.#meanCapacity
  }

  /** A move of a follower to the node that keeps the partition's spread, if there is one. */
  moveTo(partition: PlacedPartition, add: NodeId): Move | undefined {
    const { id, replicas, leader } = partition
    const to = this.#nodes.get(add)!
    if (!takesReplicas(to) || replicas.includes(add) || this.#good(replicas).length < replicas.length) return undefined
    const nodes = replicas.map((node) => this.#nodes.get(node)!)
    const fits = (from: PlacementNode): boolean =>
      this.#admits(
        to,
        replicas.filter((node) => node !== from.nodeId),
        partition,
      ) && this.#spread([...nodes.filter((node) => node !== from), to]) >= this.#spread(nodes) - 1e-9
    // The leader goes only if no follower can.
    const order = (node: PlacementNode): number => (node.nodeId === leader ? -1 : this.#fill(node))
    const [from] = nodes.filter(fits).sort((a, b) => order(b) - order(a))
    return from && this.#plan({ partition: id, add, remove: from.nodeId }, partition)
  }

  /** The next move toward having the replicas on exactly these nodes. */
  toward(partition: PlacedPartition, wanted: readonly NodeId[]): Move | undefined {
    const { id, replicas, leader } = partition
    const add = wanted.find((node) => !replicas.includes(node))
    const extra = replicas.filter((node) => !wanted.includes(node))
    const remove =
      extra.find((node) => !keepsReplicas(this.#nodes.get(node))) ?? extra.find((node) => node !== leader) ?? extra[0]
    const to = add === undefined ? undefined : this.#nodes.get(add)
    if (add === undefined ? remove === undefined : to === undefined || !takesReplicas(to)) return undefined
    return this.#plan({ partition: id, add, remove }, partition)
  }

  /** Why the partition cannot have the replicas that it should, if that is so. */
  obstacle({ wanted, regions, replicas }: PlacedPartition): string | undefined {
    const suitable = [...this.#nodes.values()].filter(
      (node) =>
        inRegions(node, regions) && (takesReplicas(node) || (keepsReplicas(node) && replicas.includes(node.nodeId))),
    )
    const hosts = new Set(suitable.map(({ nodeId }) => this.#machines.get(nodeId))).size
    if (hosts >= wanted) return undefined
    const where =
      regions === undefined ? '' : ` in ${regions.length === 1 ? 'region' : 'regions'} ${regions.join(', ')}`
    return `${wanted} replicas need ${wanted} storage hosts with free space${where}, but there ${hosts === 1 ? 'is' : 'are'} ${hosts}`
  }

  /**
   * The replica to give up when there is one too many: first one on a node that is gone or going, then one that shares a
   * host, then the one whose loss leaves the rest spread best, on the node with the most to carry.
   */
  chooseRemoval(
    replicas: readonly NodeId[],
    keep: readonly NodeId[] = [],
    regions?: readonly string[],
  ): NodeId | undefined {
    const candidates = replicas.filter((node) => !keep.includes(node))
    const lost = candidates.find((node) => !keepsReplicas(this.#nodes.get(node)))
    if (lost !== undefined) return lost
    const nodes = candidates.map((node) => this.#nodes.get(node)!)
    const misplaced = nodes.filter((node) => this.#isMisplaced(node, replicas, regions))
    const from = misplaced.length > 0 ? misplaced : nodes
    const rest = (node: PlacementNode) =>
      replicas.flatMap((other) => (other === node.nodeId ? [] : (this.#nodes.get(other) ?? [])))
    let worst: PlacementNode | undefined
    for (const node of from) {
      const gain = worst === undefined ? 1 : this.#spread(rest(node)) - this.#spread(rest(worst))
      if (gain > 1e-9 || (Math.abs(gain) <= 1e-9 && this.#lighter(worst!, node))) worst = node
    }
    return worst?.nodeId
  }

  /**
   * Replacements for replicas on nodes that are dead, gone or draining, replicas that are missing or too many. A replica
   * is removed only together with an addition or when enough others are left. At most `limit`, those partitions first
   * that have the fewest good replicas.
   */
  repairs(partitions: readonly PlacedPartition[], limit: number): Move[] {
    const urgent = partitions
      .map((partition) => ({ partition, good: this.#good(partition.replicas) }))
      .filter(({ partition, good }) => good.length !== partition.wanted || good.length !== partition.replicas.length)
      .sort((a, b) => a.good.length - b.good.length || a.partition.id - b.partition.id)
    const moves: Move[] = []
    for (const { partition, good } of urgent) {
      if (moves.length >= limit) break
      const move = this.#repair(partition, good)
      if (move !== undefined) moves.push(this.#plan(move, partition))
    }
    return moves
  }

  /**
   * Moves that even the disks out, take replicas off unsuitable nodes or spread a partition better, at most `limit`, at most one per
   * partition. Partitions that need repair are left alone.
   * @param allows whether a move between two nodes is this planner's business. `required` marks one that a rule demands.
   */
  rebalance(partitions: readonly PlacedPartition[], limit: number, allows: MoveFilter = () => true): Move[] {
    const moves: Move[] = []
    const mean = this.#meanFill()
    for (const partition of [...partitions].sort((a, b) => (b.bytes ?? 0) - (a.bytes ?? 0) || a.id - b.id)) {
      if (moves.length >= limit) break
      if (this.#good(partition.replicas).length !== partition.replicas.length) continue
      if (partition.replicas.length !== partition.wanted) continue
      const move = this.#improve(partition, mean, allows)
      if (move !== undefined) moves.push(this.#plan(move, partition))
    }
    return moves
  }

  /**
   * What stands against taking a node out of the cluster for good, as sentences; none: it can go. It cannot while it
   * has the only copy of something, while others are so few that a majority would be lost, or while there is no other
   * node for a replica it has.
   */
  decommissionProblems(leaving: NodeId, partitions: readonly PlacedPartition[]): string[] {
    const problems: string[] = []
    for (const partition of partitions) {
      const { id, replicas, wanted } = partition
      if (!replicas.includes(leaving)) continue
      const others = replicas.filter((node) => node !== leaving)
      const live = others.filter((node) => keepsReplicas(this.#nodes.get(node)))
      const target = this.chooseTarget(others, leaving, partition)
      const dead = !keepsReplicas(this.#nodes.get(leaving)) && this.#nodes.get(leaving)?.state !== 'draining'
      const voters = live.length + (dead ? 0 : 1)
      if (voters <= replicas.length / 2) {
        problems.push(`partition ${id} has lost its majority: ${voters} of ${replicas.length} replicas are live`)
      } else if (others.length === 0 && target === undefined) {
        problems.push(`partition ${id} has its only replica on node ${leaving}, and no other node can take it`)
      } else if (live.length < wanted && target === undefined) {
        problems.push(
          `partition ${id} needs ${wanted} replicas, and no other node can take the replica on node ${leaving}`,
        )
      }
    }
    return problems
  }

  #good(replicas: readonly NodeId[]): NodeId[] {
    return replicas.filter((node) => keepsReplicas(this.#nodes.get(node)))
  }

  #repair(partition: PlacedPartition, good: readonly NodeId[]): Move | undefined {
    const { id, replicas, wanted, regions } = partition
    const lost = replicas.find((node) => !good.includes(node))
    // A draining node still holds its copy and counts for the majority; a replacement comes before it goes.
    if (good.length < wanted) {
      const add = this.chooseTarget(good, undefined, partition)
      if (add === undefined) return undefined
      return { partition: id, add, remove: replicas.length >= wanted ? lost : undefined }
    }
    const remove = lost ?? this.chooseRemoval(replicas, [], regions)
    return replicas.length > wanted && remove !== undefined ? { partition: id, add: undefined, remove } : undefined
  }

  #improve(partition: PlacedPartition, mean: number, allows: MoveFilter): Move | undefined {
    const { id, replicas, regions, leader, load = 0, fixed } = partition
    const nodes = replicas.map((node) => this.#nodes.get(node)!)
    const now = this.#spread(nodes)
    const misplaced = nodes.filter((node) => this.#isMisplaced(node, replicas, regions))
    const home = this.#homeOf(partition)
    const hasStrays = home !== undefined && nodes.some(({ copyset }) => copyset !== home)
    let best: { move: Move; gain: number; relief: number } | undefined
    for (const from of misplaced.length > 0 ? misplaced : nodes) {
      const rest = replicas.filter((node) => node !== from.nodeId)
      const add = this.chooseTarget(rest, from.nodeId, partition)
      if (add === undefined) continue
      const to = this.#nodes.get(add)!
      const gain = this.#spread([...nodes.filter((node) => node !== from), to]) - now
      // The margin over half the weight keeps the move from being worth reversing.
      const margin = 0.6 * this.weight(partition)
      const relief = this.#fill(from, -margin) - this.#fill(to, margin)
      const uneven = this.#rules.fillsInOrder
        ? this.#diskShare(from) > fillLimit && this.#diskShare(to) < fillTarget
        : relief > 0 && Math.max(this.#fill(from) - mean, mean - this.#fill(to)) > mean * tolerance
      const isHome = home === undefined || to.copyset === home
      const isStray = home !== undefined && from.copyset !== home
      const evens = isStray || (uneven && !(from.nodeId === leader && (fixed || load >= busyLoad)))
      // A leaseholder that moved before its strays would hand its lease to one of them.
      const wanted = gain > 1e-9 || (gain > -1e-9 && isHome && evens && (isStray || !hasStrays))
      if (!(wanted || misplaced.length > 0) || !allows(from, to, misplaced.length > 0)) continue
      if (best === undefined || gain > best.gain + 1e-9 || (gain > best.gain - 1e-9 && relief > best.relief)) {
        best = { move: { partition: id, add, remove: from.nodeId }, gain, relief }
      }
    }
    return best?.move
  }

  #admits(node: PlacementNode, beside: readonly NodeId[], { regions, bytes = 0 }: Partial<PlacedPartition>): boolean {
    const machine = this.#machines.get(node.nodeId)
    const fits = (node.bytes ?? 0) + bytes < (node.capacity ?? Number.POSITIVE_INFINITY) * 0.9
    return fits && inRegions(node, regions) && !beside.some((other) => this.#machines.get(other) === machine)
  }

  #isMisplaced(node: PlacementNode, replicas: readonly NodeId[], regions: readonly string[] | undefined): boolean {
    const machine = this.#machines.get(node.nodeId)
    const sharesHost = replicas.some((other) => other !== node.nodeId && this.#machines.get(other) === machine)
    return sharesHost || node.shuns === 'replicas' || !inRegions(node, regions)
  }

  #plan(move: Move, partition: PlacedPartition): Move {
    const weight = this.weight(partition)
    if (move.add !== undefined) this.#planned.set(move.add, (this.#planned.get(move.add) ?? 0) + weight)
    if (move.remove !== undefined) this.#planned.set(move.remove, (this.#planned.get(move.remove) ?? 0) - weight)
    return move
  }

  get #replicaBytes(): number {
    return this.#rules.replicaBytes ?? 4 << 20
  }

  /** In empty replicas. */
  weight({ bytes = 0, colocated = 0 }: PlacedPartition): number {
    return 1 + colocated + bytes / this.#replicaBytes
  }

  /** The weight of a node's replicas, scaled to a disk of average size. */
  #fill({ nodeId, replicas, bytes = 0, capacity = this.#meanCapacity }: PlacementNode, more = 0): number {
    const weight = replicas + bytes / this.#replicaBytes + (this.#planned.get(nodeId) ?? 0) + more
    return (weight * this.#meanCapacity) / capacity
  }

  #diskShare({ nodeId, bytes = 0, capacity = Number.POSITIVE_INFINITY }: PlacementNode): number {
    return (bytes + (this.#planned.get(nodeId) ?? 0) * this.#replicaBytes) / capacity
  }

  #meanFill(): number {
    const weighted = this.#targets.map((node) => this.#fill(node) * (node.capacity ?? this.#meanCapacity))
    return weighted.reduce((a, b) => a + b, 0) / this.#meanCapacity / Math.max(1, weighted.length)
  }

  /** How independently the nodes fail. */
  #spread(nodes: readonly PlacementNode[]): number {
    return diversity(nodes.map((node) => node.locality))
  }

  #best(nodes: readonly PlacementNode[], score: (node: PlacementNode) => number): NodeId | undefined {
    let best: PlacementNode | undefined
    let bestScore = 0
    for (const node of nodes) {
      const own = score(node)
      if (best === undefined || own > bestScore + 1e-9 || (own > bestScore - 1e-9 && this.#lighter(node, best))) {
        best = node
        bestScore = own
      }
    }
    return best?.nodeId
  }

  /** Whether the first has less to carry than the second; unreliable nodes count as laden. */
  #lighter(a: PlacementNode, b: PlacementNode): boolean {
    return this.#burden(a) < this.#burden(b) - 1e-9
  }

  #burden(node: PlacementNode): number {
    if (this.#rules.fillsInOrder) return this.#diskShare(node) < fillTarget ? -1 / node.nodeId : this.#diskShare(node)
    return this.#fill(node, 0.5) * (1 + node.load / 10 + 2 * (node.unreliability ?? 0))
  }
}
