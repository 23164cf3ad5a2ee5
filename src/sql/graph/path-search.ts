/** Shortest paths: bidirectional breadth-first search, and Dijkstra's algorithm. Both fetch edges a batch of vertices at a time. */
import { type Step, YIELD } from '../../base/index.ts'

export type Steps<T> = Generator<Step, T, void>

export interface Neighbor<V, E> {
  readonly vertex: V
  readonly edge: E
  readonly weight: number
}

/** Returns the neighbors of each vertex. Equal vertices are the same object. */
export type Expand<V, E> = (vertices: readonly V[]) => Steps<Neighbor<V, E>[][]>

export interface PathStep<V, E> {
  readonly vertex: V
  /** The edge that leads to the vertex. Undefined for the first. */
  readonly edge: E | undefined
  readonly cost: number
}

interface Visit<V, E> extends PathStep<V, E> {
  readonly previous: Visit<V, E> | undefined
}

const batchVertices = 1024

function origin<V, E>(vertex: V): Visit<V, E> {
  return { vertex, edge: undefined, cost: 0, previous: undefined }
}

function stepsTo<V, E>(last: Visit<V, E>): PathStep<V, E>[] {
  const steps: PathStep<V, E>[] = []
  for (let visit: Visit<V, E> | undefined = last; visit !== undefined; visit = visit.previous) steps.push(visit)
  return steps.reverse()
}

/** Returns a path with the fewest edges, or no steps if there is none. */
export function* fewestHops<V, E>(
  source: V,
  target: V,
  forward: Expand<V, E>,
  backward: Expand<V, E>,
  maxHops: number,
): Steps<PathStep<V, E>[]> {
  if (source === target) return [origin(source)]
  const [ahead, behind] = [source, target].map((vertex, i) => {
    const start = origin<V, E>(vertex)
    return { expand: i === 0 ? forward : backward, frontier: [start], visits: new Map([[vertex, start]]) }
  })
  for (let hops = 0; hops < maxHops && ahead.frontier.length > 0 && behind.frontier.length > 0; hops++) {
    const [side, other] = ahead.frontier.length <= behind.frontier.length ? [ahead, behind] : [behind, ahead]
    const { frontier } = side
    side.frontier = []
    for (let start = 0; start < frontier.length; start += batchVertices) {
      const batch = frontier.slice(start, start + batchVertices)
      const neighbors = yield* side.expand(batch.map(({ vertex }) => vertex))
      for (const [i, previous] of batch.entries())
        for (const { vertex, edge } of neighbors[i]) {
          if (side.visits.has(vertex)) continue
          const visit = { vertex, edge, cost: previous.cost + 1, previous }
          side.visits.set(vertex, visit)
          side.frontier.push(visit)
          if (!other.visits.has(vertex)) continue
          const steps = stepsTo(ahead.visits.get(vertex)!)
          for (let rest = behind.visits.get(vertex)!; rest.previous !== undefined; rest = rest.previous)
            steps.push({ vertex: rest.previous.vertex, edge: rest.edge, cost: steps.length })
          return steps
        }
    }
  }
  return []
}

/** Returns a path of the least total weight, or no steps if there is none. Weights must not be negative. */
export function* leastWeight<V, E>(source: V, target: V, expand: Expand<V, E>): Steps<PathStep<V, E>[]> {
  const heap = [origin<V, E>(source)]
  const costs = new Map([[source, 0]])
  const fetched = new Map<V, Neighbor<V, E>[]>()
  for (let popped = 1; heap.length > 0; popped++) {
    if (popped % batchVertices === 0) yield YIELD
    if (heap[0].vertex === target) return stepsTo(heap[0])
    if (!fetched.has(heap[0].vertex)) {
      // The top of the heap holds the vertices that are likely to be settled next.
      const top = new Set(heap.slice(0, batchVertices).map(({ vertex }) => vertex))
      const batch = [...top].filter((vertex) => !fetched.has(vertex))
      for (const [i, neighbors] of (yield* expand(batch)).entries()) fetched.set(batch[i], neighbors)
    }
    const previous = pop(heap)
    if (previous.cost > costs.get(previous.vertex)!) continue
    for (const { vertex, edge, weight } of fetched.get(previous.vertex)!) {
      const cost = previous.cost + weight
      if (cost >= (costs.get(vertex) ?? Number.POSITIVE_INFINITY)) continue
      costs.set(vertex, cost)
      push(heap, { vertex, edge, cost, previous })
    }
  }
  return []
}

function push<T extends { readonly cost: number }>(heap: T[], item: T): void {
  let at = heap.length
  for (; at > 0 && heap[(at - 1) >> 1].cost > item.cost; at = (at - 1) >> 1) heap[at] = heap[(at - 1) >> 1]
  heap[at] = item
}

function pop<T extends { readonly cost: number }>(heap: T[]): T {
  const [top] = heap
  const item = heap.pop()!
  if (heap.length === 0) return top
  let at = 0
  for (let child = 1; child < heap.length; child = 2 * at + 1) {
    if (child + 1 < heap.length && heap[child + 1].cost < heap[child].cost) child++
    if (heap[child].cost >= item.cost) break
    heap[at] = heap[child]
    at = child
  }
  heap[at] = item
  return top
}
