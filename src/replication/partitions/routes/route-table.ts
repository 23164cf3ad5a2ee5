/** A directory node's copy of all routes, as their leaders last published them, with a log of changes for mirrors. */
import { compareKeys, type Span } from '../../../storage/index.ts'
import { type Route, Router } from './router.ts'

/** A position in one table's log. */
export interface LogPosition {
  readonly epoch: number
  readonly offset: number
}

export interface SpanSummary {
  readonly bytes: number
  readonly entries: number
}

/** The most routes in one message. */
export const pageRoutes = 2_000
/** An empty replica of a partition that was merged longer ago stays until its node restarts. */
const keptMerges = 4_096

export class RouteTable {
  /** Differs for each table, so that leaders know when to publish everything again. */
  readonly instance: number
  readonly routes = new Router()
  readonly merged = new Set<number>()
  /** Partition ids, in the order of their changes. */
  #log: number[] = []
  #epoch: number

  constructor(instance: number) {
    this.instance = this.#epoch = instance
  }

  put(route: Route): void {
    if (!this.routes.learn(route)) return
    if (this.#log.push(route.partition.id) <= 2 * this.routes.size + pageRoutes) return
    this.#log = this.routes.routes.map(({ partition }) => partition.id)
    this.#epoch++
  }

  noteMerged(partition: number): void {
    this.merged.add(partition)
    if (this.merged.size > keptMerges) this.merged.delete(this.merged.values().next().value!)
  }

  /** A position of another epoch starts from the beginning. */
  changesAfter(position: LogPosition | undefined): { routes: Route[]; position: LogPosition; isLast: boolean } {
    const from = position?.epoch === this.#epoch ? position.offset : 0
    const ids = this.#log.slice(from, from + pageRoutes)
    const offset = from + ids.length
    const routes = [...new Set(ids)].flatMap((id) => this.routes.byId(id) ?? [])
    return { routes, position: { epoch: this.#epoch, offset }, isLast: offset === this.#log.length }
  }

  /** Returns a page of the routes that overlap the spans. */
  lookUp(spans: readonly Span[]): Route[] {
    const found = new Set<Route>()
    for (const span of spans)
      for (const route of this.routes.within(span)) if (found.add(route).size === pageRoutes) return [...found]
    return [...found]
  }

  /** Sums the partitions in a span that a node does not hold. */
  summarize(span: Span, except: number): SpanSummary {
    const sum = { bytes: 0, entries: 0 }
    for (const { nodes, learners, bytes, entries } of this.routes.within(span)) {
      if (nodes.includes(except) || learners.includes(except)) continue
      sum.bytes += bytes
      sum.entries += entries
    }
    return sum
  }
}

/** The span of one key. */
export function keySpan(key: Uint8Array): Span {
  return { start: key, end: Buffer.concat([key, Uint8Array.of(0)]) }
}

/** Returns the parts of a span that the router has no route for. */
export function uncovered(router: Router, span: Span): Span[] {
  const gaps: Span[] = []
  let { start } = span
  for (const { partition } of router.within(span)) {
    if (compareKeys(start, partition.start) < 0) gaps.push({ start, end: partition.start })
    if (partition.end === undefined) return gaps
    start = partition.end
  }
  return span.end !== undefined && compareKeys(start, span.end) >= 0 ? gaps : [...gaps, { start, end: span.end }]
}
