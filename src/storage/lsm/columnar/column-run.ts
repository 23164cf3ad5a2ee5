/**
 * Expands a column block for the cache, and opens the result as a run of keys. Its values stay in the columns.
 *
 *   stored block │ unpacked arrays │ summary │ timestamps │ key words │ key starts │ key info │ live entries │ keys
 *
 * A large heap stays in the memory that it was decompressed to, unless threads share the block. The expanded block omits the arrays that hold nothing particular to it.
 */
import { getOrInsert, knobs } from '../../../base/index.ts'
import type { StringColumn } from '../../column-block.ts'
import type { DecodedBlock } from '../codec.ts'
import { keyLengthMask, Run } from '../run.ts'
import { alignTo, descriptors, flags, header, maxBlockRows } from './column-format.ts'
import { decodeNumbers } from './number-codec.ts'
import { StoredColumns } from './stored-columns.ts'
import { TupleBuffer } from './tuple-buffer.ts'
import { copySlackBytes, copyString } from './tuple-writer.ts'

/** The offsets of an expanded block's parts. An omitted array has 0. */
interface Parts {
  readonly summary: number
  readonly timestamps: number
  readonly words: number
  readonly starts: number
  readonly info: number
  readonly live: number
  readonly keys: number
  readonly end: number
}

const summary = { prefix: 0, liveCount: 2, isEvenlySpaced: 4, bytes: 8 } as const

/** Estimate: the objects of an opened column. */
const columnObjectBytes = 160

/** Holds the blocks that long scans expand without their heaps. */
const scanned = new TupleBuffer()
const numbers = new Float64Array(maxBlockRows)
/** The directories of blocks whose keys have one length, which is below 256. */
const evenKeys = new Map<number, { start: Int32Array; end: Int32Array; info: Uint16Array }>()
/** The timestamps of blocks that have only one, as all blocks of a bulk load do. */
const evenTimestamps = new Map<number, Float64Array>()

/**
 * @param storedBytes the part of the stored block that is there
 * @param isSearched a block that is read once needs no key words
 */
function partsOf(view: DataView, storedBytes: number, isSearched = true): Parts {
  const count = view.getUint16(header.entries, true)
  const has = view.getUint8(header.flags)
  let end = storedBytes + view.getInt32(header.unpackedBytes, true)
  const take = (bytes: number, isNeeded = 1): number => {
    if (isNeeded === 0) return 0
    const at = end
    end = alignTo(at + bytes, 8)
    return at
  }
  return {
    summary: take(summary.bytes),
    timestamps: take(8 * count, has & flags.timestamps),
    words: take(4 * count, Number(isSearched)),
    starts: take(4 * count + 4, has & flags.tails),
    info: take(2 * count, has & (flags.tails | flags.marks)),
    live: take(2 * count, has & flags.marks),
    keys: take(view.getInt32(header.keyBytes, true) + copySlackBytes),
    end,
  }
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}

/**
 * Expands a block and opens it.
 * @param use a block that no cache holds decompresses its heap when that is first needed, and a shared one is one piece of memory
 */
export function expandColumns({ bytes: stored, heap, timestamp }: DecodedBlock, use: 'scan' | 'cache' | 'share'): Run {
  const isApart = use !== 'share' && heap !== undefined
  const storedView = viewOf(stored)
  const parts = partsOf(
    storedView,
    isApart ? stored.length : storedView.getInt32(header.storedBytes, true),
    use !== 'scan',
  )
  const bytes = isApart && use === 'scan' ? scanned.take(parts.end) : Buffer.allocUnsafeSlow(parts.end)
  bytes.set(stored)
  if (heap !== undefined && !isApart) bytes.set(heap(), stored.length)
  const view = viewOf(bytes)
  if (timestamp !== undefined) view.setFloat64(header.newest, timestamp, true)
  const run = runOver(bytes, view, parts, isApart ? heap : undefined)
  const { count, info } = run
  const headBytes = view.getUint8(header.headBytes)
  const head = view.getInt32(header.keysAt, true)
  let at = head + headBytes
  const readStream = (into: Float64Array): void => {
    decodeNumbers(view, at + 4, count, false, into)
    at += 4 + view.getInt32(at, true)
  }
  if (parts.starts !== 0) copyUnevenKeys(run, head, headBytes)
  else {
    run.bytes.set(bytes.subarray(head, at))
    const total = count * headBytes
    for (let done = headBytes; done < total; done *= 2) run.bytes.copyWithin(done, 0, Math.min(done, total - done))
    if (parts.info !== 0) info.fill(headBytes)
  }
  if (parts.live !== 0) {
    readStream(numbers)
    const live = new Uint16Array(bytes.buffer, bytes.byteOffset + parts.live, count)
    view.setUint16(parts.summary + summary.liveCount, addMarks(info, live), true)
  }
  if (parts.timestamps !== 0) readStream(run.timestamp)
  for (let left = view.getUint8(header.keyFields); left > 0; left--) {
    const [end, width] = [bytes[at++], bytes[at++]]
    readStream(numbers)
    writeKeyField(run, end, width)
  }
  if (run.words !== undefined) run.setWords(run.words, parts.starts === 0 ? headBytes : 0)
  view.setUint16(parts.summary + summary.prefix, run.prefix, true)
  view.setUint8(parts.summary + summary.isEvenlySpaced, run.isEvenlySpaced ? 1 : 0)
  finish(run, bytes, view, parts)
  if (isApart && use === 'cache') {
    const { buffer, length } = run.columns!.openHeap().bytes
    run.size += length
    run.extraBytes += buffer.byteLength
  }
  return run
}

/** Opens a copy of an expanded block. It must be aligned to 8. */
export function openColumns(bytes: Uint8Array): Run {
  const view = viewOf(bytes)
  const parts = partsOf(view, view.getInt32(header.storedBytes, true))
  return finish(runOver(bytes, view, parts), bytes, view, parts)
}

function finish(run: Run, bytes: Uint8Array, view: DataView, parts: Parts): Run {
  const columns = run.columns!
  run.prefix = view.getUint16(parts.summary + summary.prefix, true)
  run.isEvenlySpaced = view.getUint8(parts.summary + summary.isEvenlySpaced) === 1
  if (run.words !== undefined) {
    run.firstWord = run.words[0] | 0
    run.lastWord = run.words[run.count - 1] | 0
  }
  run.size = bytes.length
  run.extraBytes = columnObjectBytes * columns.columnCount
  if (parts.timestamps === 0) shareTimestamps(run, columns.newest)
  if (parts.live !== 0) {
    const count = view.getUint16(parts.summary + summary.liveCount, true)
    columns.live = new Uint16Array(bytes.buffer, bytes.byteOffset + parts.live, count)
    return run
  }
  run.newestOfPlain = columns.newest
  if (parts.starts === 0) run.evenKeys = run.info[0] & keyLengthMask
  return run
}

/** The run's `valueEnd` has the ends of the keys. Its arrays may be longer than its count. */
function runOver(bytes: Uint8Array, view: DataView, parts: Parts, heap?: () => Uint8Array): Run {
  const { buffer, byteOffset } = bytes
  const count = view.getUint16(header.entries, true)
  const even = parts.starts === 0 ? evenDirectory(view.getUint8(header.headBytes)) : undefined
  const keys = Buffer.from(buffer, byteOffset + parts.keys, parts.end - parts.keys)
  const run = new Run(
    keys,
    viewOf(keys),
    count,
    even?.start ?? new Int32Array(buffer, byteOffset + parts.starts, count),
    even?.end ?? new Int32Array(buffer, byteOffset + parts.starts + 4, count),
    parts.info === 0 ? even!.info : new Uint16Array(buffer, byteOffset + parts.info, count),
    parts.timestamps === 0 ? numbers : new Float64Array(buffer, byteOffset + parts.timestamps, count),
  )
  if (parts.words !== 0) run.words = new Uint32Array(buffer, byteOffset + parts.words, count)
  run.columns = new StoredColumns(bytes, view, run, heap)
  run.hasExceptions = run.columns.exceptions !== undefined
  return run
}

function evenDirectory(length: number): { start: Int32Array; end: Int32Array; info: Uint16Array } {
  return getOrInsert(evenKeys, length, () => {
    const start = Int32Array.from({ length: maxBlockRows + 1 }, (_, i) => i * length)
    return { start, end: start.subarray(1), info: new Uint16Array(maxBlockRows).fill(length) }
  })
}

/** The block that allocates an array is charged for it. */
function shareTimestamps(run: Run, timestamp: number): void {
  let shared = evenTimestamps.get(timestamp)
  if (shared === undefined || shared.length < run.count) {
    if (evenTimestamps.size >= knobs.maxSharedTimestamps) evenTimestamps.clear()
    shared = new Float64Array(run.count).fill(timestamp)
    evenTimestamps.set(timestamp, shared)
    run.extraBytes += shared.byteLength
  }
  run.timestamp = shared
}

function copyUnevenKeys(run: Run, head: number, headBytes: number): void {
  const { slab, offset, bounds, codes } = run.columns!.open(descriptors.tails) as StringColumn
  const { valueEnd, info, count } = run
  let at = 0
  run.start[0] = 0
  for (let i = 0; i < count; i++) {
    const code = codes === undefined ? i : codes[i]
    const length = bounds[code + 1] - bounds[code]
    copyString(slab, head, headBytes, run, at)
    copyString(slab, offset + bounds[code], length, run, at + headBytes)
    info[i] = headBytes + length
    valueEnd[i] = at += headBytes + length
  }
}

/** Adds the marks in `numbers` to the key info, lists the entries that have none, and returns their number. */
function addMarks(info: Uint16Array, live: Uint16Array): number {
  let liveCount = 0
  for (let i = 0; i < info.length; i++) {
    info[i] |= numbers[i] << 14
    if (numbers[i] === 0) live[liveCount++] = i
  }
  return liveCount
}

function writeKeyField({ view, start, count }: Run, end: number, width: number): void {
  if (width === 4) for (let i = 0; i < count; i++) view.setUint32(start[i] + end - 4, numbers[i])
  else
    for (let i = 0; i < count; i++) {
      const high = Math.floor(numbers[i] / 2 ** 32)
      view.setUint16(start[i] + end - 6, high)
      view.setUint32(start[i] + end - 4, numbers[i] - high * 2 ** 32)
    }
}
