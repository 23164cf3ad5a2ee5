/** Decides where leases go and which hot partitions split. Pure, like placement.ts. */
import { CommitAffinity, type CommittingPartition } from './commit-affinity.ts'
import { cpuWeights } from './cpu-weights.ts'
import type { Move, PlacedPartition, Placement, PlacementNode } from './placement.ts'
import type { NodeId } from './transport.ts'

export interface LedPartition extends PlacedPartition, Omit<CommittingPartition, 'leader'> {
  readonly leader: NodeId
  /** Requests per second, and the same by gateway node. */
  readonly load: number
  readonly origins: readonly (readonly [node: NodeId, load: number])[]
  /** The part of the load that moves with the lease: all but the reads that nodes serve from their own replicas. */
  readonly leaseLoad: number
  /** Seconds since its lease or span last changed, and since it last split. */
  readonly age: number
  readonly spanAge: number
  /** Whether its leaseholder knows a key that halves the load, and whether commits straddle that key. */
  readonly divisible?: 'clean' | 'straddled'
}

export type LeaseAction =
  | { readonly kind: 'transfer'; readonly partition: number; readonly to: NodeId; readonly reason: string }
  | { readonly kind: 'split'; readonly partition: number }
  /** Makes room for a later transfer. */
  | { readonly kind: 'move'; readonly move: Move }

export interface BalanceRules {
  /** Below this many requests per second in total, nothing splits by load. 0 turns such splits off. */
  readonly splitLoad: number
  /** False while an earlier attempt to even out load is being undone. */
  readonly relieves: boolean
  readonly movesReplicas: boolean
  /** Whether this planner may move a lease between two nodes. */
  readonly allows: (from: PlacementNode, to: PlacementNode) => boolean
}

/** A node counts as overloaded above this multiple of the mean. */
const overload = 1.12
/** Lighter loads are noise. Requests per second. */
export const idleLoad = 10
/** Seconds for which a lease stays after any change, and an idle lease after a split. */
const busyRest = 5
const idleRest = 20
/** A split or move for load gains little unless this share of the partition's load moves with the lease. */
const movingShare = 0.25
/** A lease follows a region that sends this share of the requests. */
const dominantShare = 0.6

export function takesLeases(node: PlacementNode | undefined): node is PlacementNode {
  return node?.state === 'alive' && node.full !== true && node.unsettled !== true && node.shuns === undefined
}

export class LeaseBalance {
  readonly #placement: Placement
  readonly #partitions: readonly LedPartition[]
  readonly #nodes: readonly PlacementNode[]
  readonly #loads = new Map<NodeId, number>()
  readonly #weights: ReadonlyMap<NodeId, number>
  readonly #counts = new Map<NodeId, number>()
  readonly #taken = new Set<number>()
  readonly #affinity: CommitAffinity

  /** @param nodes those to balance. Leases on other nodes are ignored. */
  constructor(placement: Placement, nodes: readonly PlacementNode[], partitions: readonly LedPartition[]) {
    this.#placement = placement
    this.#nodes = nodes
    this.#weights = cpuWeights(nodes.filter(takesLeases))
    this.#affinity = new CommitAffinity(partitions)
    const ids = new Set(nodes.map(({ nodeId }) => nodeId))
    this.#partitions = partitions.filter(({ leader }) => ids.has(leader))
    for (const partition of this.#partitions) this.#account(partition.leader, partition, 1)
  }

  get meanLoad(): number {
    return this.#mean(this.#loads)
  }

  /** Leases that are on unsuitable nodes, or far from most of their clients. */
  misplaced(followsClients: boolean): LeaseAction[] {
    return this.#partitions.flatMap((partition) => {
      const leader = this.#placement.node(partition.leader)!
      const evicted = leader.shuns !== undefined
      const region = followsClients && partition.age >= busyRest ? this.#clientRegion(partition) : undefined
      if (!evicted && (region === undefined || region === leader.locality.region)) return []
      const targets = this.#followers(partition).filter((node) => evicted || node.locality.region === region)
      const to = least(targets, ({ nodeId }) => this.#load(nodeId) + this.#count(nodeId))
      if (to !== undefined) return this.#transfer(partition, to, evicted ? 'unsuitable node' : 'clients')
      if (evicted) return []
      return (
        this.#makeWay(
          partition,
          this.#nodes.filter((node) => node.locality.region === region),
        ) ?? []
      )
    })
  }

  /** Gathers the leases of partitions that commit together, relieves overloaded nodes, and evens out idle leases. */
  balance(rules: BalanceRules): LeaseAction[] {
    const mean = this.meanLoad
    const meanCount = this.#mean(this.#counts)
    const actions = this.#partitions.flatMap((partition) => this.#gather(partition, mean, rules) ?? [])
    const led = Map.groupBy(this.#partitions, ({ leader }) => leader)
    const busiest = this.#nodes.toSorted((a, b) => this.#load(b.nodeId) - this.#load(a.nodeId))
    for (const from of busiest) {
      const own = (led.get(from.nodeId) ?? []).filter(({ id }) => !this.#taken.has(id))
      const load = this.#load(from.nodeId)
      // The square root allows for the noise in counting random arrivals.
      if (rules.relieves && load > mean * overload + Math.sqrt(mean) && load > 5 * idleLoad)
        actions.push(...this.#relieve(from, own, mean, rules))
      actions.push(...this.#evenOut(from, own, meanCount, rules))
    }
    return actions
  }

  #gather(partition: LedPartition, mean: number, rules: BalanceRules): LeaseAction | undefined {
    if (partition.fixed || partition.age < busyRest) return undefined
    const from = this.#placement.node(partition.leader)!
    const gain = ({ nodeId }: PlacementNode): number => this.#affinity.gain(partition, nodeId)
    const targets = this.#followers(partition).filter(
      (to) =>
        gain(to) > 0 &&
        rules.allows(from, to) &&
        this.#staysNearClients(partition, from, to) &&
        (!this.#canSpreadWrites(partition) || this.#load(to.nodeId, partition.load) <= mean * overload),
    )
    const to = least(targets, (node) => -gain(node))
    return to && this.#transfer(partition, to, 'commits')
  }

  /** In a smaller cluster nearly every node applies every write, so commits across leaders only add work. */
  #canSpreadWrites({ wanted }: LedPartition): boolean {
    return this.#nodes.length > wanted + 1
  }

  #staysNearClients(partition: LedPartition, from: PlacementNode, { locality }: PlacementNode): boolean {
    const region = this.#clientRegion(partition)
    return region === undefined || locality.region === region || locality.region === from.locality.region
  }

  #relieve(from: PlacementNode, own: readonly LedPartition[], mean: number, rules: BalanceRules): LeaseAction[] {
    const rested = own
      .filter(({ age, load, leaseLoad }) => age >= busyRest && load >= idleLoad && leaseLoad >= load * movingShare)
      .sort((a, b) => b.load - a.load)
    const total = mean * this.#nodes.length
    const splits = rested.filter(
      (partition) =>
        rules.splitLoad > 0 &&
        total >= rules.splitLoad &&
        partition.load > mean / 6 &&
        (partition.divisible === 'clean' || (partition.divisible === 'straddled' && this.#canSpreadWrites(partition))),
    )
    const actions: LeaseAction[] = []
    for (const partition of rested) {
      if (this.#load(from.nodeId) <= mean * overload) break
      const isCoarse = partition.load > mean * 0.6 && splits.includes(partition)
      const action = isCoarse ? this.#split(partition) : this.#shed(from, partition, mean, rules)
      if (action !== undefined) actions.push(action)
    }
    return actions.length === 0 && splits.length > 0 ? [this.#split(splits[0])] : actions
  }

  #shed(from: PlacementNode, partition: LedPartition, mean: number, rules: BalanceRules): LeaseAction | undefined {
    if (partition.fixed) return undefined
    // The margin keeps noise from moving the lease back.
    const helps = (to: PlacementNode): boolean =>
      rules.allows(from, to) &&
      this.#staysNearClients(partition, from, to) &&
      (this.#canSpreadWrites(partition) || this.#affinity.gain(partition, to.nodeId) >= 0) &&
      this.#load(to.nodeId, partition.load) < this.#load(from.nodeId) - mean / 10
    const follower = least(this.#followers(partition).filter(helps), ({ nodeId }) => this.#load(nodeId))
    const isLight = ({ nodeId }: PlacementNode): boolean => this.#load(nodeId, partition.load) <= mean * overload
    if (follower !== undefined && isLight(follower)) return this.#transfer(partition, follower, 'load')
    const others = rules.movesReplicas ? this.#nodes.filter((node) => helps(node) && isLight(node)) : []
    return this.#makeWay(partition, others) ?? (follower && this.#transfer(partition, follower, 'load'))
  }

  #evenOut(from: PlacementNode, own: readonly LedPartition[], mean: number, rules: BalanceRules): LeaseAction[] {
    const actions: LeaseAction[] = []
    for (const partition of own) {
      const count = this.#count(from.nodeId)
      if (partition.fixed || partition.age < busyRest || partition.spanAge < idleRest || partition.load >= idleLoad)
        continue
      const targets = this.#followers(partition).filter(
        (to) => rules.allows(from, to) && this.#affinity.gain(partition, to.nodeId) >= 0,
      )
      const to = least(targets, ({ nodeId }) => this.#count(nodeId))
      if (to !== undefined && this.#count(to.nodeId) <= count - Math.max(2, mean / 10))
        actions.push(this.#transfer(partition, to, 'count'))
    }
    return actions
  }

  /** Moves a follower to the least loaded of the nodes that can take it, and counts the load as moved. */
  #makeWay(partition: LedPartition, nodes: readonly PlacementNode[]): LeaseAction | undefined {
    for (const to of nodes.filter(takesLeases).sort((a, b) => this.#load(a.nodeId) - this.#load(b.nodeId))) {
      const move = this.#placement.moveTo(partition, to.nodeId)
      if (move === undefined) continue
      this.#transfer(partition, to, '')
      return { kind: 'move', move }
    }
    return undefined
  }

  #clientRegion({ load, origins }: LedPartition): string | undefined {
    if (load < idleLoad) return undefined
    for (const [region, sources] of Map.groupBy(origins, ([node]) => this.#placement.node(node)?.locality.region))
      if (sources.reduce((sum, [, rate]) => sum + rate, 0) >= load * dominantShare) return region
    return undefined
  }

  #followers({ replicas, leader }: LedPartition): PlacementNode[] {
    return this.#nodes.filter((node) => node.nodeId !== leader && replicas.includes(node.nodeId) && takesLeases(node))
  }

  #split({ id }: LedPartition): LeaseAction {
    this.#taken.add(id)
    return { kind: 'split', partition: id }
  }

  #transfer(partition: LedPartition, { nodeId: to }: PlacementNode, reason: string): LeaseAction {
    this.#taken.add(partition.id)
    this.#account(partition.leader, partition, -1)
    this.#account(to, partition, 1)
    this.#affinity.noteMove(partition.id, to)
    return { kind: 'transfer', partition: partition.id, to, reason }
  }

  #account(node: NodeId, { load }: LedPartition, sign: 1 | -1): void {
    this.#loads.set(node, (this.#loads.get(node) ?? 0) + sign * load)
    this.#counts.set(node, this.#count(node) + sign)
  }

  /** The load that would keep an average node as busy. */
  #load(node: NodeId, added = 0): number {
    return ((this.#loads.get(node) ?? 0) + added) / (this.#weights.get(node) ?? 1)
  }

  #count(node: NodeId): number {
    return this.#counts.get(node) ?? 0
  }

  #mean(values: ReadonlyMap<NodeId, number>): number {
    return [...values.values()].reduce((a, b) => a + b, 0) / Math.max(1, this.#nodes.filter(takesLeases).length)
  }
}

function least<T>(items: readonly T[], score: (item: T) => number): T | undefined {
  return items.reduce<T | undefined>(
    (best, one) => (best === undefined || score(one) < score(best) ? one : best),
    undefined,
  )
}
