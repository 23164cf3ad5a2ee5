/** The last pass of an external sort, as pure jobs for workers. Each merges one range of keys (run-ranges.ts). */

import { partitionPoint } from '../../base/index.ts'
import { copyOf, WriteSetBuilder } from '../../encoding/index.ts'
import type { CpuJob, Pause } from '../../io/index.ts'
import type { Slab } from '../engine.ts'
import { hashKey } from '../lsm/hash.ts'
import { compareAt } from '../lsm/order.ts'
import { deletionBit } from '../lsm/run.ts'
import { noFile, TableBuilder, type TableFormat } from '../lsm/sstable/table-builder.ts'
import { encodeSegment } from '../lsm/sstable/table-segment.ts'
import { mergedOffsets, type RunRange } from './run-ranges.ts'
import { prefetch, RecordIndex, stepRecords, workBytes, workSpace } from './sort-records.ts'
import { recordEnd, recordHeader } from './sorted-run.ts'
import { slabOf } from './spill-file.ts'

/** The tag of a record that deletes its key. */
export const deletionTag = 0xffff_ffff

/** A part of a large commit. */
export interface SortedWrites {
  /** The first and the last key. */
  readonly low: Uint8Array
  readonly high: Uint8Array
  /** A write set or an SSTable segment, without a timestamp. */
  readonly writes: Uint8Array
}

export interface PartsInput extends RunRange {
  /** The keys and values of one part, roughly. */
  readonly partBytes: number
  /** Set for segments. */
  readonly format: TableFormat | undefined
}

/** The result of a job returns the range's memory, for `RunRanges.recycle`. */
export interface RangeParts extends Pick<RunRange, 'records'> {
  readonly parts: SortedWrites[]
}

/** The buffer in which this thread builds segments. Like `workSpace`, it stays between jobs. */
let segmentBuffer = Buffer.alloc(0)

/** Estimates the memory of a job over the range: its records, their working arrays and a segment's buffer. */
export function jobBytes({ records }: RunRange, partBytes = 0): number {
  return records.length + workBytes(Math.ceil(records.length / (2 * recordHeader))) + 2 * partBytes
}

/** Removes the records whose key the first run has too. The sort is stable, so that run's record precedes them. */
function withoutHidden(view: DataView, order: Int32Array, firstEnd: number): Int32Array {
  let count = 0
  for (let i = 0, last = firstEnd; i < order.length; i++) {
    const at = order[i]
    const hides =
      last < firstEnd &&
      compareAt(view, at + recordHeader, view.getUint16(at), view, last + recordHeader, view.getUint16(last)) === 0
    if (!hides) order[count++] = last = at
  }
  return order.subarray(0, count)
}

/** Adds the records at the offsets, and returns the size of their keys and values. */
function addRecords(slab: Slab, offsets: Int32Array, out: TableBuilder | WriteSetBuilder): number {
  const { bytes, view } = slab
  let size = 0
  for (let i = 0; i < offsets.length; i++) {
    const at = offsets[i]
    const start = at + recordHeader
    const keyLength = view.getUint16(at)
    const end = recordEnd(view, at)
    const isDeletion = view.getInt32(at + 6) === (deletionTag | 0)
    if (out instanceof TableBuilder) out.add(bytes, view, start, end, keyLength | (isDeletion ? deletionBit : 0), 0)
    else if (isDeletion) out.deleteEntry(slab, start, start + keyLength)
    else out.putEntry(slab, start, start + keyLength, end)
    size += end - start
  }
  return size
}

/** Returns the index after the records from `from` on that fill `bytes`, or after `stepRecords` of them. */
function stepEnd({ bytes: records, view }: Slab, order: Int32Array, from: number, bytes: number): number {
  const most = Math.min(order.length, from + stepRecords)
  prefetch(records, order.subarray(from, most))
  let to = from
  for (let size = 0; to < most && size < bytes; to++) size += recordEnd(view, order[to]) - order[to] - recordHeader
  return to
}

/** A key of the first run hides the same key in the others. */
export function partsJob(input: PartsInput, pause: Pause): RangeParts {
  const { records, ends, partBytes, format } = input
  const slab = slabOf(records)
  const { view } = slab
  const merged = mergedOffsets(input, pause)
  const total = records.length - recordHeader * merged.length
  const target = total / Math.max(1, Math.round(total / partBytes))
  const order = ends[0] > 0 ? withoutHidden(view, merged, ends[0]) : merged
  const keyAt = (at: number): Uint8Array => copyOf(records, at + recordHeader, at + recordHeader + view.getUint16(at))
  const parts: SortedWrites[] = []
  if (format !== undefined && segmentBuffer.length < 2 * partBytes)
    segmentBuffer = Buffer.allocUnsafeSlow(2 * partBytes)
  for (let i = 0; i < order.length;) {
    const low = keyAt(order[i])
    const out = format === undefined ? new WriteSetBuilder() : new TableBuilder(noFile, format, segmentBuffer)
    for (let left = target; left > 0 && i < order.length; pause())
      left -= addRecords(slab, order.subarray(i, (i = stepEnd(slab, order, i, left))), out)
    const writes = out instanceof TableBuilder ? encodeSegment(out.finishSegment()) : out.finish(0)
    parts.push({ low, high: keyAt(order[i - 1]), writes })
  }
  return { parts, records }
}

/** A record's key up to the length in its tag, and its value. */
export interface TaggedPrefix {
  readonly prefix: Uint8Array
  readonly value: Uint8Array
}

export interface RangeRepeats extends Pick<RunRange, 'records'> {
  readonly first: TaggedPrefix
  /** The last record that was read: the first that repeats its predecessor, if there is one. */
  readonly last: TaggedPrefix
  readonly isRepeated: boolean
  readonly count: number
}

/** As `RangeRepeats`, with the offsets of the records. */
type RangeOrder = Pick<RangeRepeats, 'isRepeated' | 'count'> & { readonly first: number; readonly last: number }

/** Whether two records have the same tagged prefix. A tag of 0 equals nothing. */
function repeats(view: DataView, a: number, b: number): boolean {
  const tag = view.getInt32(a + 6)
  return (
    tag !== 0 &&
    tag === view.getInt32(b + 6) &&
    compareAt(view, a + recordHeader, tag, view, b + recordHeader, tag) === 0
  )
}

/** A hash set of records by their tagged prefixes, with linear probing. */
class PrefixSet {
  readonly #view: DataView
  /** Pairs of hash and offset + 1. */
  readonly #slots: Int32Array

  constructor(view: DataView, count: number) {
    this.#view = view
    this.#slots = workSpace(2 ** (33 - Math.clz32(count + (count >> 1)))).fill(0)
  }

  /** Returns false at the first record whose prefix the set has. */
  addAll(offsets: Int32Array): boolean {
    const view = this.#view
    const slots = this.#slots
    const mask = slots.length - 1
    for (let i = 0; i < offsets.length; i++) {
      const at = offsets[i]
      const tag = view.getInt32(at + 6)
      if (tag === 0) continue
      const hash = hashKey(view, at + recordHeader, tag) | 0
      let slot = (hash << 1) & mask
      for (; slots[slot + 1] !== 0; slot = (slot + 2) & mask)
        if (slots[slot] === hash && repeats(view, at, slots[slot + 1] - 1)) return false
      slots[slot] = hash
      slots[slot + 1] = at + 1
    }
    return true
  }
}

function lastBelow(ascending: Int32Array, bound: number): number {
  const low = partitionPoint(1, ascending.length, (i) => ascending[i] < bound) - 1
  return ascending[low]
}

/** Returns the lowest and the highest record of a range in which none repeats another. That needs no sort. */
function boundsIfDistinct({ records, ends }: RunRange, view: DataView, pause: Pause): RangeOrder | undefined {
  const { offsets } = new RecordIndex(view, records.length, stepRecords)
  const set = new PrefixSet(view, offsets.length)
  for (let i = 0; i < offsets.length; i += stepRecords, pause())
    if (!set.addAll(offsets.subarray(i, i + stepRecords))) return undefined
  const filled = ends.map((end, i) => [ends[i - 1] ?? 0, end]).filter(([start, end]) => start < end)
  const outer = filled.flatMap(([start, end]) => [start, lastBelow(offsets, end)])
  outer.sort((a, b) => compareAt(view, a + recordHeader, view.getUint16(a), view, b + recordHeader, view.getUint16(b)))
  return { first: outer[0], last: outer.at(-1)!, isRepeated: false, count: offsets.length }
}

/** Sorts a range that has a repeat, to find the lowest one. */
function firstRepeat(range: RunRange, view: DataView, pause: Pause): RangeOrder {
  const order = mergedOffsets(range, pause)
  const last = order.find((at, i) => i > 0 && repeats(view, at, order[i - 1]))!
  return { first: order[0], last, isRepeated: true, count: order.length }
}

/** Looks for records whose keys are equal up to the length in their tags. The range is not empty. */
export function repeatsJob(range: RunRange, pause: Pause): RangeRepeats {
  const { records } = range
  const { view } = slabOf(records)
  const recordAt = (at: number): TaggedPrefix => ({
    prefix: copyOf(records, at + recordHeader, at + recordHeader + view.getUint32(at + 6)),
    value: copyOf(records, at + recordHeader + view.getUint16(at), recordEnd(view, at)),
  })
  const found = boundsIfDistinct(range, view, pause) ?? firstRepeat(range, view, pause)
  return { ...found, first: recordAt(found.first), last: recordAt(found.last), records }
}

export const buildParts: CpuJob<PartsInput, RangeParts> = {
  module: import.meta.url,
  name: 'partsJob',
  run: partsJob,
}
export const findRepeats: CpuJob<RunRange, RangeRepeats> = {
  module: import.meta.url,
  name: 'repeatsJob',
  run: repeatsJob,
}
