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

import { DbError, storageOfKey } from '../../base/index.ts'
import { asReady, isPresent, optionalJsonBody, Rpc, serviceDecommission } from '../../cluster/index.ts'
import { PeriodicTask, sleep } from '../../io/index.ts'
import type { Route } from '../../replication/index.ts'
import type { QuorumNode } from '../../replication/quorum/index.ts'
import type { OpenedClusterDatabase } from '../database.ts'
import { LostPartitions } from '../pool/lost-partitions.ts'
import { leavingKey } from '../pool/pool-map.ts'
import { requireAllRoutes } from '../pool/pool-rows.ts'
import type { OpenedCluster } from './cluster.ts'
import { drain } from './drain.ts'
import { lostKey } from './ring-controller.ts'

const requestMs = 10_000
const pollMs = 250
const adoptMs = 2_000
/** How long a request waits for a replacement that is still starting. Below `requestMs`. */
const settleMs = 8_000

type Request = { readonly act: 'drain' } | { readonly act: 'decommission'; readonly node: number }

const rpc = new Rpc<Request, void>(serviceDecommission, { response: optionalJsonBody })

export class Decommissioning {
  readonly #opened: OpenedCluster
  readonly #quorum: QuorumNode
  readonly #adoption: PeriodicTask
  /** The removals that this node is completing, by node. */
  readonly #removals = new Map<number, PeriodicTask>()

  constructor({ opened, quorum }: OpenedClusterDatabase) {
    this.#opened = opened
    this.#quorum = quorum.node
    rpc.serve(opened.transport, async (request) => {
      if (request.act === 'decommission') return await this.start(request.node)
      // The node that was asked may crash before it has gossiped this, and the controller needs it to take over.
      const { membership, host } = opened
      membership.publish(leavingKey(host.nodeId), membership.self.incarnation)
      await drain(opened)
    })
    this.#adoption = new PeriodicTask(opened.store.io, 'adoption of decommissions', adoptMs, () =>
      this.#adopt(),
    ).start()
  }

  #adopt(): void {
    const { membership, controller, host } = this.#opened
    for (const { nodeId, state, incarnation } of controller.leads ? membership.members : []) {
      const leaves = (state === 'draining' || state === 'dead') && membership.info(leavingKey(nodeId)) === incarnation
      if (leaves && nodeId !== host.nodeId) this.#begin(nodeId)
    }
  }

  #begin(node: number): void {
    if (this.#removals.has(node) || this.#adoption.stopped) return
    const task = new PeriodicTask(this.#opened.store.io, `decommission of node ${node}`, pollMs, () => {
      if (!this.#tryToFinish(node)) return
      this.#removals.delete(node)
      void task.stop()
    })
    this.#removals.set(node, task.start())
  }

  /**
   * Begins; the node's state becomes `left` when it is done. Raises undefined_object for a node that is none of ours,
   * object_not_in_prerequisite_state with the reasons as detail when something would be lost.
   */
  async start(node: number): Promise<void> {
    const { membership, host, transport } = this.#opened
    if (!host.directory.keepComplete()) await requireAllRoutes(host)
    await this.#awaitReplacement(node)
    const member = membership.get(node)
    if (member === undefined) throw new DbError('undefined_object', `the cluster has no node ${node}`)
    if (member.state === 'left') return
    if (this.#removals.has(node) && isPresent(member)) return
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
      await rpc.call(transport, node, { act: 'drain' }, requestMs)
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
    while (isPending() && host.now() < deadline && !store.io.dead) await sleep(store.io.tasks, pollMs)
  }

  /** The node drains; word of it travels by gossip. */
  async #heardOf(node: number): Promise<void> {
    const { membership, store, host } = this.#opened
    const deadline = host.now() + requestMs * 1000
    while (membership.get(node)?.state === 'alive' && host.now() < deadline && !store.io.dead)
      await sleep(store.io.tasks, pollMs / 10)
  }

  stop(): void {
    for (const task of [this.#adoption, ...this.#removals.values()]) void task.stop()
  }

  async #passOn(node: number): Promise<void> {
    const { membership, transport } = this.#opened
    const other = membership.members.find((m) => m.nodeId !== node && m.state === 'alive')
    if (other === undefined)
      throw new DbError('object_not_in_prerequisite_state', 'the only node of a cluster cannot be decommissioned')
    await rpc.call(transport, other.nodeId, { act: 'decommission', node }, requestMs)
  }

  /** Removes the node once it holds no replica. Returns false while the decommission goes on. */
  #tryToFinish(node: number): boolean {
    const { store, host, membership } = this.#opened
    const state = membership.get(node)?.state
    // A restart withdraws the request.
    if (state === 'alive') store.io.log.warn('decommission-ended', { node, reason: 'the node was restarted' })
    if (state === 'alive' || state === 'left') return true
    if (!host.directory.keepComplete()) return false
    const holds = (route: Route) => route.nodes.includes(node) || route.learners.includes(node)
    if (host.router.routes.some(holds) || this.#quorum.rings.some((ring) => ring.node(node) !== undefined)) return false
    membership.remove(node)
    store.io.log.info('decommissioned', { node })
    return true
  }
}
