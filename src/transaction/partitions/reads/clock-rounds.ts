/**
 * Finds a snapshot without uncertainty: the highest clock of the nodes that, together, hold every lease. Each commit
 * timestamp came from a leaseholder's clock, so none that was acknowledged before the round is above it.
 */
import { DbError, probe, type Timestamp } from '../../../base/index.ts'
import { sleep } from '../../../io/index.ts'
import { covers, firstKey, uncertaintyMicros } from '../../../replication/index.ts'
import type { ClusterStore } from '../cluster-store.ts'
import { clockOperation } from '../routing.ts'
import { type ClockReading, union } from './leased-spans.ts'

export class ClockRounds {
  readonly #store: ClusterStore
  /** The round that has not sent its requests yet. */
  #next: Promise<Timestamp> | undefined

  constructor(store: ClusterStore) {
    this.#store = store
  }

  /** Resolves to 0 if a partition is unavailable. The calls of one turn share a round. */
  read(): Promise<Timestamp> {
    return (this.#next ??= this.#round().catch((error: unknown) => {
      if (error instanceof DbError && error.code === 'connection_failure') return 0
      throw error
    }))
  }

  /** Like `read`, but waits the uncertainty interval out if a partition is unavailable. */
  async readOrWait(): Promise<Timestamp> {
    const { clock, host, io } = this.#store
    const at = await this.read()
    if (at > 0 || !host.clockGuard.trusted) return at
    probe('uncertaintyWaitedOut')
    const end = clock.next() + uncertaintyMicros
    await sleep(io.tasks, uncertaintyMicros / 1000)
    return Math.max(end, clock.next())
  }

  async #round(): Promise<Timestamp> {
    const { host, routing, leaseholder, io } = this.#store
    await io.tasks.yield()
    this.#next = undefined
    probe('clockRound')
    const leaders = host.router.isComplete ? [...host.router.leaders] : host.peers()
    const asked = leaders.filter((node) => node !== 0 && node !== host.nodeId && host.liveness.hears(node))
    const own = leaseholder.leasedSpans.read(undefined)
    const responses = await Promise.all(asked.map((node) => routing.askOnce(clockOperation, node, undefined)))
    const readings: ClockReading[] = [own, ...responses.filter((one) => one !== undefined)]
    for (;;) {
      const covered = union(readings.flatMap(({ spans }) => spans))
      const gaps = covered.flatMap(({ end }) => (end === undefined ? [] : [end]))
      if (covered.length === 0 || !covers(covered[0], firstKey)) gaps.push(firstKey)
      if (gaps.length === 0) return Math.max(...readings.flatMap(({ clock, spans }) => (spans.length > 0 ? clock : [])))
      if (gaps.some((key) => this.#lacksMajority(key))) return 0
      probe('clockRoundFollowsLease')
      readings.push(...(await Promise.all(gaps.map((key) => routing.ask(clockOperation, key, key)))))
    }
  }

  #lacksMajority(key: Uint8Array): boolean {
    const { router, liveness } = this.#store.host
    const nodes = router.find(key)?.nodes
    return nodes !== undefined && 2 * nodes.filter((node) => liveness.hears(node)).length <= nodes.length
  }
}
