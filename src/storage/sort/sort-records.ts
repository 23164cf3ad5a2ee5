/**
 * Sorts the records of one buffer by key. It is stable and pure, so that it runs on a worker.
 *
 * It is a most-significant-digit radix sort whose digits are words of four bytes. The words of a range are loaded once, and
 * sorted by the bytes in which they differ.
 */

import { knobs } from '../../base/index.ts'
import { copyWords } from '../../encoding/index.ts'
import type { CpuJob, Pause } from '../../io/index.ts'
import { addToFilter, hashKey } from '../lsm/hash.ts'
import { commonPrefix, compareAt, keyWord } from '../lsm/order.ts'
import { recordEnd, recordHeader } from './sorted-run.ts'
import { slabOf } from './spill-file.ts'

export interface SortBuffers {
  readonly records: Uint8Array
  readonly count: number
  /** Receives the sorted records. It has the same length. */
  readonly sorted: Uint8Array
  /** Receives a Bloom filter of the keys. */
  readonly filter: Uint8Array | undefined
}

class RadixSort {
  readonly #view: DataView
  /** The offsets of the records. */
  readonly order: Uint32Array
  readonly #words: Uint32Array
  readonly #otherOrder: Uint32Array
  readonly #otherWords: Uint32Array
  readonly #counts = new Uint32Array(256)
  /** The unsorted ranges, each as its start, its end and the length of its keys' common prefix. */
  readonly #ranges: number[] = []

  constructor(view: DataView, count: number) {
    this.#view = view
    this.order = new Uint32Array(count)
    this.#words = new Uint32Array(count)
    this.#otherOrder = new Uint32Array(count)
    this.#otherWords = new Uint32Array(count)
    for (let i = 0, at = 0; i < count; i++, at = recordEnd(view, at)) this.order[i] = at
  }

  run(pause: Pause): void {
    const ranges = this.#ranges
    this.#add(0, this.order.length, 0)
    while (ranges.length > 0) {
      const [depth, end, start] = [ranges.pop()!, ranges.pop()!, ranges.pop()!]
      if (!this.#isSorted(start, end, depth)) this.#split(start, end, this.#prefixOf(start, end))
      pause()
    }
  }

  #compare(a: number, b: number, depth: number): number {
    const view = this.#view
    const x = view.getUint16(a)
    const y = view.getUint16(b)
    return compareAt(view, a + recordHeader, x, view, b + recordHeader, y, Math.min(depth, x, y))
  }

  #add(start: number, end: number, depth: number): void {
    if (end - start >= knobs.minRadixRecords) {
      this.#ranges.push(start, end, depth)
      return
    }
    const { order } = this
    for (let i = start + 1; i < end; i++) {
      const record = order[i]
      let at = i
      for (; at > start && this.#compare(order[at - 1], record, depth) > 0; at--) order[at] = order[at - 1]
      order[at] = record
    }
  }

  #isSorted(start: number, end: number, depth: number): boolean {
    for (let i = start + 1; i < end; i++) if (this.#compare(this.order[i - 1], this.order[i], depth) > 0) return false
    return true
  }

  /** Returns the length of the range's common prefix. */
  #prefixOf(start: number, end: number): number {
    const view = this.#view
    const first = this.order[start]
    let prefix = view.getUint16(first)
    for (let i = start + 1; i < end; i++) {
      const at = this.order[i]
      prefix = commonPrefix(view, first + recordHeader, prefix, view, at + recordHeader, view.getUint16(at))
    }
    return prefix
  }

  /** Sorts a range by the word at `depth`, and queues the parts whose words are equal. */
  #split(start: number, end: number, depth: number): void {
    const { order } = this
    const words = this.#words
    const view = this.#view
    let differences = 0
    let shortest = Number.POSITIVE_INFINITY
    for (let i = start; i < end; i++) {
      const length = view.getUint16(order[i])
      words[i] = keyWord(view, order[i] + recordHeader, length, depth)
      differences |= words[i] ^ words[start]
      shortest = Math.min(shortest, length)
    }
    if (differences === 0) {
      // Some keys end within the word, and the others continue with zeros.
      const sorted = [...order.subarray(start, end)].sort((a, b) => this.#compare(a, b, depth))
      order.set(sorted, start)
      return
    }
    for (let shift = 0; shift < 32; shift += 8) if ((differences >>> shift) & 0xff) this.#distribute(start, end, shift)
    for (let from = start, to = start + 1; from < end; from = to++) {
      while (to < end && words[to] === words[from]) to++
      if (to - from > 1) this.#add(from, to, Math.min(shortest, depth + 4))
    }
  }

  /** One pass of a counting sort, by the byte of the words at `shift`. */
  #distribute(start: number, end: number, shift: number): void {
    const { order } = this
    const [words, counts, otherOrder, otherWords] = [this.#words, this.#counts, this.#otherOrder, this.#otherWords]
    counts.fill(0)
    for (let i = start; i < end; i++) counts[(words[i] >>> shift) & 0xff]++
    for (let digit = 0, at = start; digit < 256; digit++) {
      const count = counts[digit]
      counts[digit] = at
      at += count
    }
    for (let i = start; i < end; i++) {
      const at = counts[(words[i] >>> shift) & 0xff]++
      otherOrder[at] = order[i]
      otherWords[at] = words[i]
    }
    order.set(otherOrder.subarray(start, end), start)
    words.set(otherWords.subarray(start, end), start)
  }
}

/** Returns the offsets of the first `count` records, in the order of their keys. */
export function sortedOffsets(records: DataView, count: number, pause: Pause = () => {}): Uint32Array {
  const sort = new RadixSort(records, count)
  sort.run(pause)
  return sort.order
}

export function sortJob(buffers: SortBuffers, pause: Pause): SortBuffers {
  const { count, filter } = buffers
  const [from, to] = [slabOf(buffers.records), slabOf(buffers.sorted)]
  const order = sortedOffsets(from.view, count, pause)
  for (let i = 0, at = 0; i < count; i++) {
    const start = order[i]
    const end = recordEnd(from.view, start)
    copyWords(from, start, end, to, at)
    if (filter !== undefined) addToFilter(filter, hashKey(from.view, start + recordHeader, from.view.getUint16(start)))
    at += end - start
    if (i % 1024 === 0) pause()
  }
  return buffers
}

export const sortRecords: CpuJob<SortBuffers, SortBuffers> = { module: import.meta.url, name: 'sortJob', run: sortJob }
