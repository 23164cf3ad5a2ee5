/** Divides sorted runs by key into ranges that workers can merge. It copies blocks, and reads only the records at each boundary. */
import { knobs } from '../../base/index.ts'
import type { Pause } from '../../io/index.ts'
import type { Slab } from '../engine.ts'
import { compareKeys } from '../key-order.ts'
import { compareAt } from '../lsm/order.ts'
import { RecordIndex } from './sort-records.ts'
import { recordEnd, recordHeader, type SortedRun } from './sorted-run.ts'
import { slabOf } from './spill-file.ts'

/** The records of one range, run after run. */
export interface RunRange {
  readonly records: Uint8Array
  /** The offset after each run. */
  readonly ends: readonly number[]
}

interface Position {
  readonly run: SortedRun
  block: number
  offset: number
  /** The block, once it has been read. */
  slab: Slab | undefined
}

/**
 * Returns the offset of the first record in [from, to) whose key is not below the bound, or `to`.
 * As a loop of `take`, it made V8 optimize that whole function again in each statement.
 */
function lowerBound(view: DataView, from: number, to: number, bound: DataView, boundLength: number): number {
  let at = from
  while (at < to && compareAt(view, at + recordHeader, view.getUint16(at), bound, 0, boundLength) < 0)
    at = recordEnd(view, at)
  return at
}

export class RunRanges {
  readonly #positions: Position[]
  /** The blocks of all runs by their first keys. */
  readonly #blocks: SortedRun['blocks']
  #nextBlock = 0
  readonly #spareBuffers: ArrayBufferLike[] = []
  readonly #pause: () => Promise<unknown>

  /** @param pause is awaited between small steps */
  constructor(runs: readonly SortedRun[], pause: () => Promise<unknown>) {
    this.#pause = pause
    this.#positions = runs.map((run) => ({ run, block: 0, offset: 0, slab: undefined }))
    this.#blocks = runs.flatMap(({ blocks }) => blocks).sort((a, b) => compareKeys(a.firstKey, b.firstKey))
  }

  /** Returns the lowest key that has not been taken, or undefined at the end. */
  async firstKey(): Promise<Uint8Array | undefined> {
    let least: Uint8Array | undefined
    for (const position of this.#positions) {
      const { run, block, offset } = position
      if (block === run.blocks.length) continue
      const slab = offset === 0 ? undefined : await this.#open(position)
      const start = offset + recordHeader
      const key = slab?.bytes.subarray(start, start + slab.view.getUint16(offset)) ?? run.blocks[block].firstKey
      if (least === undefined || compareKeys(key, least) < 0) least = key
    }
    return least && new Uint8Array(least)
  }

  /** Returns the exclusive end of a range of about `bytes` that begins at the key. Undefined means all the rest. */
  endAfter(start: Uint8Array, bytes: number): Uint8Array | undefined {
    const blocks = this.#blocks
    while (this.#nextBlock < blocks.length && compareKeys(blocks[this.#nextBlock].firstKey, start) < 0)
      this.#nextBlock++
    for (let i = this.#nextBlock, sum = 0; i < blocks.length; sum += blocks[i++].length)
      if (sum >= bytes && compareKeys(blocks[i].firstKey, start) > 0) return blocks[i].firstKey
    return undefined
  }

  /** Copies the records below `end`. @param first sorted records that form the first run */
  async take(end: Uint8Array | undefined, first: Uint8Array = new Uint8Array(0)): Promise<RunRange> {
    const parts = [first]
    const ends = [first.length]
    let length = first.length
    const bound = end && slabOf(end)
    for (const position of this.#positions) {
      const { blocks, lastKey } = position.run
      while (
        position.block < blocks.length &&
        (end === undefined || compareKeys(blocks[position.block].firstKey, end) < 0)
      ) {
        const { bytes, view } = await this.#open(position)
        const size = blocks[position.block].length
        const isWhole = end === undefined || compareKeys(blocks[position.block + 1]?.firstKey ?? lastKey, end) < 0
        const at = isWhole ? size : lowerBound(view, position.offset, size, bound!.view, end!.length)
        parts.push(bytes.subarray(position.offset, at))
        length += at - position.offset
        position.offset = at
        if (at < size) break
        position.block++
        position.offset = 0
        position.slab = undefined
      }
      ends.push(length)
    }
    const records = this.#allocate(length)
    // The page faults of fresh memory make this copy slow.
    for (let i = 0, at = 0; i < parts.length; at += parts[i++].length)
      for (let from = 0; from < parts[i].length; from += knobs.copySliceBytes) {
        records.set(parts[i].subarray(from, from + knobs.copySliceBytes), at + from)
        await this.#pause()
      }
    return { records, ends }
  }

  /** Takes back the records of a range that is done, so that a later range needs no fresh memory. */
  recycle({ buffer }: Uint8Array): void {
    this.#spareBuffers.push(buffer)
  }

  /** Ranges differ in size by about a block of each run. A worker's result moves a buffer only if it is half full. */
  #allocate(length: number): Uint8Array {
    const spare = this.#spareBuffers.pop()
    if (spare !== undefined && length <= spare.byteLength && 2 * length >= spare.byteLength)
      return new Uint8Array(spare, 0, length)
    return new Uint8Array(Buffer.allocUnsafeSlow(length + (length >> 1)).buffer, 0, length)
  }

  async #open(position: Position): Promise<Slab> {
    const { slab, position: offset, length } = position.run.blocks[position.block]
    position.slab ??= slab ?? (await position.run.file!.load(offset, length))
    return position.slab
  }
}

/**
 * On the worker: returns the offsets of a range's records in key order. Equal keys keep the order of their runs.
 * A radix sort is no slower than a merge by comparisons, and the worker has compiled it already.
 */
export function mergedOffsets({ records, ends }: RunRange, pause: Pause): Int32Array {
  const { view } = slabOf(records)
  const index = new RecordIndex(view, records.length, 1024)
  const isOneRun = ends.every((end) => end === 0 || end === records.length)
  return isOneRun ? index.offsets : index.sort(pause)
}
