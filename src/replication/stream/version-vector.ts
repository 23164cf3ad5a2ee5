/** Version vectors over commit timestamps. An origin is the id of the peer that made a write. */
import type { Timestamp } from '../../base/index.ts'

/** Pairs of origin and timestamp in one flat array, in no particular order. An absent origin has timestamp 0. */
export type Vector = readonly number[]

export const emptyVector: Vector = []

export function entryOf(vector: Vector, origin: number): Timestamp {
  for (let i = 0; i < vector.length; i += 2) if (vector[i] === origin) return vector[i + 1]
  return 0
}

export function withEntry(vector: Vector, origin: number, timestamp: Timestamp): Vector {
  return [...withoutEntry(vector, origin), origin, timestamp]
}

export function withoutEntry(vector: Vector, origin: number): Vector {
  for (let i = 0; i < vector.length; i += 2) if (vector[i] === origin) return vector.toSpliced(i, 2)
  return vector
}

export function originsOf(vector: Vector): number[] {
  return vector.filter((_, i) => i % 2 === 0)
}

/** Returns whether every entry of `b` is at or below that of `a`. */
export function dominates(a: Vector, b: Vector): boolean {
  for (let i = 0; i < b.length; i += 2) if (entryOf(a, b[i]) < b[i + 1]) return false
  return true
}

/** Returns the entry-wise maximum. */
export function join(a: Vector, b: Vector): Vector {
  if (dominates(b, a)) return b
  let joined = a
  for (let i = 0; i < b.length; i += 2) if (entryOf(a, b[i]) < b[i + 1]) joined = withEntry(joined, b[i], b[i + 1])
  return joined
}

/** Returns the entry-wise minimum. */
export function meet(a: Vector, b: Vector): Vector {
  return dominates(b, a) ? a : originsOf(a).flatMap((id) => [id, Math.min(entryOf(a, id), entryOf(b, id))])
}
