/**
 * A sorted run of an external merge sort: records in blocks, each of which is in memory or in a temporary file.
 *
 *   record   u16 key length │ u32 value length │ u32 tag │ key │ value
 */

import { END, knobs, ROW, type Step, successor, WAIT } from '../../base/index.ts'
import { copyOf } from '../../encoding/index.ts'
import type { Slab } from '../engine.ts'
import { compareKeys } from '../key-order.ts'
import { filterHas, hashKey } from '../lsm/hash.ts'
import { compareAt, SearchKey } from '../lsm/order.ts'
import { type SpillFile, slabOf } from './spill-file.ts'

export const recordHeader = 10

const sought = new SearchKey()

export function recordEnd(view: DataView, at: number): number {
  return at + recordHeader + view.getUint16(at) + view.getUint32(at + 2)
}

interface Block {
  readonly firstKey: Uint8Array
  readonly length: number
  readonly count: number
  /** Undefined if the block is at `position` in the file. */
  readonly slab: Slab | undefined
  readonly position: number
  /** The offsets of the records in `slab`, once it has been read. */
  offsets?: Int32Array
}

/** Consecutive records: their end, the offset of the last one, and their count. */
interface Extent {
  end: number
  last: number
  count: number
}

/** Moves the extent to the records that follow it and begin before `limit`. */
function measure(view: DataView, limit: number, extent: Extent): void {
  for (extent.count = 0; extent.end < limit; extent.count++) extent.end = recordEnd(view, (extent.last = extent.end))
}

export class SortedRun {
  readonly blocks: Block[] = []
  lastKey: Uint8Array = new Uint8Array(0)
  file: SpillFile | undefined
  filter: Uint8Array | undefined

  /** Returns false if the run certainly lacks the key. */
  mayHave(key: Uint8Array): boolean {
    if (compareKeys(key, this.blocks[0].firstKey) < 0 || compareKeys(key, this.lastKey) > 0) return false
    if (this.filter === undefined) return true
    sought.set(key)
    return filterHas(this.filter, hashKey(sought.view, 0, key.length))
  }

  /** Adds sorted records that follow the run's. It keeps their memory, unless they are at `position` in `file`. */
  extend(records: Uint8Array, file?: SpillFile, position = 0, blockBytes: number = knobs.sortedRunBlockBytes): void {
    const { bytes, view } = slabOf(records)
    const keyAt = (at: number): Uint8Array => copyOf(bytes, at + recordHeader, at + recordHeader + view.getUint16(at))
    this.file ??= file
    const block: Extent = { end: 0, last: 0, count: 0 }
    for (let start = 0; start < bytes.length; start = block.end) {
      measure(view, Math.min(bytes.length, start + blockBytes), block)
      const { end, count } = block
      const slab = file === undefined ? slabOf(bytes.subarray(start, end)) : undefined
      this.blocks.push({ firstKey: keyAt(start), length: end - start, count, slab, position: position + start })
    }
    this.lastKey = keyAt(block.last)
  }
}

/** Reads a run in one direction. After ROW, the fields describe a record, whose bytes never change. */
export class RunCursor {
  slab: Slab = slabOf(new Uint8Array(0))
  keyStart = 0
  /** The value begins here. */
  keyEnd = 0
  valueEnd = 0
  tag = 0
  /** For a merge: the first four bytes of the key in which its keys may differ, as a signed number. */
  word = 0
  /** The position of the run among those that are merged. */
  readonly rank: number
  readonly #run: SortedRun
  readonly #direction: number
  #block: number
  /** The block in `slab`, and the offsets of its records. */
  #opened = -1
  #offsets: Int32Array = new Int32Array(0)
  /** The current record's index. Undefined means the block's first one in this direction. */
  #at: number | undefined
  #sought: Uint8Array | undefined
  /** Blocks that were read from the file or are being read. */
  readonly #loads = new Map<number, { slab?: Slab; done: Promise<void> }>()

  constructor(run: SortedRun, rank = 0, reverse = false) {
    this.#run = run
    this.rank = rank
    this.#direction = reverse ? -1 : 1
    this.#block = reverse ? run.blocks.length - 1 : 0
  }

  /** Moves to the first key at or above this one; in reverse, to the last key below it. Then call `current`. */
  seek(key: Uint8Array): void {
    this.#block = this.#blockBelow(key)
    this.#sought = key
  }

  /** Reads the record with this key, from one block: ROW, END, or WAIT. For a cursor that goes forwards. */
  find(key: Uint8Array): Step {
    this.#block = this.#blockBelow(successor(key))
    if (this.#opened !== this.#block && !this.#open()) return WAIT
    this.#at = this.#lowerBound(key)
    if (this.#at === this.#offsets.length) return END
    this.current()
    return compareKeys(this.slab.bytes.subarray(this.keyStart, this.keyEnd), key) === 0 ? ROW : END
  }

  /** The last block that begins below the key, or else the first. */
  #blockBelow(key: Uint8Array): number {
    const { blocks } = this.#run
    let low = 0
    for (let high = blocks.length - 1; low < high;) {
      const middle = (low + high + 1) >>> 1
      if (compareKeys(blocks[middle].firstKey, key) < 0) low = middle
      else high = middle - 1
    }
    return low
  }

  advance(): void {
    this.#at! += this.#direction
  }

  /** Returns ROW, END, or WAIT: await `ready()` and call it again. */
  current(): Step {
    for (;;) {
      if (this.#block < 0 || this.#block >= this.#run.blocks.length) return END
      if (this.#opened !== this.#block && !this.#open()) return WAIT
      const offsets = this.#offsets
      if (this.#sought !== undefined) this.#at = this.#lowerBound(this.#sought) - (this.#direction < 0 ? 1 : 0)
      this.#sought = undefined
      const at = (this.#at ??= this.#direction < 0 ? offsets.length - 1 : 0)
      if (at >= 0 && at < offsets.length) {
        const { view } = this.slab
        const start = offsets[at]
        this.keyStart = start + recordHeader
        this.keyEnd = this.keyStart + view.getUint16(start)
        this.valueEnd = this.keyEnd + view.getUint32(start + 2)
        this.tag = view.getUint32(start + 6)
        return ROW
      }
      this.#block += this.#direction
      this.#at = undefined
      this.#load(this.#block + this.#direction)
    }
  }

  ready(): Promise<void> {
    return this.#load(this.#block) ?? Promise.resolve()
  }

  #load(number: number): Promise<void> | undefined {
    const block = this.#run.blocks[number]
    if (block === undefined || block.slab !== undefined || number === this.#opened) return undefined
    let load = this.#loads.get(number)
    if (load === undefined) {
      const done = this.#run.file!.load(block.position, block.length).then((slab) => {
        load!.slab = slab
      })
      // A read ahead may fail unobserved.
      done.catch(() => {})
      this.#loads.set(number, (load = { done }))
    }
    return load.done
  }

  #open(): boolean {
    const number = this.#block
    const block = this.#run.blocks[number]
    const slab = block.slab ?? this.#loads.get(number)?.slab
    if (slab === undefined) return false
    for (const other of this.#loads.keys()) if (other !== number + this.#direction) this.#loads.delete(other)
    this.slab = slab
    this.#opened = number
    this.#offsets = block.offsets ?? new Int32Array(block.count)
    for (let i = 1; i < block.count && block.offsets === undefined; i++)
      this.#offsets[i] = recordEnd(slab.view, this.#offsets[i - 1])
    if (block.slab !== undefined) block.offsets = this.#offsets
    return true
  }

  #lowerBound(key: Uint8Array): number {
    const { view } = this.slab
    sought.set(key)
    let low = 0
    for (let high = this.#offsets.length; low < high;) {
      const middle = (low + high) >>> 1
      const start = this.#offsets[middle] + recordHeader
      if (compareAt(view, start, view.getUint16(start - recordHeader), sought.view, 0, key.length) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}
