/**
 * A stable merge sort that works in time slices. It moves a vector of abbreviated keys and one of row numbers, and
 * looks at rows only where their keys tie.
 *
 * Not here: what the rows are (sort.ts), runs on disk.
 */

import { END, knobs, type Step, YIELD } from '../../../base/index.ts'
import type { Value } from '../../types/type.ts'
import { type KeyAbbreviation, packKeys, presort, type Slice } from './sort-keys.ts'

const abbreviated: readonly KeyAbbreviation[] = [{ abbreviate: (key) => key, isInteger: false }]
const noKeys = new Float64Array(0)

export class KeySort {
  /** The row numbers in sorted order, once `step` has returned END. */
  order: Int32Array
  #keys: Float64Array
  #nextOrder: Int32Array
  #nextKeys: Float64Array
  #preparing: Generator<void, void, void> | undefined
  readonly #abbreviations: readonly KeyAbbreviation[]
  readonly #cell: (row: number, key: number) => Value
  #compare: (a: number, b: number) => number
  /** Set while the keys may contradict `#compare`: the rows before this one are verified. */
  #verified: number | undefined
  /** The length of the sorted runs. */
  #run = 1
  /** The merge in progress: the start of its pair of runs, their heads, and the output position. */
  #pair = 0
  #left = 0
  #right = 1
  #out = 0

  /** @param abbreviations of the first keys, whose values `cell` returns. By default it returns the first key's abbreviation. */
  constructor(
    count: number,
    cell: (row: number, key: number) => Value,
    compare: (a: number, b: number) => number,
    abbreviations = abbreviated,
  ) {
    const scratch = new ArrayBuffer(16 * count)
    this.#keys = new Float64Array(scratch, 0, count)
    this.#nextKeys = new Float64Array(scratch, 8 * count, count)
    const orders = new ArrayBuffer(8 * count)
    this.order = new Int32Array(orders, 0, count)
    this.#nextOrder = new Int32Array(orders, 4 * count, count)
    this.#abbreviations = abbreviations
    this.#cell = cell
    this.#compare = compare
  }

  /** Returns END when the rows are sorted, and YIELD when the slice is used up. */
  step(slice: Slice): Step {
    const count = this.order.length
    if (!(this.#preparing ??= this.#prepare(slice)).next().done) return YIELD
    while (this.#run < count) {
      this.#merge(Math.min(count, this.#out + knobs.sortRowsPerClockCheck))
      if (this.#out === count) this.#startPass()
      if (count > knobs.sortRowsPerClockCheck && slice.spent) return YIELD
    }
    for (const { order } = this; this.#verified !== undefined && this.#verified < count; ) {
      const i = this.#verified++
      if (this.#keys[i - 1] !== this.#keys[i] && this.#compare(order[i - 1], order[i]) >= 0) return this.#correct(slice)
      if (i % knobs.sortRowsPerClockCheck === 0 && slice.spent) return YIELD
    }
    this.#keys = this.#nextKeys = noKeys
    return END
  }

  /** Merges again without the estimated keys. Runs that are already in order cost one comparison. */
  #correct(slice: Slice): Step {
    const compare = this.#compare
    this.#compare = (a, b) => compare(a, b) || a - b
    this.#keys.fill(0)
    this.#verified = undefined
    this.#run = this.#right = 1
    return this.step(slice)
  }

  *#prepare(slice: Slice): Generator<void, void, void> {
    const { order } = this
    for (let row = 0; row < order.length; row++) order[row] = row
    if (yield* packKeys(this.#keys, this.#nextKeys, this.#abbreviations, this.#cell, slice)) this.#verified = 1
    if (order.length < knobs.minRadixSortRows) return
    const sorted = yield* presort({ keys: this.#keys, order }, { keys: this.#nextKeys, order: this.#nextOrder }, slice)
    if (sorted.order !== order) this.#swap()
    for (let from = 0; from < order.length; from += knobs.sortRowsPerClockCheck) {
      if (!this.#insert(from, Math.min(order.length, from + knobs.sortRowsPerClockCheck))) return
      if (slice.spent) yield
    }
    this.#run = order.length
  }

  /** Insertion sort, for the ties and near ties that the radix sort leaves. Gives up, returning false, if they are many. */
  #insert(from: number, to: number): boolean {
    const { order } = this
    const keys = this.#keys
    let moves = 0
    for (let i = Math.max(1, from); i < to; i++) {
      const key = keys[i]
      if (keys[i - 1] < key) continue
      const row = order[i]
      const least = Math.max(0, i - knobs.maxInsertionSortMoves)
      let at = i
      for (; at > least && (keys[at - 1] === key ? this.#compare(order[at - 1], row) > 0 : keys[at - 1] > key); at--) {
        keys[at] = keys[at - 1]
        order[at] = order[at - 1]
      }
      keys[at] = key
      order[at] = row
      moves += i - at
      if (moves >= knobs.maxInsertionSortMoves) return false
    }
    return true
  }

  #swap(): void {
    ;[this.order, this.#nextOrder] = [this.#nextOrder, this.order]
    ;[this.#keys, this.#nextKeys] = [this.#nextKeys, this.#keys]
  }

  #startPass(): void {
    this.#swap()
    this.#run *= 2
    this.#pair = this.#left = this.#out = 0
    this.#right = this.#run
  }

  /** Merges pairs of runs until the output reaches `stop`. */
  #merge(stop: number): void {
    const { order } = this
    const keys = this.#keys
    const nextOrder = this.#nextOrder
    const nextKeys = this.#nextKeys
    const compare = this.#compare
    const run = this.#run
    let left = this.#left
    let right = this.#right
    let out = this.#out
    while (out < stop) {
      const middle = Math.min(this.#pair + run, order.length)
      const end = Math.min(middle + run, order.length)
      // Input is often in order already.
      const inOrder =
        right >= end ||
        keys[middle - 1] < keys[right] ||
        (run > 4 && keys[middle - 1] === keys[right] && compare(order[middle - 1], order[right]) <= 0)
      for (const last = Math.min(end, stop); out < last; out++) {
        let fromLeft = left < middle
        if (fromLeft && !inOrder && right < end)
          fromLeft = keys[left] === keys[right] ? compare(order[left], order[right]) <= 0 : keys[left] < keys[right]
        const from = fromLeft ? left++ : right++
        nextOrder[out] = order[from]
        nextKeys[out] = keys[from]
      }
      if (out < end) break
      this.#pair = left = end
      right = end + run
    }
    this.#left = left
    this.#right = right
    this.#out = out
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
    this.#sort = new KeySort(rows.length, key, (a, b) => order(rows[a], rows[b]))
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
      if (sorted.push(this.rows[sort.order[sorted.length]]) % (8 * knobs.sortRowsPerClockCheck) === 0 && slice.spent)
        return YIELD
    this.rows = sorted
    return END
  }
}
