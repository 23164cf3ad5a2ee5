/**
 * Distances from a query to stored vectors, which are read in place. Several partial sums let the processor overlap the additions,
 * so the last digits differ from the operator's. They only rank entries and centroids.
 */
import { type Metric, scaleOf, type Vector } from './cells.ts'

/** The squared length of the vector that `product` has read last. */
const square = new Float64Array(1)

function product(query: Float64Array, view: DataView, start: number): number {
  let sum = 0
  let squares = 0
  let i = 0
  let at = start
  for (; i + 4 <= query.length; i += 4, at += 16) {
    const a = view.getFloat32(at)
    const b = view.getFloat32(at + 4)
    const c = view.getFloat32(at + 8)
    const d = view.getFloat32(at + 12)
    sum += a * query[i] + b * query[i + 1] + (c * query[i + 2] + d * query[i + 3])
    squares += a * a + b * b + (c * c + d * d)
  }
  for (; i < query.length; i++, at += 4) {
    const a = view.getFloat32(at)
    sum += a * query[i]
    squares += a * a
  }
  square[0] = squares
  return sum
}

function squaredDistance(query: Float64Array, view: DataView, start: number): number {
  let sum = 0
  let i = 0
  let at = start
  for (; i + 4 <= query.length; i += 4, at += 16) {
    const a = view.getFloat32(at) - query[i]
    const b = view.getFloat32(at + 4) - query[i + 1]
    const c = view.getFloat32(at + 8) - query[i + 2]
    const d = view.getFloat32(at + 12) - query[i + 3]
    sum += a * a + b * b + (c * c + d * d)
  }
  for (; i < query.length; i++, at += 4) sum += (view.getFloat32(at) - query[i]) ** 2
  return sum
}

function taxicabDistance(query: Float64Array, view: DataView, start: number): number {
  let sum = 0
  for (let i = 0; i < query.length; i++) sum += Math.abs(view.getFloat32(start + 4 * i) - query[i])
  return sum
}

export class StoredDistance {
  readonly #metric: Metric
  /** Of length 1 if angles count. */
  readonly #query: Float64Array

  constructor(metric: Metric, query: Vector) {
    const scale = scaleOf(metric, query)
    this.#metric = metric
    this.#query = new Float64Array(query).map((value) => value * scale)
  }

  toEntry(view: DataView, at: number): number {
    const query = this.#query
    switch (this.#metric) {
      case 'angle':
        return 1 - product(query, view, at) / Math.sqrt(square[0])
      case 'product':
        return -product(query, view, at)
      case 'euclidean':
        return Math.sqrt(squaredDistance(query, view, at))
      case 'taxicab':
        return taxicabDistance(query, view, at)
    }
  }

  /** Ranks centroids as `nearest` does, except that for inner products the greatest product is the nearest. */
  toCentroid(view: DataView, at: number): number {
    return this.#metric === 'product' ? -product(this.#query, view, at) : squaredDistance(this.#query, view, at)
  }
}
