/**
 * Sorts the records of one buffer by key. It is stable and pure, so that it runs on a worker.
 *
 * It is a most-significant-digit radix sort whose digits are words of four bytes. The words of a range are loaded once, and
 * sorted by the bytes in which they differ.
 */

import { knobs } from '../../base/index.ts'
import { copyWords } from '../../encoding/index.ts'
import type { CpuJob, Pause } from '../../io/index.ts'
import type { Slab } from '../engine.ts'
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

/** Loops take this many records in one call. V8 compiles a longer one twice, and leaves it slowly each time that it ends. */
export const stepRecords = 256

/** The working arrays of this thread's last sort. Fresh ones would cost a page fault for every thousand words. */
let scratch = new Int32Array(0)
/** Limit: what a thread keeps between jobs, in the budget's `runtime`. An idle worker ends. */
const maxScratchBytes = 4 << 20

/** Returns an array with arbitrary contents, which the next call reuses. */
export function workSpace(length: number): Int32Array {
  const space = scratch.length >= length ? scratch : new Int32Array(length + (length >> 2))
  if (space.byteLength <= maxScratchBytes) scratch = space
  return space.subarray(0, length)
}

/** Returns the size of the offsets and working arrays for so many records. A job's caller charges it while the job runs. */
export function workBytes(count: number): number {
  return 19 * count
}

/** The word of a record's key at `depth`, as a signed number of the same order. */
function wordAt(view: DataView, at: number, depth: number): number {
  return keyWord(view, at + recordHeader, view.getUint16(at), depth) ^ 0x8000_0000
}

class RadixSort {
  readonly #view: DataView
  /** The offsets of the records. */
  readonly #order: Int32Array
  readonly #words: Int32Array
  readonly #otherOrder: Int32Array
  readonly #otherWords: Int32Array
  readonly #counts = new Int32Array(256)
  /** The unsorted ranges, each as its start, its end and the length of its keys' common prefix. */
  readonly #ranges: number[] = []
  /** Of the range that is being split: the bits in which its words differ, and the length of its shortest key. */
  #differences = 0
  #shortest = 0

  constructor(view: DataView, order: Int32Array) {
    const count = order.length
    this.#view = view
    this.#order = order
    const space = workSpace(3 * count)
    this.#words = space.subarray(0, count)
    this.#otherOrder = space.subarray(count, 2 * count)
    this.#otherWords = space.subarray(2 * count, 3 * count)
  }

  /** @param prefix a length that all keys share */
  run(prefix: number, pause: Pause): void {
    const ranges = this.#ranges
    this.#add(0, this.#order.length, prefix)
    while (ranges.length > 0) {
      const depth = ranges.pop()!
      const end = ranges.pop()!
      const start = ranges.pop()!
      if (!this.#isSorted(start, end, depth)) this.#split(start, end, depth + this.#prefixOf(start, end, depth))
      pause()
    }
  }

  #compare(a: number, b: number, depth: number): number {
    const view = this.#view
    const x = view.getUint16(a)
    const y = view.getUint16(b)
    return compareAt(view, a + recordHeader, x, view, b + recordHeader, y, Math.min(depth, x, y))
  }

  /** Queues a range, or sorts a short one by insertion. */
  #add(start: number, end: number, depth: number): void {
    if (end - start >= knobs.minRadixRecords) {
      this.#ranges.push(start, end, depth)
      return
    }
    const order = this.#order
    const words = this.#words
    for (let i = start; i < end; i++) words[i] = wordAt(this.#view, order[i], depth)
    for (let i = start + 1; i < end; i++) {
      const record = order[i]
      const word = words[i]
      let at = i
      for (; at > start && words[at - 1] >= word; at--) {
        if (words[at - 1] === word && this.#compare(order[at - 1], record, depth) <= 0) break
        order[at] = order[at - 1]
        words[at] = words[at - 1]
      }
      order[at] = record
      words[at] = word
    }
  }

  #isSorted(start: number, end: number, depth: number): boolean {
    for (let i = start + 1; i < end; i++) if (this.#compare(this.#order[i - 1], this.#order[i], depth) > 0) return false
    return true
  }

  /** Returns the number of bytes after `depth` that the range's keys share. */
  #prefixOf(start: number, end: number, depth: number): number {
    const view = this.#view
    const first = this.#order[start] + recordHeader + depth
    let prefix = view.getUint16(this.#order[start]) - depth
    for (let i = start + 1; i < end && prefix > 0; i++) {
      const at = this.#order[i]
      prefix = commonPrefix(view, first, prefix, view, at + recordHeader + depth, view.getUint16(at) - depth)
    }
    return prefix
  }

  #loadWords(start: number, end: number, depth: number, first: number): void {
    const order = this.#order
    const words = this.#words
    const view = this.#view
    let differences = this.#differences
    let shortest = this.#shortest
    for (let i = start; i < end; i++) {
      differences |= (words[i] = wordAt(view, order[i], depth)) ^ first
      shortest = Math.min(shortest, view.getUint16(order[i]))
    }
    this.#differences = differences
    this.#shortest = shortest
  }

  /** Sorts a range by the word at `depth`, and queues the parts whose words are equal. */
  #split(start: number, end: number, depth: number): void {
    const first = wordAt(this.#view, this.#order[start], depth)
    this.#differences = 0
    this.#shortest = 0xffff
    for (let i = start; i < end; i += stepRecords) this.#loadWords(i, Math.min(end, i + stepRecords), depth, first)
    const differences = this.#differences
    if (differences === 0) {
      // Some keys end within the word, and the others continue with zeros.
      const sorted = [...this.#order.subarray(start, end)].sort((a, b) => this.#compare(a, b, depth))
      this.#order.set(sorted, start)
      return
    }
    for (let shift = 0; shift < 32; shift += 8) if ((differences >>> shift) & 0xff) this.#distribute(start, end, shift)
    const shared = Math.min(this.#shortest, depth + 4)
    for (let from = start; from < end;) from = this.#addEqualWords(from, end, shared)
  }

  /** Adds some parts from `start` on, and returns the start of the next. */
  #addEqualWords(start: number, end: number, depth: number): number {
    const words = this.#words
    const limit = Math.min(end, start + stepRecords)
    let to = start
    while (to < limit) {
      const from = to++
      while (to < end && words[to] === words[from]) to++
      if (to - from > 1) this.#add(from, to, depth)
    }
    return to
  }

  /** One pass of a counting sort, by the byte of the words at `shift`. */
  #distribute(start: number, end: number, shift: number): void {
    const counts = this.#counts.fill(0)
    for (let i = start; i < end; i += stepRecords)
      countDigits(this.#words, i, Math.min(end, i + stepRecords), shift, counts)
    toPositions(counts, start)
    for (let i = start; i < end; i += stepRecords) this.#scatter(i, Math.min(end, i + stepRecords), shift)
    this.#order.set(this.#otherOrder.subarray(start, end), start)
    this.#words.set(this.#otherWords.subarray(start, end), start)
  }

  #scatter(start: number, end: number, shift: number): void {
    const order = this.#order
    const words = this.#words
    const counts = this.#counts
    const otherOrder = this.#otherOrder
    const otherWords = this.#otherWords
    for (let i = start; i < end; i++) {
      const at = counts[digitOf(words[i], shift)]++
      otherOrder[at] = order[i]
      otherWords[at] = words[i]
    }
  }
}

function digitOf(word: number, shift: number): number {
  return ((word ^ 0x8000_0000) >> shift) & 0xff
}

function countDigits(words: Int32Array, start: number, end: number, shift: number, counts: Int32Array): void {
  for (let i = start; i < end; i++) counts[digitOf(words[i], shift)]++
}

/** Replaces each digit's count by the position of its first word. */
function toPositions(counts: Int32Array, start: number): void {
  for (let digit = 0, at = start; digit < 256; digit++) {
    const count = counts[digit]
    counts[digit] = at
    at += count
  }
}

/** The offsets of records, found in one pass with the prefix of their keys: each pass has to fetch them from memory again. */
export class RecordIndex {
  readonly #view: DataView
  #offsets: Int32Array
  #count = 0
  #at = 0
  /** The length of the prefix that all keys share. */
  #prefix: number

  /** @param end of the last record */
  constructor(view: DataView, end: number, expectedCount: number) {
    this.#view = view
    this.#offsets = new Int32Array(Math.max(1, expectedCount))
    this.#prefix = end === 0 ? 0 : view.getUint16(0)
    while (this.#at < end) {
      if (this.#count === this.#offsets.length) {
        const grown = new Int32Array(Math.ceil((1.1 * this.#count * end) / this.#at) + 1)
        grown.set(this.#offsets)
        this.#offsets = grown
      }
      this.#read(Math.min(this.#offsets.length, this.#count + stepRecords), end)
    }
  }

  get offsets(): Int32Array {
    return this.#offsets.subarray(0, this.#count)
  }

  /** Sorts the offsets by the records' keys, and returns them. */
  sort(pause: Pause): Int32Array {
    const { offsets } = this
    new RadixSort(this.#view, offsets).run(this.#prefix, pause)
    return offsets
  }

  #read(maxCount: number, end: number): void {
    const view = this.#view
    const offsets = this.#offsets
    let count = this.#count
    let at = this.#at
    let prefix = this.#prefix
    for (; count < maxCount && at < end; at = recordEnd(view, at)) {
      offsets[count++] = at
      prefix = commonPrefix(view, recordHeader, prefix, view, at + recordHeader, view.getUint16(at))
    }
    this.#count = count
    this.#at = at
    this.#prefix = prefix
  }
}

/** Returns the offsets of the `count` records before `end`, in the order of their keys. */
export function sortedOffsets(records: DataView, end: number, count: number, pause: Pause = () => {}): Int32Array {
  return new RecordIndex(records, end, count).sort(pause)
}

/** Keeps the loads of `prefetch` from being optimized away. */
const loaded = new Int32Array(1)

/** Loads records into the processor's cache. These loads overlap, unlike those of a loop that branches on each record. */
export function prefetch(bytes: Uint8Array, offsets: Int32Array): void {
  const last = bytes.length - 1
  let sum = 0
  for (let i = 0; i < offsets.length; i++) sum ^= bytes[offsets[i]] ^ bytes[Math.min(last, offsets[i] + 48)]
  loaded[0] = sum
}

/** Copies the records at the offsets to `at`, and returns their end. */
function gather(from: Slab, offsets: Int32Array, to: Slab, at: number, filter: Uint8Array | undefined): number {
  const { view } = from
  prefetch(from.bytes, offsets)
  for (let i = 0; i < offsets.length; i++) {
    const start = offsets[i]
    const end = recordEnd(view, start)
    copyWords(from, start, end, to, at)
    if (filter !== undefined) addToFilter(filter, hashKey(view, start + recordHeader, view.getUint16(start)))
    at += end - start
  }
  return at
}

export function sortJob(buffers: SortBuffers, pause: Pause): SortBuffers {
  const { count, filter } = buffers
  const [from, to] = [slabOf(buffers.records), slabOf(buffers.sorted)]
  const order = sortedOffsets(from.view, from.bytes.length, count, pause)
  for (let i = 0, at = 0; i < count; i += stepRecords, pause())
    at = gather(from, order.subarray(i, i + stepRecords), to, at, filter)
  return buffers
}

export const sortRecords: CpuJob<SortBuffers, SortBuffers> = { module: import.meta.url, name: 'sortJob', run: sortJob }
