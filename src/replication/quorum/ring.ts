/**
 * The token ring of the tables with one replica count. Each range has a replica set (Dynamo's third partitioning
 * strategy). While ranges move, `next` holds the new sets, and every request must meet its level in both.
 *
 *   stable, epoch e ─► moving, e + 1 ─► the new replicas stream from the old ─► stable, e + 2
 *
 * A table whose replica count changes gets a fork: a copy of the ring, which then moves by itself. Its keys stay the same.
 */
import type { Locality, NodeId } from '../../cluster/index.ts'
import { rangeCount } from './keys.ts'

export interface RingNode {
  readonly id: NodeId
  /** The node's share of the ring is proportional to it. Zero for a node that is leaving. */
  readonly weight: number
  readonly locality: Locality
  /** The node was lost for good, so streaming does not wait for it. */
  readonly lost?: true
}

export type ReplicaSets = readonly (readonly NodeId[])[]

/** A ring as it is stored and sent, in JSON. */
export interface RingState {
  /** The ring's id: the replica count in its tables' keys, or for a fork its table's storage id. */
  readonly replicas: number
  /** Of a fork: the id of the ring that it left, and the replica count of its newest sets. */
  readonly fork?: { readonly parent: number; readonly count: number }
  /** The first states of its forks. A replica adopts them together with this ring. */
  readonly forks?: readonly RingState[]
  readonly epoch: number
  readonly nodes: readonly RingNode[]
  readonly owners: ReplicaSets
  readonly next?: ReplicaSets
}

/** One flag per range. */
export type RangeSet = Uint8Array

/** The ranges that have the same replicas. */
export interface Placement {
  readonly owners: readonly NodeId[]
  /** Undefined unless the ranges are moving. */
  readonly next: readonly NodeId[] | undefined
  /** The union of both sets. */
  readonly nodes: readonly NodeId[]
  readonly ranges: RangeSet
}

export class Ring {
  readonly state: RingState
  readonly replicas: number
  readonly epoch: number
  readonly placements: readonly Placement[]
  readonly #byRange: Placement[] = []

  constructor(state: RingState) {
    this.state = state
    this.replicas = state.replicas
    this.epoch = state.epoch
    const distinct = new Map<string, Placement>()
    for (let range = 0; range < rangeCount; range++) {
      const [owners, next] = [state.owners[range], (state.next ?? state.owners)[range]]
      const name = `${owners} ${next}`
      let placement = distinct.get(name)
      if (placement === undefined) {
        const nodes = [...new Set([...owners, ...next])]
        const moves = String(owners) !== String(next)
        placement = { owners, next: moves ? next : undefined, nodes, ranges: new Uint8Array(rangeCount) }
        distinct.set(name, placement)
      }
      placement.ranges[range] = 1
      this.#byRange.push(placement)
    }
    this.placements = [...distinct.values()]
  }

  get count(): number {
    return this.state.fork?.count ?? this.replicas
  }

  static decode(bytes: Uint8Array): Ring {
    return new Ring(JSON.parse(Buffer.from(bytes).toString()) as RingState)
  }

  encode(): Uint8Array {
    return Buffer.from(JSON.stringify(this.state))
  }

  of(range: number): Placement {
    return this.#byRange[range]
  }

  between(first: number, last: number): Placement[] {
    return [...new Set(this.#byRange.slice(first, last + 1))]
  }

  node(id: NodeId): RingNode | undefined {
    return this.state.nodes.find((node) => node.id === id)
  }
}

export function selectRanges(test: (range: number) => boolean): RangeSet {
  const ranges = new Uint8Array(rangeCount)
  for (let range = 0; range < rangeCount; range++) if (test(range)) ranges[range] = 1
  return ranges
}

/** Returns a ring's id as keys hold it. */
export function ringIdBytes(id: number): number[] {
  return id < 256 ? [id] : [0, id >>> 24, (id >>> 16) & 255, (id >>> 8) & 255, id & 255]
}
