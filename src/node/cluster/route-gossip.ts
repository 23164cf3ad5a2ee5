/** Carries routes in gossip, and switches the cluster to the route directory once it has too many partitions for that. */
import type { InfoEntry, Membership } from '../../cluster/index.ts'
import { covers, encodeRoute, firstKey, type GossipRoute, type Host, readRoute } from '../../replication/index.ts'

/** The value is a route in base64, null once the partition is merged away, or false once the directory has the route. */
const routePrefix = 'partition '
const onDemandKey = 'routes on demand'

export interface RouteLimits {
  /** Up to this many partitions, every node hears of every route. Default 1,000. */
  readonly gossipedRoutes?: number
  /** Beyond that, a node caches this many routes. Default 10,000. */
  readonly cachedRoutes?: number
}

export class RouteGossip {
  readonly #membership: Membership
  readonly #limits: RouteLimits
  #host: Host | undefined

  constructor(membership: Membership, limits: RouteLimits) {
    this.#membership = membership
    this.#limits = limits
  }

  readonly publish: GossipRoute = (partition, route, lazy) => {
    const value = route === undefined ? null : Buffer.from(encodeRoute(route)).toString('base64')
    if (lazy) this.#membership.publishLazily(`${routePrefix}${partition}`, value)
    else this.#membership.publish(`${routePrefix}${partition}`, value)
    this.check()
  }

  follow(host: Host): void {
    this.#host = host
    for (const entry of this.#membership.infoEntries(routePrefix)) this.#learn(host, entry)
    this.#membership.onInfo((entry) => {
      if (entry.key.startsWith(routePrefix)) this.#learn(host, entry)
      else if (entry.key === onDemandKey) this.check()
    })
  }

  /** Switches to the directory if that is due. */
  check(): void {
    const [host, membership] = [this.#host, this.#membership]
    if (host === undefined || host.directory.isOnDemand || !host.lifecycle.opened) return
    const { gossipedRoutes = 1_000, cachedRoutes = 10_000 } = this.#limits
    // After a restart of the whole cluster, a node's own replicas tell it so before the routes of all others arrive.
    const estimate = Math.max(host.router.size, (host.replicas.size * membership.present.length) / 12)
    const isAnnounced = membership.info(onDemandKey) === true
    if (!isAnnounced && estimate <= gossipedRoutes) return
    host.directory.switchToOnDemand(cachedRoutes)
    host.io.log.info('routes-on-demand', { partitions: host.router.size })
    if (!isAnnounced) membership.publish(onDemandKey, true)
    for (const { key, value, node } of [...membership.infoEntries(routePrefix)]) {
      const route = node === host.nodeId && typeof value === 'string' ? readRoute(value) : undefined
      if (route !== undefined && !covers(route.partition, firstKey)) membership.publishLazily(key, false)
    }
  }

  #learn({ lifecycle }: Host, { key, value }: InfoEntry): void {
    if (value === null) lifecycle.learnMerged(Number(key.slice(routePrefix.length)))
    if (typeof value !== 'string') return
    const route = readRoute(value)
    if (route === undefined) this.#membership.countGarbage()
    else lifecycle.learn(route)
  }
}
