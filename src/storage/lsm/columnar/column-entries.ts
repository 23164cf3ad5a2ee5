/** Adds the entries of a column block to a batch: by position if the batch accepts columns, and otherwise as rebuilt rows. */
import { copyWords } from '../../../encoding/index.ts'
import type { Tuple } from '../../column-block.ts'
import type { Slab } from '../../engine.ts'
import type { SlabBatch } from '../../entry-batch.ts'
import type { Run } from '../run.ts'
import { maxBlockRows } from './column-format.ts'
import { readTuples } from './tuple-buffer.ts'

/** Estimate: below this, a loop is faster than the calls that copy arrays. */
const minCopiedEntries = 96
/** Estimate: a block that alternates with another one has shorter stretches. */
const minStretch = 16

const positions = Int32Array.from({ length: maxBlockRows }, (_, i) => i)

export function addEntry(out: SlabBatch, run: Run, i: number): void {
  const columns = run.columns!
  const at = out.count++
  const isDeletion = run.isDeletion(i)
  out.timestamps[at] = run.timestamp[i]
  if (out.acceptsColumns && !isDeletion && (columns.exceptions === undefined || columns.exceptions[i] === 0)) {
    out.slab[at] = out.slabNumber(run)
    out.keyStart[at] = run.start[i]
    out.keyEnd[at] = run.valueEnd[i]
    out.valueStart[at] = i
    return
  }
  readTuples.reserve(columns.longestEntry)
  const { slab, at: start } = readTuples
  readTuples.at = columns.writeEntry(i, slab, start)
  out.slab[at] = out.slabNumber(slab)
  out.keyStart[at] = start
  out.keyEnd[at] = start + run.keyLength(i)
  out.valueStart[at] = isDeletion ? -1 : out.keyEnd[at]
  out.valueEnd[at] = isDeletion ? -1 : readTuples.at
}

/** Returns a batch's columnar entry as a row: its key, and directly after it its tuple. The result stays valid. */
export function rebuildEntry(keys: Slab, keyStart: number, keyEnd: number, row: number): Tuple {
  const tuple = keys.columns!.tuple(row)
  const keyLength = keyEnd - keyStart
  readTuples.reserve(keyLength + tuple.end - tuple.start)
  const { slab, at: start } = readTuples
  copyWords(keys, keyStart, keyEnd, slab, start)
  copyWords(tuple.slab, tuple.start, tuple.end, slab, start + keyLength)
  return { slab, start, end: (readTuples.at += keyLength + tuple.end - tuple.start) }
}

/**
 * Adds the entries [from, to), none of which is a tombstone. An update replaces one entry and leaves the next ones in their
 * places, so those up to `limit` are copied at once, and their stretches need no further copy.
 */
export function addStretch(out: SlabBatch, run: Run, from: number, to: number, limit: number): void {
  if (!out.acceptsColumns || run.hasExceptions) {
    for (let i = from; i < to; i++) addEntry(out, run, i)
    return
  }
  const { start, valueEnd, timestamp } = run
  const { slab, keyStart, keyEnd, valueStart, timestamps } = out
  const number = out.slabNumber(run)
  let at = out.count
  out.count += to - from
  const isAhead = out.ahead === run && out.aheadShift === at - from && to <= out.aheadEnd
  // After an insertion or a deletion, more are likely to follow.
  const end = out.ahead === run || to - from < minStretch ? to : limit
  if (isAhead || end - from >= minCopiedEntries) {
    slab.fill(number, at, out.count)
    if (isAhead) return
    keyStart.set(start.subarray(from, end), at)
    keyEnd.set(valueEnd.subarray(from, end), at)
    valueStart.set(positions.subarray(from, end), at)
    timestamps.set(timestamp.subarray(from, end), at)
    out.ahead = run
    out.aheadShift = at - from
    out.aheadEnd = end
    return
  }
  for (let i = from; i < to; i++, at++) {
    slab[at] = number
    keyStart[at] = start[i]
    keyEnd[at] = valueEnd[i]
    valueStart[at] = i
    timestamps[at] = timestamp[i]
  }
}

/** Adds up to `room` of the block's live entries in [from, to), without a look at the others. Returns where to continue. */
export function addLive(out: SlabBatch, run: Run, from: number, to: number, room: number): number {
  const { live, exceptions } = run.columns!
  const first = firstAtOrAfter(live!, from)
  const last = firstAtOrAfter(live!, to)
  const end = Math.min(last, first + room)
  if (!out.acceptsColumns || exceptions !== undefined) for (let k = first; k < end; k++) addEntry(out, run, live![k])
  else if (first < end) addPositions(out, run, live!, first, end)
  return end === last ? to : live![end]
}

function addPositions(out: SlabBatch, run: Run, live: Uint16Array, first: number, end: number): void {
  const { start, valueEnd, timestamp } = run
  const { slab, keyStart, keyEnd, valueStart, timestamps } = out
  const number = out.slabNumber(run)
  let at = out.count
  for (let k = first; k < end; k++, at++) {
    const i = live[k]
    slab[at] = number
    keyStart[at] = start[i]
    keyEnd[at] = valueEnd[i]
    valueStart[at] = i
    timestamps[at] = timestamp[i]
  }
  out.count = at
}

function firstAtOrAfter(live: Uint16Array, entry: number): number {
  let low = 0
  let high = live.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (live[middle] < entry) low = middle + 1
    else high = middle
  }
  return low
}
