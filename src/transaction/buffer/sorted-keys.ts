/**
 * The order of a KeyTable's keys, as sorted runs of ids that a walk merges.
 *
 * Each small run is more than twice as long as the next, so a transaction that alternates writes and scans merges a key a
 * logarithmic number of times (Bentley and Saxe, "Decomposable Searching Problems", 1980). Large runs follow the same
 * rule, but each walk does only a bounded part of their merge. Runs are immutable: a walk sees the keys that existed at its start.
 */

import { heapReplaceTop, knobs } from '../../base/index.ts'
import { IntColumn } from './columns.ts'
import type { KeyTable } from './key-table.ts'

/** The owner calls `seal` after this many new keys. */
export const fullRun = 16_384
/** `seal` leaves runs of this length alone. They precede all shorter ones. */
const largeRun = fullRun / 2
/** The keys that a walk merges for each run of the merge. That costs about as much as its search of the run. */
const mergedPerRun = 8

interface Run {
  readonly ids: IntColumn
  readonly length: number
}

export class SortedKeys {
  readonly #keys: KeyTable
  readonly #runs: Run[] = []
  /** Ids below this are in a run or in the table's ascending prefix. */
  #sorted = 0
  /** The merge in progress of `count` large runs, from position `first`. */
  #merge: { first: number; count: number; walk: KeyWalk; ids: IntColumn; length: number } | undefined

  constructor(keys: KeyTable) {
    this.#keys = keys
  }

  /** Sorts the keys added since the last call. */
  seal(): void {
    const keys = this.#keys
    const runs = this.#runs
    const first = Math.max(this.#sorted, keys.ascending)
    this.#sorted = keys.size
    let length = keys.size - first
    if (length === 0) return
    let kept = runs.length
    while (kept > 0 && runs[kept - 1].length < Math.min(largeRun, 2 * length + 1)) length += runs[--kept].length
    const run = new Int32Array(length)
    let at = 0
    for (const merged of runs.splice(kept)) for (let i = 0; i < merged.length; i++) run[at++] = merged.ids.get(i)
    for (let id = first; at < length; id++) run[at++] = id
    sortIds(keys, run)
    const ids = IntColumn.sized(keys.pager, length, length >= largeRun)
    for (let i = 0; i < length; i++) ids.set(i, run[i])
    runs.push({ ids, length })
  }

  /** Walks the keys in [start, end). An absent bound is open. */
  walk(start: Uint8Array | undefined, end: Uint8Array | undefined, reverse: boolean): KeyWalk {
    this.seal()
    if (this.#runs.length > 1 && this.#runs[1].length >= largeRun) this.#mergeSome()
    return new KeyWalk(this.#keys, [undefined, ...this.#runs], start, end, reverse)
  }

  #mergeSome(): void {
    const runs = this.#runs
    if (this.#merge === undefined) {
      const end = runs.findLastIndex((run) => run.length >= largeRun) + 1
      let first = end - 1
      for (let length = runs[first].length; first > 0 && runs[first - 1].length <= 2 * length;)
        length += runs[--first].length
      if (end - first < 2) return
      const walk = new KeyWalk(this.#keys, runs.slice(first, end), undefined, undefined, false)
      this.#merge = { first, count: end - first, walk, ids: IntColumn.sized(this.#keys.pager, 0, true), length: 0 }
    }
    const merge = this.#merge
    const { walk, ids } = merge
    // An unreadable page abandons the merge.
    this.#merge = undefined
    for (let left = mergedPerRun * merge.count; left > 0 && walk.id >= 0; left--) {
      ids.set(merge.length++, walk.id)
      walk.advance()
    }
    if (walk.id >= 0) this.#merge = merge
    else runs.splice(merge.first, merge.count, { ids, length: merge.length })
  }
}

/** Sorts distinct key ids by their keys. */
export function sortIds(keys: KeyTable, ids: Int32Array): void {
  if (ids.length <= knobs.maxComparedWriteKeys) insertionSort(keys, ids, 0, ids.length)
  else radixSort(keys, ids, new Int32Array(ids.length))
}

function insertionSort(keys: KeyTable, ids: Int32Array, from: number, to: number): void {
  for (let i = from + 1; i < to; i++) {
    const id = ids[i]
    let at = i
    for (; at > from && keys.compareIds(ids[at - 1], id) > 0; at--) ids[at] = ids[at - 1]
    ids[at] = id
  }
}

/** By digit: a key's byte plus 1, or 0 past its end. */
const bucketEnds = new Int32Array(257)

/** Most significant byte first, from the end of each bucket's common prefix. */
function radixSort(keys: KeyTable, ids: Int32Array, scratch: Int32Array): void {
  const pending = [0, ids.length, 0]
  while (pending.length > 0) {
    const shared = pending.pop()!
    const to = pending.pop()!
    const from = pending.pop()!
    const depth = commonPrefix(keys, ids, from, to, shared)
    bucketEnds.fill(0)
    for (let i = from; i < to; i++) bucketEnds[digitOf(keys, (scratch[i] = ids[i]), depth)]++
    for (let digit = 0, at = from; digit < bucketEnds.length; digit++) {
      const count = bucketEnds[digit]
      bucketEnds[digit] = at
      at += count
    }
    for (let i = from; i < to; i++) ids[bucketEnds[digitOf(keys, scratch[i], depth)]++] = scratch[i]
    for (let digit = 0, at = from; at < to; at = bucketEnds[digit++]) {
      if (bucketEnds[digit] - at > knobs.maxComparedWriteKeys) pending.push(at, bucketEnds[digit], depth + 1)
      else insertionSort(keys, ids, at, bucketEnds[digit])
    }
  }
}

function digitOf(keys: KeyTable, id: number, depth: number): number {
  const { bytes, start, end } = keys.view(id)
  return start + depth < end ? bytes[start + depth] + 1 : 0
}

/** @param shared a length that the keys are known to share */
function commonPrefix(keys: KeyTable, ids: Int32Array, from: number, to: number, shared: number): number {
  const first = keys.copy(ids[from])
  let prefix = first.length
  for (let i = from + 1; i < to && prefix > shared; i++) {
    const { bytes, start, end } = keys.view(ids[i])
    const limit = Math.min(prefix, end - start)
    for (prefix = shared; prefix < limit && bytes[start + prefix] === first[prefix];) prefix++
  }
  return prefix
}

interface Position {
  /** Undefined for the table's ascending prefix, where a position is the id. */
  readonly run: IntColumn | undefined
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

  /** @param runs undefined stands for the table's ascending prefix */
  constructor(
    keys: KeyTable,
    runs: readonly (Run | undefined)[],
    start: Uint8Array | undefined,
    end: Uint8Array | undefined,
    reverse: boolean,
  ) {
    this.keys = keys
    this.direction = reverse ? -1 : 1
    for (const run of runs) {
      const position = { run: run?.ids, low: 0, high: run?.length ?? keys.ascending, at: 0, id: 0 }
      if (start !== undefined) position.low = this.#lowerBound(position, start)
      if (end !== undefined) position.high = this.#gallop(position, end)
      if (position.low === position.high) continue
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
    heapReplaceTop(heap, moved, isBefore, this)
    this.id = heap[0].id
  }

  /** Moves to the first key at or above this one; in reverse, to the last key below it. */
  seek(key: Uint8Array): void {
    for (const position of this.#positions) position.at = this.#lowerBound(position, key) - (this.direction < 0 ? 1 : 0)
    this.#buildHeap()
  }

  #buildHeap(): void {
    this.#heap = this.#positions.filter(load).sort((a, b) => (isBefore(a, b, this) ? -1 : 1))
    this.id = this.#heap[0]?.id ?? -1
  }

  #isBelow({ run }: Position, at: number, key: Uint8Array): boolean {
    return this.keys.compare(run === undefined ? at : run.get(at), key, 0, key.length) < 0
  }

  /** As `lowerBound`, by exponential search: most spans are narrow. */
  #gallop(position: Position, key: Uint8Array): number {
    let { low } = position
    let at = low
    for (let step = 1; at < position.high && this.#isBelow(position, at, key); at += step, step *= 4) low = at + 1
    return this.#lowerBound(position, key, low, Math.min(at, position.high))
  }

  #lowerBound(position: Position, key: Uint8Array, low = position.low, high = position.high): number {
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#isBelow(position, middle, key)) low = middle + 1
      else high = middle
    }
    return low
  }
}

const isBefore = (a: Position, b: Position, { direction, keys }: KeyWalk): boolean =>
  direction * keys.compareIds(a.id, b.id) < 0

/** Reads the id at the position. Returns false past the end of its range. */
function load(position: Position): boolean {
  const { run, at } = position
  if (at < position.low || at >= position.high) return false
  position.id = run === undefined ? at : run.get(at)
  return true
}
