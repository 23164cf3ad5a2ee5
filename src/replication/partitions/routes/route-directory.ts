/**
 * How routes reach other nodes (docs/decisions/replication.md). A small cluster gossips them all. A large one gossips only the first
 * partition's, whose voters are the directory nodes:
 *
 *   leader ── publishes ──► directory nodes ◄── looks up, and caches ── any node
 *                                           ◄── follows the changes ─── mirror: a planner, or a node that lists partitions
 *
 * Every route is a hint. A replica rejects a request that a stale one has sent to it.
 */
import { knobs, probe, TextCache } from '../../../base/index.ts'
import { sleep } from '../../../io/index.ts'
import type { Span } from '../../../storage/index.ts'
import { covers, firstKey } from '../descriptor.ts'
import type { Host } from '../host.ts'
import {
  askDirectory,
  type DirectoryCall,
  type DirectoryRequest,
  type DirectoryResponse,
  routesOf,
  routeText,
  serveDirectory,
  spanOfText,
  spanText,
} from './directory-messages.ts'
import { keySpan, type LogPosition, pageRoutes, RouteTable, type SpanSummary, uncovered } from './route-table.ts'
import { RouteUploads, uploadMicros } from './route-uploads.ts'
import type { Route } from './router.ts'

/** Gossips a route, or with undefined that the partition was merged away. Lazy gossip may take seconds. */
export type GossipRoute = (partition: number, route: Route | undefined, lazy: boolean) => void

/** A node mirrors the directory for this long after it last needed all routes. */
const mirrorMicros = 15_000_000
/** A mirror that has not reached the directory for this long is a mere cache. */
const mirrorLagMicros = 5_000_000
/** A route that was used this recently stays, even beyond the cache's size. */
const inUseTicks = 4
const completeWaitMs = 10_000

type DirectoryHost = Pick<Host, 'io' | 'nodeId' | 'now' | 'transport' | 'liveness' | 'replicas'> &
  Pick<Host, 'router' | 'routes' | 'lifecycle'>

export class RouteDirectory {
  /** While above 0, nothing is evicted. */
  holds = 0
  readonly #host: DirectoryHost
  readonly #gossip: GossipRoute
  readonly #uploads: RouteUploads
  /** The number of routes of other nodes' partitions that this node keeps. Undefined while routes are gossiped. */
  #cacheSize: number | undefined
  #table: RouteTable | undefined
  /** When every leader has published to the table. */
  #tableFullMicros = 0
  #mirror: { node: number; position?: LogPosition; syncedMicros: number } | undefined
  #mirrorUntilMicros = 0
  #syncing: Promise<void> | undefined
  /** The keys and partitions whose lookups are in flight or were started in this tick. */
  readonly #refreshed = new Set<string | number>()
  readonly #summaries = new TextCache<{ summary?: SpanSummary; micros: number }>(256, 64_000)
  #unchecked: number[] = []

  constructor(host: DirectoryHost, gossip: GossipRoute) {
    this.#host = host
    this.#gossip = gossip
    this.#uploads = new RouteUploads(host)
    serveDirectory(host.transport, {
      publish: ({ routes, merged }) => this.#receive(routesOf(routes), merged),
      lookUp: ({ spans, ids }) => {
        const table = this.#table
        if (table === undefined) return null
        const routes = [...table.lookUp(spans.map(spanOfText)), ...ids.flatMap((id) => table.routes.byId(id) ?? [])]
        return { routes: routes.map(routeText), merged: ids.filter((id) => table.merged.has(id)) }
      },
      changes: ({ after }) => {
        const page = this.#fullTable?.changesAfter(after)
        return page === undefined ? null : { ...page, routes: page.routes.map(routeText) }
      },
      summarize: ({ span }, from) => this.#fullTable?.summarize(spanOfText(span), from) ?? null,
    })
  }

  get isOnDemand(): boolean {
    return this.#cacheSize !== undefined
  }

  /** The routes that this node keeps current: all, or those of its own replicas and the first one. */
  get currentRoutes(): readonly Route[] {
    const { router, replicas } = this.#host
    if (router.isComplete) return router.routes
    const pinned = new Set([router.find(firstKey), ...Array.from(replicas.keys(), (id) => router.byId(id))])
    return [...pinned]
      .filter((route) => route !== undefined)
      .sort((a, b) => Buffer.compare(a.partition.start, b.partition.start))
  }

  /** Stops gossiping routes. It cannot be undone. */
  switchToOnDemand(cacheSize: number): void {
    const { router, nodeId } = this.#host
    this.#cacheSize = cacheSize
    if (this.#nodes.includes(nodeId)) {
      this.#openTable()
      for (const route of router.routes) this.#table!.put(route)
      if (router.gaps().length === 0) this.#tableFullMicros = 0
    }
    this.tick()
  }

  publish(partition: number, route: Route | undefined, lazy: boolean): void {
    if (!this.isOnDemand || (route !== undefined && covers(route.partition, firstKey)))
      this.#gossip(partition, route, lazy)
    if (this.isOnDemand) this.#uploads.add(partition, route, lazy)
  }

  /** Call it twice a second. */
  tick(): void {
    if (this.#cacheSize === undefined) return
    const host = this.#host
    const nodes = this.#nodes
    if (!nodes.includes(host.nodeId)) this.#table = undefined
    else if (this.#table === undefined) this.#openTable()
    this.#uploads.tick(nodes)
    this.#refreshed.clear()
    const isMirror = this.#table === undefined && host.now() < this.#mirrorUntilMicros
    if (isMirror) this.#background(this.#sync())
    else this.#mirror = undefined
    this.#updateComplete()
    if (this.#table !== undefined || isMirror) return
    if (this.holds === 0) host.router.evict(this.#cacheSize + host.replicas.size, inUseTicks, (r) => this.#isPinned(r))
    this.#checkReplicas()
  }

  // ---- lookups

  /** Looks up the routes that this node lacks for the spans. Some may stay unknown. */
  async cover(spans: readonly Span[]): Promise<void> {
    const { router } = this.#host
    for (let gaps = spans; !router.isComplete;) {
      gaps = gaps.flatMap((span) => uncovered(router, span))
      if (gaps.length === 0) return
      probe('routeDirectoryLookup')
      const routes = await this.#lookUp(gaps.slice(0, pageRoutes), [])
      // Only a full page leaves anything to ask for.
      if (routes.length < pageRoutes) gaps = gaps.slice(pageRoutes)
      else if (!routes.some(({ partition }) => router.byId(partition.id) !== undefined)) return
    }
  }

  /** Looks up a page of routes again, because they may be stale. */
  async refresh(spans: readonly Span[]): Promise<void> {
    if (this.isOnDemand && spans.length > 0) await this.#lookUp(spans.slice(0, pageRoutes), [])
  }

  /** Refreshes a key's or a partition's route in the background, at most once in a tick. */
  refreshSoon(wanted: Uint8Array | number): void {
    const { router } = this.#host
    if (router.isComplete) return
    const isId = typeof wanted === 'number'
    const name = isId ? wanted : `${router.find(wanted)?.partition.id} ${router.find(wanted) ? '' : wanted}`
    if (this.#refreshed.has(name)) return
    this.#refreshed.add(name)
    this.#background(isId ? this.#lookUp([], [wanted]) : this.#lookUp([keySpan(wanted)], []))
  }

  /** Starts `cover`, for the sake of a later caller. */
  coverSoon(span: Span): void {
    const name = `${spanText(span)}`
    if (this.#host.router.isComplete || this.#refreshed.has(name)) return
    this.#refreshed.add(name)
    this.#background(this.cover([span]))
  }

  /** Returns the size of the span's partitions on other nodes, as of some seconds ago. The first call only asks for it. */
  summaryOf(span: Span): SpanSummary | undefined {
    const text = spanText(span)
    const known = this.#summaries.use(`${text}`) ?? { micros: Number.NEGATIVE_INFINITY }
    if (this.#host.now() - known.micros > knobs.routeSummaryMicros) {
      known.micros = this.#host.now()
      this.#summaries.set(`${text}`, known)
      this.#background(this.#ask('summarize', { span: text }).then((sum) => (known.summary = sum ?? known.summary)))
    }
    return known.summary
  }

  async #lookUp(spans: readonly Span[], ids: readonly number[]): Promise<Route[]> {
    const { lifecycle } = this.#host
    const response = await this.#ask(
      'lookUp',
      { spans: spans.map(spanText), ids },
      (r) => r.routes.length + r.merged.length > 0,
    )
    const routes = routesOf(response?.routes ?? [])
    for (const route of routes) lifecycle.learn(route)
    for (const partition of response?.merged ?? []) lifecycle.learnMerged(partition)
    return routes
  }

  /** Tries two of the reachable directory nodes. */
  async #ask<Call extends DirectoryCall>(
    call: Call,
    request: DirectoryRequest<Call>,
    isUseful: (response: DirectoryResponse<Call>) => boolean = () => true,
  ): Promise<DirectoryResponse<Call> | null> {
    for (const node of this.#reachableNodes().slice(0, 2)) {
      const response = await askDirectory(this.#host.transport, node, call, request)
      if (response !== null && isUseful(response)) return response
    }
    return null
  }

  #reachableNodes(): number[] {
    const { liveness, io } = this.#host
    const nodes = this.#nodes.filter((node) => liveness.hears(node))
    const first = io.random.below(nodes.length || 1)
    return [...nodes.slice(first), ...nodes.slice(0, first)]
  }

  #checkReplicas(): void {
    const { replicas } = this.#host
    if (this.#unchecked.length === 0) this.#unchecked = [...replicas.keys()]
    const checked = this.#unchecked.splice(-knobs.directoryCheckedReplicas).flatMap((id) => replicas.get(id) ?? [])
    const spans = checked.flatMap(({ state }) => (state.initialized ? keySpan(state.partition.start) : []))
    const ids = checked.flatMap(({ state }) => (state.initialized ? [] : state.partition.id))
    if (checked.length > 0) this.#background(this.#lookUp(spans, ids))
  }

  // ---- all routes

  /** Makes this node follow all routes for a while. Returns whether it has them already. */
  keepComplete(): boolean {
    this.#mirrorUntilMicros = this.#host.now() + mirrorMicros
    return this.#host.router.isComplete
  }

  /** Resolves to false if the directory is unreachable. */
  async complete(): Promise<boolean> {
    const { io } = this.#host
    for (let waitedMs = 0; !this.keepComplete() && waitedMs < completeWaitMs && !io.dead; waitedMs += 250) {
      if (this.#table === undefined) await this.#sync()
      if (!this.#host.router.isComplete) await sleep(io.tasks, 250)
    }
    return this.#host.router.isComplete
  }

  #sync(): Promise<void> {
    return (this.#syncing ??= this.#follow().finally(() => (this.#syncing = undefined)))
  }

  async #follow(): Promise<void> {
    const host = this.#host
    const mirror = (this.#mirror ??= { node: 0, syncedMicros: Number.NEGATIVE_INFINITY })
    mirror.node ||= this.#reachableNodes()[0] ?? 0
    while (mirror.node !== 0 && this.#mirror === mirror) {
      const page = await askDirectory(host.transport, mirror.node, 'changes', { after: mirror.position })
      if (page === null) {
        mirror.node = 0
        break
      }
      for (const route of routesOf(page.routes)) host.lifecycle.learn(route)
      mirror.position = page.position
      if (!page.isLast) continue
      mirror.syncedMicros = host.now()
      return this.#updateComplete()
    }
  }

  #updateComplete(): void {
    const lagMicros = this.#host.now() - (this.#mirror?.syncedMicros ?? Number.NEGATIVE_INFINITY)
    this.#host.router.isComplete = this.#fullTable !== undefined || lagMicros < mirrorLagMicros
  }

  // ---- on a directory node

  get #nodes(): readonly number[] {
    return this.#host.router.find(firstKey)?.nodes ?? []
  }

  get #fullTable(): RouteTable | undefined {
    return this.#host.now() >= this.#tableFullMicros ? this.#table : undefined
  }

  #openTable(): void {
    this.#table = new RouteTable(this.#host.io.random.below(2 ** 30) * 2 ** 20)
    this.#tableFullMicros = this.#host.now() + 1.5 * uploadMicros
  }

  #receive(routes: readonly Route[], merged: readonly number[]): { instance: number } | null {
    const { lifecycle } = this.#host
    const table = this.#table
    if (table === undefined) return null
    for (const route of routes) {
      table.put(route)
      lifecycle.learn(route)
    }
    for (const partition of merged) {
      table.noteMerged(partition)
      lifecycle.learnMerged(partition)
    }
    return { instance: table.instance }
  }

  #isPinned({ partition }: Route): boolean {
    return this.#host.replicas.has(partition.id) || covers(partition, firstKey)
  }

  #background(work: Promise<unknown>): void {
    const { io } = this.#host
    work.catch((error) => io.dead || io.fatal('a route lookup failed', error))
  }
}
