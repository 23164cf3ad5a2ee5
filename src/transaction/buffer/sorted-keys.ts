/**
 * The order of a KeyTable's keys, as sorted runs of ids that a walk merges.
 *
 * Each small run is more than twice as long as the next, so a transaction that alternates writes and scans merges a key a
 * logarithmic number of times (Bentley and Saxe, "Decomposable Searching Problems", 1980). Full runs are never merged,
 * which bounds the longest sort. Runs are immutable: a walk sees the keys that existed at its start.
 */

import { knobs } from '../../base/index.ts'
import type { KeyTable } from './key-table.ts'

/** The owner calls `seal` after this many new keys. */
export const fullRun = 16_384

export class SortedKeys {
  readonly #keys: KeyTable
  readonly #runs: Int32Array[] = []
  /** Ids below this are in a run or in the table's ascending prefix. */
  #sorted = 0

  constructor(keys: KeyTable) {
    this.#keys = keys
  }

  /** Sorts the keys added since the last call. */
  seal(): void {
    const keys = this.#keys
    const runs = this.#runs
    let ids: number[] = []
    for (let id = Math.max(this.#sorted, keys.ascending); id < keys.size; id++) ids.push(id)
    this.#sorted = keys.size
    if (ids.length === 0) return
    while (runs.length > 0 && runs.at(-1)!.length < Math.min(fullRun / 2, 2 * ids.length + 1))
      ids = [...runs.pop()!, ...ids]
    const run = new Int32Array(ids)
    sortIds(keys, run, 0)
    runs.push(run)
  }

  /** Walks the keys in [start, end). An absent bound is open. */
  walk(start: Uint8Array | undefined, end: Uint8Array | undefined, reverse: boolean): KeyWalk {
    this.seal()
    return new KeyWalk(this.#keys, this.#runs, start, end, reverse)
  }
}

/**
 * Sorts by the four bytes after the keys' common prefix, as numbers, and then each group of ties by the next four.
 * @param shared the keys are equal up to here, if short ones are padded with zeros
 */
function sortIds(keys: KeyTable, ids: Int32Array, shared: number): void {
  const { bytes } = keys
  const count = ids.length
  if (count <= knobs.maxComparedWriteKeys || count > 2 ** 21 || shared > 64)
    return void ids.sort((a, b) => keys.compareIds(a, b))
  const first = keys.start(ids[0])
  let prefix = Math.max(shared, keys.end(ids[0]) - first)
  for (let i = 1; i < count && prefix > shared; i++) {
    const start = keys.start(ids[i])
    const limit = Math.min(prefix, keys.end(ids[i]) - start)
    for (prefix = shared; prefix < limit && bytes[start + prefix] === bytes[first + prefix]; ) prefix++
  }
  const packed = new Float64Array(count)
  for (let i = 0; i < count; i++) {
    const [from, end] = [keys.start(ids[i]) + prefix, keys.end(ids[i])]
    let word = 0
    for (let at = from; at < from + 4; at++) word = 256 * word + (at < end ? bytes[at] : 0)
    packed[i] = word * 2 ** 21 + i
  }
  packed.sort()
  const unsorted = ids.slice()
  for (let from = 0, to = 0; from < count; from = to) {
    const base = Math.floor(packed[from] / 2 ** 21) * 2 ** 21
    for (; to < count && packed[to] < base + 2 ** 21; to++) ids[to] = unsorted[packed[to] - base]
    if (to - from > 1) sortIds(keys, ids.subarray(from, to), prefix + 4)
  }
}

interface Position {
  /** Undefined for the table's ascending prefix, where a position is the id. */
  readonly run: Int32Array | undefined
  low: number
  high: number
  at: number
  id: number
}

export class KeyWalk {
  /** The current key's id, or -1 at the end. */
  id = -1
  readonly keys: KeyTable
  /** 1 or -1. */
  readonly direction: number
  readonly #positions: Position[] = []
  /** A binary heap of the positions that have keys left. */
  #heap: Position[] = []

  constructor(
    keys: KeyTable,
    runs: readonly Int32Array[],
    start: Uint8Array | undefined,
    end: Uint8Array | undefined,
    reverse: boolean,
  ) {
    this.keys = keys
    this.direction = reverse ? -1 : 1
    for (const run of [undefined, ...runs]) {
      const position = { run, low: 0, high: run?.length ?? keys.ascending, at: 0, id: 0 }
      if (start !== undefined) position.low = this.#lowerBound(position, start)
      if (end !== undefined) position.high = this.#lowerBound(position, end)
      position.at = reverse ? position.high - 1 : position.low
      this.#positions.push(position)
    }
    this.#buildHeap()
  }

  advance(): void {
    const heap = this.#heap
    let moved = heap[0]
    moved.at += this.direction
    if (!load(moved)) moved = heap.pop()!
    if (heap.length === 0) {
      this.id = -1
      return
    }
    let at = 0
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && this.#order(heap[child + 1], heap[child]) < 0) child++
      if (this.#order(moved, heap[child]) < 0) break
      heap[at] = heap[child]
      at = child
    }
    heap[at] = moved
    this.id = heap[0].id
  }

  /** Moves to the first key at or above this one; in reverse, to the last key below it. */
  seek(key: Uint8Array): void {
    for (const position of this.#positions) position.at = this.#lowerBound(position, key) - (this.direction < 0 ? 1 : 0)
    this.#buildHeap()
  }

  #buildHeap(): void {
    this.#heap = this.#positions.filter(load).sort((a, b) => this.#order(a, b))
    this.id = this.#heap[0]?.id ?? -1
  }

  #order(a: Position, b: Position): number {
    return this.direction * this.keys.compareIds(a.id, b.id)
  }

  #lowerBound({ run, low, high }: Position, key: Uint8Array): number {
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.keys.compare(run === undefined ? middle : run[middle], key, 0, key.length) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** Reads the id at the position. Returns false past the end of its range. */
function load(position: Position): boolean {
  const { run, at } = position
  if (at < position.low || at >= position.high) return false
  position.id = run === undefined ? at : run[at]
  return true
}
