/** Derives routes from this node's replicas, enters them in its router, and gossips those of the partitions that it leads. */

import { knobs } from '../../../base/index.ts'
import { nodesOf, spanOf } from '../descriptor.ts'
import type { Host, HostOptions } from '../host.ts'
import type { PartitionReplica } from '../partition-replica.ts'
import type { Route } from './router.ts'

type PublisherHost = Pick<Host, 'engine' | 'idle' | 'replicas' | 'router'>

export class RoutePublisher {
  readonly #host: PublisherHost
  readonly #publish: HostOptions['publish']

  constructor(host: PublisherHost, publish: HostOptions['publish']) {
    this.#host = host
    this.#publish = publish
  }

  update(replica: PartitionReplica, lazy = false): void {
    if (!replica.state.initialized) return
    const route = this.routeOf(replica)
    this.#host.router.learn(route)
    if (replica.serving && !replica.merge.sealed) this.#publish(route.partition.id, route, lazy)
  }

  publishMerged(partition: number): void {
    this.#publish(partition, undefined, false)
  }

  /** Republishes routes whose size has changed by over a tenth. The planner and placement use the sizes. */
  publishSizes(): void {
    for (const replica of this.#host.idle.due('sizes')) {
      if (!replica.serving) continue
      const known = this.#host.router.find(replica.partition.start)
      const { bytes } = this.#host.engine.estimate(spanOf(replica.partition))
      const change = Math.abs(bytes - (known?.bytes ?? 0))
      if (change > knobs.minRouteSizeChange && change > (known?.bytes ?? 0) / 10) this.update(replica, true)
    }
  }

  /**
   * Republishes routes whose applied index has advanced. A learner added by an entry that was never committed gets no
   * message from later leaders; it removes itself when a route without it passes that entry's index.
   */
  publishProgress(): void {
    for (const replica of this.#host.idle.due('progress'))
      if (replica.serving && this.#host.router.find(replica.partition.start)?.index !== replica.applied)
        this.update(replica, true)
  }

  routeOf(replica: PartitionReplica): Route {
    const { partition, configuration } = replica.state
    const { voters, outgoing, learners } = configuration
    const { bytes, entries } = this.#host.engine.estimate(spanOf(partition))
    return {
      partition,
      term: replica.raft.term,
      index: replica.applied,
      leader: replica.leaderNode,
      nodes: nodesOf([...voters, ...outgoing]),
      learners: nodesOf(learners),
      bytes,
      entries,
    }
  }
}
