/**
 * Which partition a key lies in and who leads it, as far as this node has heard.
 *
 *   routes   [start ……… end) [start ……… end) …      ordered by start; a higher generation wins where they overlap
 *
 * Only a hint: the truth is each partition's own replicated state, and whoever is asked in vain answers with what it
 * knows. Routes come from own replicas, from gossip or the directory (route-directory.ts), and from such answers.
 *
 * Not here: asking (the transaction layer's remote calls), gossip.
 */

import { decode, encode, i64, listOf, struct, u16, u32 } from '../../../encoding/codec.ts'
import { compareKeys, type Span } from '../../../storage/index.ts'
import { covers, descriptorCodec, firstKey, type PartitionDescriptor } from '../descriptor.ts'

export interface Route {
  readonly partition: PartitionDescriptor
  /** Orders what is said of leader and replicas within a generation: the term, then the applied index. */
  readonly term: number
  readonly index: number
  /** The leader's node, 0 when unknown. */
  readonly leader: number
  /** Where its voters and its learners are, as of that index. */
  readonly nodes: readonly number[]
  readonly learners: readonly number[]
  /** Approximate size, for estimates of planners and for placement. */
  readonly bytes: number
  readonly entries: number
}

export class Router {
  /** False while this node only caches some routes. A missing or old one then says nothing about its partition. */
  isComplete = true
  /** Rises when a route comes or goes, or changes in more than its term and index. */
  layoutSerial = 0
  #routes: Route[] = []
  /** A copy that later changes do not touch. */
  #copy: readonly Route[] | undefined
  readonly #byId = new Map<number, Route>()
  /** The number of routes by their leader. */
  readonly #leaders = new Map<number, number>()
  /** By partition, while the router is not complete: the value of `#evictions` at its last use. */
  readonly #lastUse = new Map<number, number>()
  #evictions = 0

  get routes(): readonly Route[] {
    return (this.#copy ??= this.#routes.slice())
  }

  get size(): number {
    return this.#routes.length
  }

  /** Whether one node leads all partitions, as far as is known. */
  get oneLeader(): boolean {
    return this.isComplete && this.#leaders.size <= 1
  }

  /** The nodes that lead a partition, and 0 if one has no known leader. */
  get leaders(): Iterable<number> {
    return this.#leaders.keys()
  }

  /** The leader of the first known partition, or 0. */
  get firstLeader(): number {
    return this.#routes[0]?.leader ?? 0
  }

  byId(partition: number): Route | undefined {
    return this.#byId.get(partition)
  }

  find(key: Uint8Array): Route | undefined {
    const route = this.#routes[this.#count(key, 0) - 1]
    if (route === undefined || !covers(route.partition, key)) return undefined
    if (!this.isComplete) this.#lastUse.set(route.partition.id, this.#evictions)
    return route
  }

  /** Yields the routes that overlap a span, in order. */
  *within({ start, end }: Span): Iterable<Route> {
    const to = end === undefined ? this.#routes.length : this.#count(end, -1)
    for (let i = this.#count(start, 0) - Number(this.find(start) !== undefined); i < to; i++) yield this.#routes[i]
  }

  /** Returns the spans without a route. */
  gaps(): Span[] {
    const ends = [firstKey, ...this.#routes.map(({ partition }) => partition.end)]
    return ends.flatMap((start, i) => {
      const end: Uint8Array | undefined = this.#routes[i]?.partition.start
      return start === undefined || (end !== undefined && compareKeys(start, end) >= 0) ? [] : { start, end }
    })
  }

  /** The last route that starts below a key, or the last of all. It may end before the key. */
  before(key: Uint8Array | undefined): Route | undefined {
    return key === undefined ? this.#routes.at(-1) : this.#routes[this.#count(key, -1) - 1]
  }

  /** Counts the routes that start below the key, and with `limit` 0 also at it. */
  #count(key: Uint8Array, limit: 0 | -1): number {
    const routes = this.#routes
    let low = 0
    let high = routes.length
    while (low < high) {
      const mid = (low + high) >> 1
      if (Math.sign(compareKeys(routes[mid].partition.start, key)) <= limit) low = mid + 1
      else high = mid
    }
    return low
  }

  /** Takes news in; false when what is known is newer. */
  learn(route: Route): boolean {
    const { partition } = route
    const same = this.#byId.get(partition.id)
    if (same !== undefined && !newer(route, same)) return false
    const from = this.#count(partition.start, 0) - (this.find(partition.start) === undefined ? 0 : 1)
    const to = partition.end === undefined ? this.#routes.length : this.#count(partition.end, -1)
    const replaced = this.#routes.slice(from, to)
    if (replaced.some((r) => r.partition.generation > partition.generation)) return false
    if (same === undefined || layoutOf(same) !== layoutOf(route)) this.layoutSerial++
    for (const old of replaced) this.#forget(old)
    this.#byId.set(partition.id, route)
    this.#leaders.set(route.leader, (this.#leaders.get(route.leader) ?? 0) + 1)
    if (!this.isComplete) this.#lastUse.set(partition.id, this.#evictions)
    this.#routes.splice(from, to - from, route)
    this.#copy = undefined
    return true
  }

  /** Notes that a node leads, or that nobody knows who does. */
  setLeader(id: number, leader: number): void {
    const known = this.#byId.get(id)
    if (known !== undefined && known.leader !== leader) this.learn({ ...known, leader })
  }

  /** Drops the least recently used routes beyond a number, except those used since the last `keptCalls` calls. */
  evict(size: number, keptCalls: number, isPinned: (route: Route) => boolean): void {
    const now = ++this.#evictions
    if (this.#routes.length <= size) return
    const lastUse = ({ partition }: Route): number => this.#lastUse.get(partition.id) ?? -keptCalls
    const unused = this.#routes.filter((route) => now - lastUse(route) > keptCalls && !isPinned(route))
    for (const route of unused.sort((a, b) => lastUse(a) - lastUse(b)).slice(0, this.#routes.length - size))
      this.#forget(route)
    this.#routes = this.#routes.filter(({ partition }) => this.#byId.has(partition.id))
    this.layoutSerial++
    this.#copy = undefined
  }

  #forget({ partition, leader }: Route): void {
    this.#byId.delete(partition.id)
    this.#lastUse.delete(partition.id)
    const left = this.#leaders.get(leader)! - 1
    if (left === 0) this.#leaders.delete(leader)
    else this.#leaders.set(leader, left)
  }
}

function layoutOf({ partition, leader, nodes, learners, bytes }: Route): string {
  return `${partition.generation} ${leader} ${nodes} ${learners} ${Math.round(8 * Math.log2(bytes + 1))}`
}

function newer(a: Route, b: Route): boolean {
  if (a.partition.generation !== b.partition.generation) return a.partition.generation > b.partition.generation
  if (a.term !== b.term) return a.term > b.term
  return a.index >= b.index
}

export function overlap(a: PartitionDescriptor, b: PartitionDescriptor): boolean {
  const before = (x: Uint8Array, end: Uint8Array | undefined) => end === undefined || compareKeys(x, end) < 0
  return before(a.start, b.end) && before(b.start, a.end)
}

const routeCodec = struct<Route>({
  partition: descriptorCodec,
  term: i64,
  index: i64,
  leader: u32,
  nodes: listOf(u32, u16),
  learners: listOf(u32, u16),
  bytes: i64,
  entries: i64,
})

export const encodeRoute = (route: Route): Uint8Array => encode(routeCodec, route)
export const decodeRoute = (bytes: Uint8Array): Route => decode(routeCodec, bytes)

/** Decodes a gossiped route. Undefined if it is corrupt. */
export function readRoute(base64: string): Route | undefined {
  try {
    const route = decodeRoute(Buffer.from(base64, 'base64'))
    const { start, end } = route.partition
    return start.length >= 4 && (end === undefined || compareKeys(start, end) < 0) ? route : undefined
  } catch {
    return undefined
  }
}
