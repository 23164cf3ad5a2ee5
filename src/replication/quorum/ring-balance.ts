/**
 * Assigns ranges to nodes. Replicas of a range go to different regions, zones and hosts where possible. Within that
 * constraint, shares are proportional to weights, and as few replicas as possible move.
 */
import { distance, type NodeId } from '../../cluster/index.ts'
import { rangeCount } from './keys.ts'
import type { ReplicaSets, RingNode, RingState } from './ring.ts'

const epsilon = 1e-9

/** Returns the first ring for a replica count. */
export function firstRing(replicas: number, nodes: readonly RingNode[]): RingState {
  return { replicas, epoch: 1, nodes, owners: balance(nodes, replicas, undefined) }
}

/** Returns the ring that starts moving towards a new set of nodes, replacing any unfinished move. */
export function movingRing(state: RingState, nodes: readonly RingNode[]): RingState {
  const { replicas, fork, epoch, owners, next } = state
  return { ...state, epoch: epoch + 1, nodes, next: balance(nodes, fork?.count ?? replicas, next ?? owners) }
}

/** Returns the ring that a table has left. The new epoch fences the requests that still route the table by it. */
export function forkedRing({ forks = [], ...state }: RingState, table: number): RingState {
  const ring = { ...state, epoch: state.epoch + 1 }
  return {
    ...ring,
    forks: [...forks, { ...ring, replicas: table, fork: { parent: ring.replicas, count: ring.replicas } }],
  }
}

/** Returns the stable ring after a move. */
export function settledRing({ epoch, nodes, next, ...state }: RingState): RingState {
  return { ...state, epoch: epoch + 1, nodes: nodes.filter(({ weight }) => weight > 0), owners: next! }
}

export function balance(all: readonly RingNode[], replicas: number, current: ReplicaSets | undefined): NodeId[][] {
  const nodes = all.filter(({ weight }) => weight > 0)
  const assignment = new Assignment(nodes, current)
  assignment.fill(Math.min(replicas, nodes.length))
  assignment.spread()
  assignment.level()
  return assignment.sets.map((set) => set.map((i) => nodes[i].id).sort((a, b) => a - b))
}

/** Refers to nodes by their position in the list. */
class Assignment {
  readonly sets: number[][]
  readonly #weights: readonly number[]
  readonly #loads: number[]
  /** The share of locality tiers that two nodes have in common. */
  readonly #shared: readonly (readonly number[])[]
  #cursor = 0

  constructor(nodes: readonly RingNode[], current: ReplicaSets | undefined) {
    const positions = new Map(nodes.map(({ id }, i) => [id, i]))
    this.sets = Array.from({ length: rangeCount }, (_, range) =>
      (current?.[range] ?? []).flatMap((id) => positions.get(id) ?? []),
    )
    this.#weights = nodes.map(({ weight }) => weight)
    this.#loads = nodes.map(() => 0)
    this.#shared = nodes.map((a) => nodes.map((b) => 1 - distance(a.locality, b.locality)))
    for (const set of this.sets) for (const node of set) this.#loads[node]++
  }

  /** Gives each range `count` replicas. */
  fill(count: number): void {
    for (const set of this.sets) {
      while (set.length > count) {
        set.sort((a, b) => this.#fullness(a, 0) - this.#fullness(b, 0))
        this.#loads[set.pop()!]--
      }
      while (set.length < count) {
        const node = this.#best(set, -1)
        set.push(node)
        this.#loads[node]++
      }
    }
  }

  /** Moves replicas that share a failure domain needlessly, those of the fullest nodes first. */
  spread(): void {
    for (const set of this.sets) {
      for (const from of set.toSorted((a, b) => this.#fullness(b, 0) - this.#fullness(a, 0))) {
        const to = this.#best(set, from)
        if (to >= 0 && this.#overlap(to, set, from) < this.#overlap(from, set, from) - epsilon)
          this.#move(set, from, to)
      }
    }
  }

  /** Moves replicas from the fullest nodes to the emptiest until no move helps. */
  level(): void {
    const blocked = new Set<number>()
    while (this.#levelOnce(blocked));
  }

  #levelOnce(blocked: Set<number>): boolean {
    const nodes = [...this.#loads.keys()]
    const fullest = nodes.toSorted((a, b) => this.#fullness(b, 0) - this.#fullness(a, 0))
    for (const to of nodes.toSorted((a, b) => this.#fullness(a, 1) - this.#fullness(b, 1))) {
      for (const from of fullest) {
        if (this.#fullness(to, 1) >= this.#fullness(from, 0) - epsilon) break
        const pair = from * nodes.length + to
        if (!blocked.has(pair) && this.#moveAny(from, to)) return true
        blocked.add(pair)
      }
    }
    return false
  }

  #moveAny(from: number, to: number): boolean {
    for (let tried = 0; tried < rangeCount; tried++) {
      const set = this.sets[this.#cursor++ % rangeCount]
      if (!set.includes(from) || set.includes(to)) continue
      if (this.#overlap(to, set, from) > this.#overlap(from, set, from) + epsilon) continue
      this.#move(set, from, to)
      return true
    }
    return false
  }

  /** Returns the node outside the set that overlaps least with it, then the emptiest; -1 if there is none. */
  #best(set: readonly number[], without: number): number {
    let best = -1
    let bestOverlap = Number.POSITIVE_INFINITY
    for (let node = 0; node < this.#loads.length; node++) {
      if (set.includes(node)) continue
      const overlap = this.#overlap(node, set, without)
      const ties = Math.abs(overlap - bestOverlap) < epsilon
      if (ties ? this.#fullness(node, 1) >= this.#fullness(best, 1) : overlap > bestOverlap) continue
      best = node
      bestOverlap = overlap
    }
    return best
  }

  #overlap(node: number, set: readonly number[], without: number): number {
    let sum = 0
    for (const other of set) if (other !== without) sum += this.#shared[node][other]
    return sum
  }

  #fullness(node: number, added: number): number {
    return (this.#loads[node] + added) / this.#weights[node]
  }

  #move(set: number[], from: number, to: number): void {
    set[set.indexOf(from)] = to
    this.#loads[from]--
    this.#loads[to]++
  }
}
