/**
 * Keeps the token rings in line with membership. It acts on the leader of the first partition: it starts a move when nodes
 * join, leave or change capacity or a table's replica count changes, tells all nodes, and ends the move when the new replicas have streamed.
 *
 * A node that is merely down keeps its ranges. Only decommissioning, or a role other than storage, takes them away.
 */
import { DbError } from '../../base/index.ts'
import { isPresent, type Member, type NodeId } from '../../cluster/index.ts'
import { firstKey } from '../../replication/index.ts'
import {
  forkedRing,
  movingRing,
  operations,
  type QuorumNode,
  type Ring,
  type RingNode,
  type RingState,
  settledRing,
} from '../../replication/quorum/index.ts'
import { updateRing } from '../../transaction/index.ts'
import { leavingKey } from '../pool/pool-map.ts'
import type { OpenedCluster } from './cluster.ts'

/** The gossip key that says that a node, in the incarnation that is its value, was decommissioned while dead. */
export function lostKey(node: NodeId): string {
  return `lost ${node}`
}

export class RingController {
  readonly #cluster: OpenedCluster
  readonly #node: QuorumNode
  /** For each ring: the nodes that have it, and whether they have finished streaming. */
  readonly #told = new WeakMap<Ring, Map<NodeId, boolean>>()
  /** The rings that were found to be the stored ones since this node last became the leader. */
  #confirmed = new WeakSet<Ring>()

  constructor(cluster: OpenedCluster, node: QuorumNode, capacity: number | undefined) {
    this.#cluster = cluster
    this.#node = node
    if (capacity !== undefined) cluster.membership.publish(`capacity ${cluster.host.nodeId}`, capacity)
  }

  get leads(): boolean {
    const leads = this.#cluster.host.replicaFor(firstKey)?.serving === true
    if (!leads) this.#confirmed = new WeakSet()
    return leads
  }

  /** Returns the nodes that a ring should have, given those that it has. */
  ringNodes(current: readonly RingNode[]): RingNode[] {
    const { membership, host } = this.#cluster
    const roles = new Map(this.#cluster.controller.map.nodes().map(({ nodeId, role }) => [nodeId, role]))
    const isLeaving = (member: Member): boolean =>
      roles.get(member.nodeId) !== 'storage' || membership.info(leavingKey(member.nodeId)) === member.incarnation
    // A node that was live when asked to leave may only be cut off, with the only copy of a write.
    const isLost = (member: Member): boolean =>
      member.state === 'left' || (!isPresent(member) && membership.info(lostKey(member.nodeId)) === member.incarnation)
    const nodes = new Map(current.map((node) => [node.id, node]))
    for (const member of membership.members) {
      const { nodeId: id, state } = member
      const known = nodes.get(id)
      const joins = (state === 'alive' && !isLeaving(member)) || (current.length === 0 && id === host.nodeId)
      if (known === undefined && !joins) continue
      const locality = { ...member.locality, host: member.locality.host ?? member.host }
      if (known !== undefined && isLeaving(member))
        nodes.set(id, { id, weight: 0, locality, lost: isLost(member) || undefined })
      else if (state === 'alive' || known === undefined)
        nodes.set(id, { id, weight: Number(membership.info(`capacity ${id}`) ?? (known?.weight || 1)), locality })
    }
    return [...nodes.values()].sort((a, b) => a.id - b.id)
  }

  async run(): Promise<void> {
    for (const known of this.#node.rings) {
      let ring = known
      if (!this.#confirmed.has(ring) || this.#successor(ring) !== undefined) {
        const stored = await updateRing(this.#cluster.store, ring.replicas, (now) =>
          // Only its parent holds the first state of a fork.
          now === undefined ? known.state : now.epoch === known.epoch ? this.#successor(known) : undefined,
        )
        await this.#node.replica.adopt(stored)
        ring = this.#node.replica.ring(ring.replicas)!
        this.#confirmed.add(ring)
        if (ring !== known)
          this.#cluster.store.io.log.info('ring-changed', {
            replicas: ring.replicas,
            epoch: ring.epoch,
            moving: ring.state.next !== undefined,
          })
      }
      await this.#tell(ring)
    }
  }

  #successor(ring: Ring): RingState | undefined {
    const { state, placements } = ring
    const nodes = this.ringNodes(state.nodes)
    if (JSON.stringify(nodes) !== JSON.stringify(state.nodes) && nodes.some(({ weight }) => weight > 0))
      return movingRing(state, nodes)
    for (const [table, fork] of this.#node.wantedForks) {
      if (fork.parent === ring.replicas && !state.forks?.some(({ replicas }) => replicas === table))
        return forkedRing(state, table)
      if (table === ring.replicas && fork.count !== ring.count) return movingRing({ ...state, fork }, state.nodes)
    }
    const streamed = placements.every(({ next = [] }) => next.every((node) => this.#told.get(ring)?.get(node)))
    return state.next !== undefined && streamed ? settledRing(state) : undefined
  }

  async #tell(ring: Ring): Promise<void> {
    const { peers } = this.#node
    const told = this.#told.get(ring) ?? new Map<NodeId, boolean>()
    this.#told.set(ring, told)
    const waiting = this.#cluster.membership.present.filter(({ nodeId }) => !told.get(nodeId) && peers.isUp(nodeId))
    await Promise.all(
      waiting.map(async ({ nodeId }) => {
        try {
          told.set(nodeId, (await peers.call(nodeId, operations.ring, ring, () => {})).varint() === ring.epoch)
        } catch (error) {
          if (!(error instanceof DbError)) throw error
        }
      }),
    )
  }
}
