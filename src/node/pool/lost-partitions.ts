/**
 * Lost partitions: those whose every replica is on a dead node, or whose surviving replicas are stranded
 * (stranded-replicas.ts). One that holds a table waits for its node. Once its tables are dropped, the controller replaces it
 * with an empty partition, so that backups, feeds and decommissioning can go on.
 */
import { storageOfKey } from '../../base/index.ts'
import { isPresent, type Membership } from '../../cluster/index.ts'
import { firstKey, type Host } from '../../replication/index.ts'
import type { Span } from '../../storage/index.ts'
import { leavingKey, type PoolMap } from './pool-map.ts'
import { isStrandedOn } from './stranded-replicas.ts'

/** A wider span may get a new table if its node returns, so it is replaced only when that node is decommissioned. */
const maxStorageIds = 256
/** Routes are not persisted, so the lost generation may be unknown. No partition has split this much more than the rest. */
const generationMargin = 10_000
/** A span without a route counts as lost only after a node has been dead this long. */
const unknownMicros = 30_000_000

export class LostPartitions {
  readonly #host: Host
  readonly #membership: Membership
  readonly #map: PoolMap

  constructor(host: Host, membership: Membership, map: PoolMap) {
    this.#host = host
    this.#membership = membership
    this.#map = map
  }

  isLost(key: Uint8Array): boolean {
    // A missing or stale route in a cache proves nothing. The caller fails, and its next attempt has all routes.
    return this.#lostNodes(key).length > 0 && this.#host.directory.keepComplete()
  }

  /** Whether the span is lost and holds no table. */
  isReplaceable(span: Span): boolean {
    const map = this.#map
    return this.isLost(span.start) && map.areRulesCurrent() && !map.spanRules.holdsData(span)
  }

  /**
   * Returns keys whose partition may be lost although its route names a live node: the leader may have died before it
   * published the removal of that replica. A request for the key is redirected with the newer route.
   */
  doubtfulKeys(): Uint8Array[] {
    const isGone = (node: number): boolean => this.#membership.get(node)?.state === 'dead'
    if (!this.#membership.members.some(({ state }) => state === 'dead')) return []
    return this.#host.directory.currentRoutes
      .filter(({ nodes }) => nodes.some((node) => !isGone(node)))
      .filter(
        ({ nodes, partition }) =>
          2 * nodes.filter(isGone).length >= nodes.length ||
          nodes.some((node) => isStrandedOn(this.#membership, node, partition.id)),
      )
      .map(({ partition }) => partition.start)
  }

  /** Runs on the controller. */
  async replace(): Promise<void> {
    const host = this.#host
    const { router } = host
    if (!router.isComplete || this.#membership.members.every(isPresent)) return
    const span = [...router.routes.map(({ partition }) => partition), ...router.gaps()].find(
      (one) => this.isReplaceable(one) && this.#staysEmpty(one),
    )
    const first = host.replicaFor(firstKey)
    if (span === undefined || !first?.serving) return
    // The term decides between two controllers that both replace the span.
    const highest = router.routes.reduce((most, { partition }) => Math.max(most, partition.generation), 0)
    const generation = highest + generationMargin + first.raft.term
    // Other nodes remove their stranded replicas when they learn of the new partition.
    const stranded = host.replicas.get(router.find(span.start)?.partition.id ?? 0)
    if (stranded !== undefined) await host.lifecycle.remove(stranded)
    if (host.lifecycle.stopped || host.lifecycle.overlaps({ ...span, id: 0, generation })) return
    host.io.log.warn('lost-partition-replaced', { storage: storageOfKey(span.start) })
    await host.lifecycle.createPartition(span, generation)
  }

  #staysEmpty({ start, end }: Span): boolean {
    if (end !== undefined && storageOfKey(end) - storageOfKey(start) <= maxStorageIds) return true
    return this.#lostNodes(start).every((node) => {
      const { state, incarnation } = this.#membership.get(node)!
      return state === 'left' || this.#membership.info(leavingKey(node)) === incarnation
    })
  }

  /** Returns the dead nodes that the key's partition needs or may need, if it is lost. */
  #lostNodes(key: Uint8Array): readonly number[] {
    const gone = this.#membership.members.filter((member) => !isPresent(member)).map(({ nodeId }) => nodeId)
    const route = this.#host.router.find(key)
    if (route !== undefined) {
      const { nodes, learners, partition } = route
      const isLost = nodes.every((node) => gone.includes(node) || isStrandedOn(this.#membership, node, partition.id))
      return isLost ? [...nodes, ...learners].filter((node) => gone.includes(node)) : []
    }
    return gone.every((node) => this.#map.hasLongLeft(node) || this.#map.awayMicros(node) > unknownMicros) ? gone : []
  }
}
