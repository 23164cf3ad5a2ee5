/** A node's periodic work for itself: its admission, its status and its identifiers. */
import { DbError } from '../../base/index.ts'
import type { NodeId } from '../../cluster/index.ts'
import type { Timer } from '../../io/index.ts'
import { LostPartitions } from './lost-partitions.ts'
import type { PoolMap } from './pool-map.ts'
import { type StatusOptions, StatusPublisher } from './status-publisher.ts'

const periodMs = 1_000
const admissionMs = 200
/** The controller reclaims the reserve of a node that has been down for this long. */
const reclaimAfterMicros = 3_600_000_000

export class HostAgent {
  readonly publisher: StatusPublisher
  readonly #options: StatusOptions
  readonly #map: PoolMap
  readonly #timers = new Set<Timer>()
  /** By node: the incarnation in which its reserve was reclaimed. */
  readonly #reclaimed = new Map<NodeId, number>()
  #stopped = false

  constructor(options: StatusOptions, map: PoolMap) {
    this.#options = options
    this.#map = map
    this.publisher = new StatusPublisher(options)
    const { admission, supply } = options
    this.#repeat(admissionMs, async () => {
      await admission.seek()
      await this.publisher.update()
      return admission.state === 'accepted'
    })
    this.#repeat(periodMs, () => this.publisher.update())
    this.#repeat(periodMs, () => supply.maintain().then(() => this.#reclaim()))
    const lost = new LostPartitions(options.host, options.membership, map)
    this.#repeat(periodMs, () => Promise.allSettled(lost.doubtfulKeys().map((key) => supply.store?.findLeader(key))))
    this.#repeat(periodMs, async () => {
      if (map.controller === options.host.nodeId && supply.store?.versionGate.finalized) await lost.replace()
    })
  }

  stop(): void {
    this.#stopped = true
    for (const timer of this.#timers) timer.cancel()
  }

  /** Runs the work now and after each pause, until it returns true. Operational errors are retried. */
  #repeat(pauseMs: number, work: () => Promise<unknown>): void {
    const { io } = this.#options.host
    const again = (done: unknown): void => {
      if (done === true || this.#stopped || io.dead) return
      const timer = io.tasks.after(pauseMs, () => {
        this.#timers.delete(timer)
        this.#repeat(pauseMs, work)
      })
      this.#timers.add(timer)
    }
    work().then(again, (error: unknown) => {
      if (error instanceof DbError || this.#stopped) again(false)
      else io.fatal('pool maintenance failed', error)
    })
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
