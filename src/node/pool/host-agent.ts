/** A node's periodic work for itself: its admission, its status and its identifiers. */
import type { NodeId } from '../../cluster/index.ts'
import { PeriodicTask } from '../../io/index.ts'
import { updateCopysets } from './copyset-keeper.ts'
import { LostPartitions } from './lost-partitions.ts'
import type { PoolMap } from './pool-map.ts'
import { type StatusOptions, StatusPublisher } from './status-publisher.ts'
import { publishStranded } from './stranded-replicas.ts'

const periodMs = 1_000
const admissionMs = 200
/** The controller reclaims the reserve of a node that has been down for this long. */
const reclaimAfterMicros = 3_600_000_000

export class HostAgent {
  readonly publisher: StatusPublisher
  readonly #options: StatusOptions
  readonly #map: PoolMap
  readonly #tasks: readonly PeriodicTask[]
  /** By node: the incarnation in which its reserve was reclaimed. */
  readonly #reclaimed = new Map<NodeId, number>()
  #stopped = false

  constructor(options: StatusOptions, map: PoolMap) {
    this.#options = options
    this.#map = map
    this.publisher = new StatusPublisher(options)
    const { admission, supply, host, membership } = options
    const lost = new LostPartitions(host, membership, map)
    const seeking = new PeriodicTask(host.io, 'admission to the pool', admissionMs, async () => {
      await admission.seek()
      await this.publisher.update()
      if (admission.state === 'accepted') void seeking.stop()
    })
    this.#tasks = [
      seeking,
      new PeriodicTask(host.io, 'host status gossip', periodMs, () => this.publisher.update()),
      new PeriodicTask(host.io, 'identifier supply', periodMs, () => supply.maintain().then(() => this.#reclaim())),
      new PeriodicTask(host.io, 'lost partition search', periodMs, () =>
        Promise.allSettled(lost.doubtfulKeys().map((key) => supply.store?.findLeader(key))),
      ),
      new PeriodicTask(host.io, 'stranded replicas', periodMs, () => publishStranded(host, membership)),
      new PeriodicTask(host.io, 'lost partitions and copysets', periodMs, async () => {
        if (map.controller !== host.nodeId || supply.store === undefined) return
        await lost.replace()
        await updateCopysets(supply.store, membership, map)
      }),
    ]
    for (const task of this.#tasks) task.runNow()
  }

  stop(): void {
    this.#stopped = true
    for (const task of this.#tasks) void task.stop()
  }

  async #reclaim(): Promise<void> {
    const { host, membership, supply } = this.#options
    if (this.#map.controller !== host.nodeId) return
    for (const { nodeId, state, incarnation } of membership.members) {
      const isGone = state === 'left' || (state === 'dead' && this.#map.awayMicros(nodeId) > reclaimAfterMicros)
      if (!isGone || this.#stopped || this.#reclaimed.get(nodeId) === incarnation) continue
      await supply.reclaim(nodeId)
      this.#reclaimed.set(nodeId, incarnation)
    }
  }
}
