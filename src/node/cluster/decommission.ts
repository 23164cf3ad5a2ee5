/**
 * Takes a node out of the cluster for good.
 *
 *   would anything be lost? ─► refused, with reasons
 *   the node drains ─► the controller moves its replicas away ─► it has none ─► removed, by name and for ever
 *
 * The node that was asked completes the removal. So does the controller, in case that node crashes or leaves first. A node
 * cannot remove itself: it passes the request on.
 *
 * Not here: where replicas go (cluster/placement.ts), who carries them there (controller.ts).
 */
import { DbError } from '../../base/index.ts'
import { asReady, isPresent, serviceDecommission, storageOfKey } from '../../cluster/index.ts'
import type { Route } from '../../replication/index.ts'
import type { QuorumNode } from '../../replication/quorum/index.ts'
import type { OpenedClusterDatabase } from '../database.ts'
import { LostPartitions } from '../pool/lost-partitions.ts'
import { leavingKey } from '../pool/pool-map.ts'
import type { OpenedCluster } from './cluster.ts'
import { drain } from './drain.ts'
import { lostKey } from './ring-controller.ts'

const requestMs = 10_000
const pollMs = 250
const adoptMs = 2_000
/** How long a request waits for a replacement that is still starting. Below `requestMs`. */
const settleMs = 8_000

type Request = { readonly act: 'drain' } | { readonly act: 'decommission'; readonly node: number }

export class Decommissioning {
  readonly #opened: OpenedCluster
  readonly #quorum: QuorumNode
  readonly #underWay = new Set<number>()
  #stopped = false

  constructor({ opened, quorum }: OpenedClusterDatabase) {
    this.#opened = opened
    this.#quorum = quorum.node
    opened.transport.onRequest(serviceDecommission, async (_from, body) => {
      const request = JSON.parse(Buffer.from(body).toString()) as Request
      if (request.act === 'drain') await drain(opened)
      else await this.start(request.node)
      return new Uint8Array(0)
    })
    this.#adoptRemovals()
  }

  #adoptRemovals(): void {
    const { store, membership, controller, host } = this.#opened
    store.io.tasks.after(adoptMs, () => {
      if (this.#stopped || store.io.dead) return
      for (const { nodeId, state, incarnation } of controller.leads ? membership.members : []) {
        const leaves = (state === 'draining' || state === 'dead') && membership.info(leavingKey(nodeId)) === incarnation
        if (leaves && nodeId !== host.nodeId) this.#begin(nodeId)
      }
      this.#adoptRemovals()
    })
  }

  #begin(node: number): void {
    if (this.#underWay.has(node)) return
    this.#underWay.add(node)
    this.#watch(node)
  }

  /**
   * Begins; the node's state becomes `left` when it is done. Raises undefined_object for a node that is none of ours,
   * object_not_in_prerequisite_state with the reasons as detail when something would be lost.
   */
  async start(node: number): Promise<void> {
    const { membership, host, transport } = this.#opened
    await this.#awaitReplacement(node)
    const member = membership.get(node)
    if (member === undefined) throw new DbError('undefined_object', `the cluster has no node ${node}`)
    if (member.state === 'left') return
    if (this.#underWay.has(node) && isPresent(member)) return
    const problems = this.#problems(node, false)
    if (problems.length > 0) {
      throw new DbError('object_not_in_prerequisite_state', `node ${node} cannot be decommissioned`, {
        detail: problems.join('\n'),
        hint: problems.some((problem) => /lost its majority|no live replica/.test(problem))
          ? 'Start the nodes that are down. If a table with replicas = 1 is lost for good, drop it first.'
          : this.#problems(node, true).length > 0
            ? 'Add another node on a separate host first.'
            : 'A node that could take the replicas is not ready. Try again when lattice_nodes shows it in the state "write".',
      })
    }
    if (node === host.nodeId) return await this.#passOn(node)
    membership.publish(leavingKey(node), member.incarnation)
    if (isPresent(member)) {
      await transport.request(node, serviceDecommission, encode({ act: 'drain' }), requestMs)
      await this.#heardOf(node)
    } else membership.publish(lostKey(node), member.incarnation)
    this.#begin(node)
  }

  /** @param assumeReady counts the nodes that are starting, catching up or suspected as ready for replicas */
  #problems(leaving: number, assumeReady: boolean): string[] {
    const { host, membership } = this.#opened
    const { map } = this.#opened.controller
    const nodes = map.nodes()
    // The catalog goes back to fewer replicas when the fifth host leaves.
    const after = nodes.map((one) => (one.nodeId === leaving ? { ...one, state: 'draining' as const } : one))
    // A node that has just died counts as suspected, but it will not be there to hand over its replicas.
    const isDead = membership.get(leaving)?.state === 'dead'
    const now = nodes.map((one) => (one.nodeId === leaving && isDead ? { ...one, state: 'dead' as const } : one))
    const placement = map.placement(assumeReady ? now.map(asReady) : now)
    const lost = new LostPartitions(host, membership, map)
    const partitions = map.partitions(after).filter(({ id }) => !lost.isReplaceable(host.router.byId(id)!.partition))
    const unknown = isDead && !assumeReady ? host.router.gaps().filter((span) => !lost.isReplaceable(span)) : []
    return [
      ...placement.decommissionProblems(leaving, partitions),
      ...unknown.map(({ start }) => `the partition of storage ${storageOfKey(start)} has no live replica`),
    ]
  }

  async #awaitReplacement(leaving: number): Promise<void> {
    const { store, host } = this.#opened
    const deadline = host.now() + settleMs * 1000
    const isPending = (): boolean =>
      this.#problems(leaving, false).length > 0 && this.#problems(leaving, true).length === 0
    while (isPending() && host.now() < deadline && !store.io.dead)
      await new Promise<void>((done) => store.io.tasks.after(pollMs, done))
  }

  /** The node drains; word of it travels by gossip. */
  async #heardOf(node: number): Promise<void> {
    const { membership, store, host } = this.#opened
    const deadline = host.now() + requestMs * 1000
    while (membership.get(node)?.state === 'alive' && host.now() < deadline && !store.io.dead)
      await new Promise<void>((done) => store.io.tasks.after(pollMs / 10, done))
  }

  stop(): void {
    this.#stopped = true
  }

  async #passOn(node: number): Promise<void> {
    const { membership, transport } = this.#opened
    const other = membership.members.find((m) => m.nodeId !== node && m.state === 'alive')
    if (other === undefined)
      throw new DbError('object_not_in_prerequisite_state', 'the only node of a cluster cannot be decommissioned')
    await transport.request(other.nodeId, serviceDecommission, encode({ act: 'decommission', node }), requestMs)
  }

  /** Until nothing of the node is left. */
  #watch(node: number): void {
    const { store, host, membership } = this.#opened
    const { io } = store
    io.tasks.after(pollMs, () => {
      if (this.#stopped || io.dead || !this.#underWay.has(node)) return
      if (membership.get(node)?.state === 'left') return void this.#underWay.delete(node)
      // Started again meanwhile: whoever wants it to go asks again.
      if (membership.get(node)?.state === 'alive') {
        this.#underWay.delete(node)
        io.log.warn('decommission-ended', { node, reason: 'the node was restarted' })
        return
      }
      const holds = (route: Route) => route.nodes.includes(node) || route.learners.includes(node)
      if (host.router.routes.some(holds) || this.#quorum.rings.some((ring) => ring.node(node) !== undefined))
        return this.#watch(node)
      this.#underWay.delete(node)
      membership.remove(node)
      io.log.info('decommissioned', { node })
    })
  }
}

function encode(request: Request): Uint8Array {
  return Buffer.from(JSON.stringify(request))
}
