/**
 * Centroids for the cells of neighbour indexes, by k-means over a sample: k-means++ chooses the first ones, Lloyd's steps
 * move them to the middle of what is nearest to them.
 *
 * Generators stop often, so that the caller can give others their turn.
 */
import { type Cell, fullCell, nearest, type Vector } from './cells.ts'

/** Children of a cell, at most, and how many entries each should have to begin with. */
const mostChildren = 16
const childEntries = 16
/** Vectors that one set of centroids is made from. */
const trained = 64 * mostChildren
const rounds = 8
/** How many numbers are multiplied between two stops. */
const stretch = 1 << 18

/** The children that the cell and those below it should have, as the sample has it. Each vector of it stands for `weight` entries. */
export function* growTree(
  cell: Cell,
  sample: readonly Vector[],
  weight: number,
  random: RepeatableRandom,
): Generator<void, Cell[], void> {
  const entries = sample.length * weight
  const count = Math.min(mostChildren, Math.ceil(entries / childEntries), Math.floor(sample.length / 4))
  if (entries <= fullCell || count < 2) return []
  const centroids = yield* findCentroids(pick(sample, trained, random), count, random)
  const dimensions = sample[0].length
  // What is all alike cannot be told apart.
  if (centroids.length === dimensions) return []
  cell.divide(centroids, dimensions)
  const parts: Vector[][] = cell.children.map(() => [])
  const pause = Math.ceil(stretch / centroids.length)
  for (let i = 0; i < sample.length; i++) {
    parts[nearest(centroids, sample[i], 1)].push(sample[i])
    if (i % pause === 0) yield
  }
  const out = [cell]
  for (const [i, child] of cell.children.entries()) out.push(...(yield* growTree(child, parts[i], weight, random)))
  return out
}

/** So many of them, drawn at random. */
function pick(sample: readonly Vector[], count: number, random: RepeatableRandom): readonly Vector[] {
  if (sample.length <= count) return sample
  return Array.from({ length: count }, () => sample[random.below(sample.length)])
}

/** One after the other; fewer where the vectors do not differ. */
function* findCentroids(
  sample: readonly Vector[],
  count: number,
  random: RepeatableRandom,
): Generator<void, Vector, void> {
  const dimensions = sample[0].length
  let centroids: Vector = sample[random.below(sample.length)].slice()
  const far = new Float64Array(sample.length).fill(Number.POSITIVE_INFINITY)
  const pause = Math.ceil(stretch / dimensions)
  while (centroids.length < count * dimensions) {
    const last = centroids.subarray(centroids.length - dimensions)
    let total = 0
    for (let i = 0; i < sample.length; i++) {
      far[i] = Math.min(far[i], squaredDistance(sample[i], last))
      total += far[i]
      if (i % pause === 0) yield
    }
    if (total === 0) break
    // The further a vector is from all of them, the more likely it is the next.
    let left = (total * random.below(0x1_0000_0000)) / 0x1_0000_0000
    let next = 0
    while (next < sample.length - 1 && left >= far[next]) left -= far[next++]
    const more = new Float32Array(centroids.length + dimensions)
    more.set(centroids)
    more.set(sample[next], centroids.length)
    centroids = more
  }
  for (let round = 0; round < rounds; round++) yield* move(centroids, sample)
  return centroids
}

function* move(centroids: Vector, sample: readonly Vector[]): Generator<void, void, void> {
  const dimensions = sample[0].length
  const sums = new Float64Array(centroids.length)
  const counts = new Uint32Array(centroids.length / dimensions)
  const pause = Math.ceil(stretch / centroids.length)
  for (let i = 0; i < sample.length; i++) {
    const to = nearest(centroids, sample[i], 1)
    counts[to]++
    for (let k = 0; k < dimensions; k++) sums[to * dimensions + k] += sample[i][k]
    if (i % pause === 0) yield
  }
  for (let i = 0; i < centroids.length; i++) {
    const count = counts[Math.floor(i / dimensions)]
    if (count > 0) centroids[i] = sums[i] / count
  }
}

function squaredDistance(a: Vector, b: Vector): number {
  let sum = 0
  for (let i = 0; i < a.length; i++) sum += (a[i] - b[i]) ** 2
  return sum
}

/** A hash of a counter. The same rows then give the same tree, and with it the same results and recall. */
export class RepeatableRandom {
  #draws = 0

  below(bound: number): number {
    let hash = Math.imul(++this.#draws, 0x9e3779b1)
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
    return Math.floor((((hash ^ (hash >>> 16)) >>> 0) / 2 ** 32) * bound)
  }
}
