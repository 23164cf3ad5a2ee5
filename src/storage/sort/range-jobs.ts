/** The last pass of an external sort, as pure jobs for workers. Each merges one range of keys (run-ranges.ts). */
import { ROW } from '../../base/index.ts'
import { copyOf, WriteSetBuilder } from '../../encoding/index.ts'
import type { CpuJob, Pause } from '../../io/index.ts'
import type { Slab } from '../engine.ts'
import { compareAt } from '../lsm/order.ts'
import { deletionBit } from '../lsm/run.ts'
import { TableBuilder, type TableFormat } from '../lsm/table-builder.ts'
import { encodeSegment } from '../lsm/table-segment.ts'
import { mergeOf, type RunRange } from './run-ranges.ts'
import { recordHeader } from './sorted-run.ts'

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

/** A key of the first run hides the same key in the others. */
export function partsJob(input: PartsInput, pause: Pause): SortedWrites[] {
  const { records, ends, partBytes, format } = input
  const { merge, count } = mergeOf(input)
  const total = records.length - recordHeader * count
  const target = total / Math.max(1, Math.round(total / partBytes))
  const parts: SortedWrites[] = []
  const room = format && Buffer.allocUnsafeSlow(2 * partBytes)
  let last: Slab | undefined
  let lastStart = 0
  let lastEnd = 0
  let hides = false
  const nextRecord = (): boolean => {
    for (; merge.current() === ROW; merge.advance()) {
      const { slab, keyStart, keyEnd } = merge.record
      if (!hides || compareAt(slab.view, keyStart, keyEnd - keyStart, last!.view, lastStart, lastEnd - lastStart) !== 0)
        return true
    }
    return false
  }
  for (let seen = 0; nextRecord(); ) {
    const low = copyOf(merge.record.slab.bytes, merge.record.keyStart, merge.record.keyEnd)
    const table = format && new TableBuilder(0, format, room)
    const set = new WriteSetBuilder()
    let bytes = 0
    do {
      const { slab, keyStart, keyEnd, valueEnd, tag, rank } = merge.record
      const isDeletion = tag === deletionTag
      if (table !== undefined)
        table.add(slab.bytes, slab.view, keyStart, valueEnd, (keyEnd - keyStart) | (isDeletion ? deletionBit : 0), 0)
      else if (isDeletion) set.deleteEntry(slab, keyStart, keyEnd)
      else set.putEntry(slab, keyStart, keyEnd, valueEnd)
      last = slab
      lastStart = keyStart
      lastEnd = keyEnd
      hides = rank === 0 && ends[0] > 0
      bytes += valueEnd - keyStart
      merge.advance()
      if (++seen % 1024 === 0) pause()
    } while (bytes < target && nextRecord())
    const writes = table === undefined ? set.finish(0) : encodeSegment(table.finishSegment())
    parts.push({ low, high: copyOf(last.bytes, lastStart, lastEnd), writes })
  }
  return parts
}

/** A record's key up to the length in its tag, and its value. */
export interface TaggedPrefix {
  readonly prefix: Uint8Array
  readonly value: Uint8Array
}

export interface RangeRepeats {
  readonly first: TaggedPrefix
  /** The last record that was read: the first that repeats its predecessor, if there is one. */
  readonly last: TaggedPrefix
  readonly isRepeated: boolean
  readonly count: number
}

/** Looks for neighbours whose keys are equal up to the length in their tags. A tag of 0 equals nothing. The range is not empty. */
export function repeatsJob(range: RunRange, pause: Pause): RangeRepeats {
  const { merge, count } = mergeOf(range)
  const current = (): TaggedPrefix => {
    const { slab, keyStart, keyEnd, valueEnd, tag } = merge.record
    return { prefix: copyOf(slab.bytes, keyStart, keyStart + tag), value: copyOf(slab.bytes, keyEnd, valueEnd) }
  }
  merge.current()
  const first = current()
  let last: Slab | undefined
  for (let seen = 1, lastStart = 0, lastTag = 0; ; seen++) {
    const { slab, keyStart, tag } = merge.record
    const isRepeated =
      tag !== 0 && tag === lastTag && compareAt(slab.view, keyStart, tag, last!.view, lastStart, tag) === 0
    if (isRepeated || seen === count) return { first, last: current(), isRepeated, count }
    last = slab
    lastStart = keyStart
    lastTag = tag
    merge.advance()
    merge.current()
    if (seen % 1024 === 0) pause()
  }
}

export const buildParts: CpuJob<PartsInput, SortedWrites[]> = {
  module: import.meta.url,
  name: 'partsJob',
  run: partsJob,
}
export const findRepeats: CpuJob<RunRange, RangeRepeats> = {
  module: import.meta.url,
  name: 'repeatsJob',
  run: repeatsJob,
}
