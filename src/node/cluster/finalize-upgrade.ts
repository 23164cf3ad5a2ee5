/**
 * Finalizes a rolling upgrade. Each step needs every member and may be repeated.
 *
 *   check: all run this release ─► prepare: all directories refuse the previous release ─► activate the cluster version
 *
 * No node writes a new format before all have prepared, so the previous release can never open one.
 */
import { DbError } from '../../base/index.ts'
import type { SqlCluster } from '../../database/index.ts'
import { bookedNodes } from '../pool/node-ids.ts'
import type { OpenedCluster } from './cluster.ts'

const topic = 'upgrade'

interface Step {
  readonly name: 'check' | 'prepare' | 'activate'
  readonly target: number
}

type Broadcasts = Pick<SqlCluster, 'broadcast' | 'onBroadcast'>

export class UpgradeFinalizer {
  readonly #cluster: OpenedCluster
  readonly #broadcasts: Broadcasts

  constructor(cluster: OpenedCluster, broadcasts: Broadcasts) {
    this.#cluster = cluster
    this.#broadcasts = broadcasts
    broadcasts.onBroadcast(topic, (step: Step) => this.#perform(step))
  }

  /** Returns the active cluster version. Throws object_not_in_prerequisite_state, naming the nodes that prevent it. */
  async finalize(): Promise<number> {
    const { version, store, membership, host } = this.#cluster
    const target = version.supported.current
    if (version.active === target) return target
    for (const name of ['check', 'prepare', 'activate'] as const) {
      const members = (await bookedNodes(store)).filter((node) => membership.get(node)?.state !== 'left')
      const responses = await this.#broadcasts.broadcast(topic, { name, target })
      // Gossip activates a node that misses the last step.
      if (name !== 'activate')
        requireAll(
          members.filter((node) => node !== host.nodeId),
          responses,
        )
      await this.#perform({ name, target })
    }
    return target
  }

  async #perform({ name, target }: Step): Promise<boolean> {
    const { version, membership } = this.#cluster
    if (target > version.supported.current) return false
    if (name === 'prepare') await version.raiseDiskFormats(target)
    if (name === 'activate') await version.activate(membership, Math.max(target, version.active))
    return true
  }
}

/** The previous release has no handler, and responds with null. */
function requireAll(nodes: readonly number[], responses: ReadonlyMap<number, unknown>): void {
  const obstacles = nodes
    .filter((node) => responses.get(node) !== true)
    .map((node) => `node ${node} ${responses.has(node) ? 'runs an earlier release' : 'did not respond'}`)
  if (obstacles.length === 0) return
  throw new DbError('object_not_in_prerequisite_state', `cannot finalize the upgrade: ${obstacles.join(', ')}`, {
    hint: 'Start every node with the new release, or decommission it, and finalize again.',
  })
}
