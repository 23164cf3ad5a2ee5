/**
 * A stable sort of row numbers that works in time slices: a most-significant-digit radix sort by the doubles of the first
 * key. Each run of ties goes on with the key's next piece, or with the next key. Comparisons settle what doubles cannot.
 *
 * Not here: how columns become doubles (sort-keys.ts), runs on disk (sort-runs.ts).
 */

import { END, knobs, type Step, YIELD } from '../../../base/index.ts'

export interface Slice {
  readonly spent: boolean
}

/** What equal doubles tell about their values. 'continues': the next depth tells more. */
export type Tie = 'equal' | 'continues' | 'unknown'

/** One key of all rows, in the direction of the sort. */
export interface KeyColumn {
  compare(a: number, b: number): number
  /** Runs once, before the first `fill`. */
  prepare?(slice: Slice): Work
  /** Sets `keys[i]` to the double of row `order[i]`, which is never NaN. */
  fill(keys: Float64Array, order: Int32Array, from: number, to: number, depth: number): void
  tie(key: number): Tie
  /** The doubles may contradict `compare`. */
  readonly isEstimate?: boolean
}

/** @param abbreviate see types/abbreviation.ts */
export function abbreviatedKey(abbreviate: (row: number) => number, compare: KeyColumn['compare']): KeyColumn {
  return {
    compare,
    fill(keys, order, from, to) {
      for (let i = from; i < to; i++) keys[i] = abbreviate(order[i])
    },
    tie: () => 'unknown',
  }
}

type Work = Generator<void, void, void>

/** Estimate: the memory that sorting takes for each row. */
export const sortBytesPerRow = 24
/** Limit: the buckets of one pass, whose counters fit the first-level cache. */
const maxBuckets = 2048
/** Limit: nested passes, after which comparisons take over. */
const maxDepth = 32

/** Where each bucket of a pass starts, or ends once the rows are distributed. Infinite keys have the outer two. */
interface Buckets {
  least: number
  most: number
  scale: number
  last: number
  isSorted: boolean
  readonly bounds: Int32Array
}

const noKeys = new Float64Array(0)
const noRows = new Int32Array(0)

export class KeySort {
  /** The row numbers in sorted order, once `step` has returned END. */
  order: ArrayLike<number> = noRows
  readonly #count: number
  readonly #columns: readonly KeyColumn[]
  /** The number of columns that are prepared. */
  #prepared = 0
  #rows = noRows
  #keys = noKeys
  #spareRows = noRows
  #spareKeys = noKeys
  /** By depth. */
  #buckets: Buckets[] = []
  #work: Work | undefined = undefined
  #slice: Slice | undefined = undefined
  /** Rows handled since the last look at the clock. */
  #handled = 0

  constructor(count: number, columns: readonly KeyColumn[]) {
    this.#count = count
    this.#columns = columns
  }

  /** Returns END when the rows are sorted, and YIELD when the slice is used up. */
  step(slice: Slice): Step {
    const count = this.#count
    if (this.order.length === count) return END
    if (count <= knobs.maxPlainSortRows) {
      const order = new Array<number>(count)
      for (let row = 0; row < count; row++) order[row] = row
      if (count <= knobs.maxComparedTies) this.#insertRows(order, 0, count, 0)
      else order.sort((a, b) => this.#compare(a, b, 0))
      this.order = order
      return END
    }
    this.#slice = slice
    if (this.#work === undefined) {
      const rows = (this.#rows = new Int32Array(count))
      for (let row = 0; row < count; row++) rows[row] = row
      const scratch = new ArrayBuffer(20 * count)
      this.#keys = new Float64Array(scratch, 0, count)
      this.#spareKeys = new Float64Array(scratch, 8 * count, count)
      this.#spareRows = new Int32Array(scratch, 16 * count, count)
      this.#work = this.#sort(0, count, 0, 0)
    }
    if (!this.#work.next().done) return YIELD
    this.order = this.#rows
    this.#keys = this.#spareKeys = noKeys
    this.#spareRows = noRows
    this.#buckets = []
    return END
  }

  #isDue(rows: number): boolean {
    if ((this.#handled += rows) < knobs.sortKeysPerClockCheck) return false
    this.#handled = 0
    return this.#slice!.spent
  }

  /** By the keys from `k` on. */
  #compare(a: number, b: number, k: number): number {
    for (const columns = this.#columns; k < columns.length; k++) {
      const order = columns[k].compare(a, b)
      if (order !== 0) return order
    }
    return a - b
  }

  /** Sorts rows that tie in the keys before `k`, and in its pieces before `depth`. */
  *#sort(from: number, to: number, k: number, depth: number): Work {
    const column = this.#columns[k]
    if (column === undefined) return
    if (k === this.#prepared) {
      this.#prepared++
      if (column.prepare !== undefined) yield* column.prepare(this.#slice!)
    }
    const rows = this.#rows
    const keys = this.#keys
    for (let at = from; at < to; at += knobs.sortKeysPerClockCheck) {
      const end = Math.min(to, at + knobs.sortKeysPerClockCheck)
      column.fill(keys, rows, at, end, depth)
      if (this.#isDue(end - at)) yield
    }
    yield* this.#sortDoubles(from, to, 0)
    const { isEstimate } = column
    const isLast = k === this.#columns.length - 1
    let isWrong = false
    for (let start = from, end = from; start < to; start = end) {
      if (!isEstimate) start = nextTie(keys, start, to)
      if (start === to) break
      end = endOfTie(keys, start, to)
      const tie = column.tie(keys[start])
      if (end - start === 1 || (tie === 'equal' && isLast)) this.#handled++
      else if (end - start <= knobs.maxComparedTies) this.#insertRows(rows, start, end, tie === 'equal' ? k + 1 : k)
      else if (tie === 'continues' && depth < maxDepth) yield* this.#sort(start, end, k, depth + 1)
      else if (k < maxDepth && (tie === 'equal' || (yield* this.#areEqual(start, end, column))))
        yield* this.#sort(start, end, k + 1, 0)
      else yield* this.#merge(start, end, (a, b) => this.#compare(a, b, k))
      if (isEstimate && start > from) isWrong ||= column.compare(rows[start - 1], rows[start]) >= 0
      if (this.#isDue(end - start)) yield
    }
    if (isWrong) yield* this.#merge(from, to, (a, b) => this.#compare(a, b, k))
  }

  *#areEqual(from: number, to: number, column: KeyColumn): Generator<void, boolean, void> {
    for (let i = from + 1; i < to; i++) {
      if (column.compare(this.#rows[from], this.#rows[i]) !== 0) return false
      if (this.#isDue(4)) yield
    }
    return true
  }

  #insertRows(rows: Int32Array | number[], from: number, to: number, k: number): void {
    for (let i = from + 1; i < to; i++) {
      const row = rows[i]
      let at = i
      for (; at > from && this.#compare(rows[at - 1], row, k) > 0; at--) rows[at] = rows[at - 1]
      rows[at] = row
    }
  }

  /** Distributes the rows by each key's place between the least and the greatest, and then sorts each bucket. */
  *#sortDoubles(from: number, to: number, depth: number): Work {
    const rows = this.#rows
    const keys = this.#keys
    const few = knobs.maxInsertedKeys
    if (to - from < few) return insertKeys(keys, rows, from, to)
    const stride = 4 * knobs.sortKeysPerClockCheck
    const buckets = this.#startBuckets(depth, to - from)
    for (let at = from; at < to; at += stride) {
      survey(keys, at, Math.min(to, at + stride), at > from, buckets)
      if (to - at > stride && this.#isDue(stride)) yield
    }
    if (buckets.isSorted) return
    const { least, most, last, bounds } = buckets
    buckets.scale = least < most ? (last - 2) / (most - least) : 1
    if (depth === maxDepth || buckets.scale === 0 || !Number.isFinite(buckets.scale))
      return yield* this.#mergeDoubles(from, to)
    bounds.fill(0, 0, last + 1)
    for (let at = from; at < to; at += stride) {
      countBuckets(keys, at, Math.min(to, at + stride), buckets)
      if (to - at > stride && this.#isDue(stride)) yield
    }
    startsOfBuckets(buckets, from)
    for (let at = from; at < to; at += stride) {
      this.#distribute(at, Math.min(to, at + stride), buckets)
      if (to - at > stride && this.#isDue(stride)) yield
    }
    this.#copyBack(from, to)
    for (let b = 0, start = from; b <= last; start = bounds[b++]) {
      const size = bounds[b] - start
      if (size < 2) continue
      if (size >= few) yield* this.#sortDoubles(start, bounds[b], depth + 1)
      else insertKeys(keys, rows, start, bounds[b])
      if (this.#isDue(size)) yield
    }
  }

  #startBuckets(depth: number, rows: number): Buckets {
    const size = Math.min(maxBuckets, this.#count) + 3
    const buckets = (this.#buckets[depth] ??= {
      least: 0,
      most: 0,
      scale: 0,
      last: 0,
      isSorted: true,
      bounds: new Int32Array(size),
    })
    buckets.least = Number.POSITIVE_INFINITY
    buckets.most = Number.NEGATIVE_INFINITY
    buckets.last = Math.min(maxBuckets, rows) + 2
    buckets.isSorted = true
    return buckets
  }

  #distribute(from: number, to: number, { least, scale, last, bounds }: Buckets): void {
    const rows = this.#rows
    const keys = this.#keys
    const spareRows = this.#spareRows
    const spareKeys = this.#spareKeys
    for (let i = from; i < to; i++) {
      const at = bounds[bucketOf(keys[i], least, scale, last)]++
      spareKeys[at] = keys[i]
      spareRows[at] = rows[i]
    }
  }

  #copyBack(from: number, to: number): void {
    const rows = this.#rows
    const keys = this.#keys
    const spareRows = this.#spareRows
    const spareKeys = this.#spareKeys
    for (let i = from; i < to; i++) {
      keys[i] = spareKeys[i]
      rows[i] = spareRows[i]
    }
  }

  /** For doubles that buckets do not separate. Meanwhile the spare keys are indexed by row. */
  *#mergeDoubles(from: number, to: number): Work {
    const rows = this.#rows
    const keys = this.#keys
    const ofRow = this.#spareKeys
    for (let i = from; i < to; i++) ofRow[rows[i]] = keys[i]
    yield* this.#merge(from, to, (a, b) => (ofRow[a] < ofRow[b] ? -1 : ofRow[a] > ofRow[b] ? 1 : a - b))
    for (let i = from; i < to; i++) keys[i] = ofRow[rows[i]]
  }

  /** A merge sort. Runs that are already in order cost one comparison. */
  *#merge(from: number, to: number, compare: KeyColumn['compare']): Work {
    const rows = this.#rows
    const spare = this.#spareRows
    for (let run = 1; run < to - from; run *= 2)
      for (let start = from; start + run < to; start += 2 * run) {
        if (this.#isDue(4)) yield
        const middle = start + run
        if (run > 2 && compare(rows[middle - 1], rows[middle]) < 0) continue
        const end = Math.min(to, middle + run)
        for (let i = start; i < middle; i++) spare[i] = rows[i]
        for (let left = start, right = middle, out = start; left < middle; out++) {
          rows[out] = right < end && compare(spare[left], rows[right]) > 0 ? rows[right++] : spare[left++]
          if (this.#isDue(4)) yield
        }
      }
  }
}

/** Returns the first position whose key equals the next one, or `to`. */
function nextTie(keys: Float64Array, from: number, to: number): number {
  for (let i = from + 1; i < to; i++) if (keys[i] === keys[i - 1]) return i - 1
  return to
}

function endOfTie(keys: Float64Array, from: number, to: number): number {
  let end = from + 1
  while (end < to && keys[end] === keys[from]) end++
  return end
}

function insertKeys(keys: Float64Array, rows: Int32Array, from: number, to: number): void {
  for (let i = from + 1; i < to; i++) {
    const key = keys[i]
    if (keys[i - 1] <= key) continue
    const row = rows[i]
    let at = i
    for (; at > from && keys[at - 1] > key; at--) {
      keys[at] = keys[at - 1]
      rows[at] = rows[at - 1]
    }
    keys[at] = key
    rows[at] = row
  }
}

function survey(keys: Float64Array, from: number, to: number, hasPrevious: boolean, buckets: Buckets): void {
  let { least, most, isSorted } = buckets
  for (let i = from, previous = keys[hasPrevious ? from - 1 : from]; i < to; i++) {
    const key = keys[i]
    if (key < least && key !== Number.NEGATIVE_INFINITY) least = key
    if (key > most && key !== Number.POSITIVE_INFINITY) most = key
    if (key < previous) isSorted = false
    previous = key
  }
  buckets.least = least
  buckets.most = most
  buckets.isSorted = isSorted
}

function bucketOf(key: number, least: number, scale: number, last: number): number {
  if (key === Number.POSITIVE_INFINITY) return last
  return key === Number.NEGATIVE_INFINITY ? 0 : 1 + (((key - least) * scale) | 0)
}

function countBuckets(keys: Float64Array, from: number, to: number, { least, scale, last, bounds }: Buckets): void {
  for (let i = from; i < to; i++) bounds[bucketOf(keys[i], least, scale, last)]++
}

function startsOfBuckets({ bounds, last }: Buckets, from: number): void {
  for (let b = 0, start = from; b <= last; b++) {
    const size = bounds[b]
    bounds[b] = start
    start += size
  }
}

export class GradualSort<T> {
  /** Sorted once `step` has returned END. */
  rows: T[]
  readonly #order: (a: T, b: T) => number
  readonly #sort: KeySort | undefined
  readonly #sorted: T[] = []

  /** @param abbreviate see types/abbreviation.ts */
  constructor(rows: T[], order: (a: T, b: T) => number, abbreviate?: (row: T) => number) {
    this.rows = rows
    this.#order = order
    if (rows.length <= knobs.maxPlainSortRows) return
    const key = abbreviate === undefined ? () => 0 : (i: number) => abbreviate(rows[i])
    this.#sort = new KeySort(rows.length, [abbreviatedKey(key, (a, b) => order(rows[a], rows[b]))])
  }

  /** As `KeySort.step`. */
  step(slice: Slice): Step {
    const sort = this.#sort
    if (sort === undefined) {
      this.rows.sort(this.#order)
      return END
    }
    if (sort.step(slice) === YIELD) return YIELD
    const sorted = this.#sorted
    while (sorted.length < this.rows.length)
      if (sorted.push(this.rows[sort.order[sorted.length]]) % knobs.sortKeysPerClockCheck === 0 && slice.spent)
        return YIELD
    this.rows = sorted
    return END
  }
}
