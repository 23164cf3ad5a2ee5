/** Distances from a query to stored vectors, which are read in place. They add in the operators' order, so their results are identical. */
import type { Metric, Vector } from './cells.ts'

/** @param at the position of the vector's first number */
export type StoredDistance = (view: DataView, at: number) => number

/** The squared length of the vector that `product` has read last. */
const square = new Float64Array(1)

function product(query: Float64Array, view: DataView, at: number): number {
  let sum = 0
  let squares = 0
  for (let i = 0; i < query.length; i++) {
    const value = view.getFloat32(at + 4 * i)
    sum += value * query[i]
    squares += value * value
  }
  square[0] = squares
  return sum
}

function euclidean(query: Float64Array, view: DataView, at: number): number {
  let sum = 0
  for (let i = 0; i < query.length; i++) {
    const difference = view.getFloat32(at + 4 * i) - query[i]
    sum += difference * difference
  }
  return Math.sqrt(sum)
}

function taxicab(query: Float64Array, view: DataView, at: number): number {
  let sum = 0
  for (let i = 0; i < query.length; i++) sum += Math.abs(view.getFloat32(at + 4 * i) - query[i])
  return sum
}

export function storedDistance(metric: Metric, vector: Vector): StoredDistance {
  const query = new Float64Array(vector)
  if (metric === 'euclidean') return (view, at) => euclidean(query, view, at)
  if (metric === 'taxicab') return (view, at) => taxicab(query, view, at)
  if (metric === 'product') return (view, at) => -product(query, view, at)
  const own = query.reduce((sum, value) => sum + value * value, 0)
  return (view, at) => 1 - Math.max(-1, Math.min(1, product(query, view, at) / Math.sqrt(own * square[0])))
}

/** Ranks centroids, as `nearest` does. For inner products, the greatest product is the nearest. */
export function storedRemoteness(metric: Metric, vector: Vector, scale: number): StoredDistance {
  const query = new Float64Array(vector)
  return (view, at) => -2 * scale * product(query, view, at) + (metric === 'product' ? 0 : square[0])
}
