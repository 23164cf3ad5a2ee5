/**
 * Transposes a row block into a column block (Data Blocks: Lang et al., 2016).
 *
 * The encoding is lossless for any bytes. A value that is no tuple of the block's layout is an exception, and is kept whole.
 * In the columns, exceptions and tombstones repeat a neighbour's values, so that an entry's index is its position.
 */
import { columnWidths, type RowLayout, readShortNumeric } from '../../../encoding/index.ts'
import type { StoredKind, TableShape } from '../../engine.ts'
import { commonPrefix } from '../order.ts'
import { deletionBit, keyLengthMask, type Run } from '../run.ts'
import {
  descriptorBytes,
  descriptors,
  field,
  flags,
  header,
  maxBlockRows,
  powersOfTen,
  storedKinds,
} from './column-format.ts'
import { ColumnWriter, type Strings } from './column-writer.ts'
import { keyTailAt, keyTimeAt, readFixed } from './fixed-values.ts'
import { layoutOfKinds } from './tuple-writer.ts'

/** Format: the length of the keys' head is one byte. */
const maxHeadBytes = 255
/** Estimate: a row id, or two integer key columns. A longer tail of a time-series key is likely to repeat. */
const maxIntegerTail = 14
/** Estimate: keys that differ in more bytes are random, and faster to copy than to decode. */
const maxVaryingBytes = 10
/** Limit: the decimal places that are tried for a float. */
const maxFloatScale = 9

const writer = new ColumnWriter()
const values = new Float64Array(maxBlockRows)
const others = new Float64Array(maxBlockRows)
const stamps = new Float64Array(maxBlockRows)
const nulls = new Uint8Array(maxBlockRows)
const exceptions = new Uint8Array(maxBlockRows)
/** By entry: the start of the tuple that gives it its column values. */
const tuples = new Int32Array(maxBlockRows)
const starts = new Int32Array(maxBlockRows)
const ends = new Int32Array(maxBlockRows)

/** Returns a view that the next call overwrites. The run has at most `maxBlockRows` entries. */
export function encodeColumns(run: Run, shape: TableShape): Uint8Array {
  const { count, bytes, view, start, valueEnd, info } = run
  const id = commonLayout(run, shape)
  const known = shape.layouts[id] ?? []
  const layout = layoutOfKinds(id, known)
  const nullable = new Uint8Array(layout.bitmapEnd)
  const tupleCount = findTuples(run, id < 0 ? undefined : layout, nullable)
  const kinds = tupleCount === 0 ? [] : known
  const strings: Strings = { bytes, view, starts, ends }
  writer.begin(count, kinds.length, shape.isTimeSeries)
  const headBytes = writeKeys(run, strings, shape.isTimeSeries)
  writer.numbers(descriptors.stamps, stamps, 0, true)
  if (exceptions.subarray(0, count).includes(1)) writeExceptions(run, strings)
  for (const [position, kind] of kinds.entries()) {
    const descriptor = descriptors.columns + position * descriptorBytes
    const hasNulls = ((nullable[2 + (position >> 3)] >> (position & 7)) & 1) !== 0
    writer.out.buffer[descriptor + field.kind] = storedKinds.indexOf(kind)
    if (hasNulls) writer.nulls(descriptor, readNulls(bytes, position, count))
    const mayBeKeyTime = shape.isTimeSeries && kind === 'timestamp' && !hasNulls && headBytes >= keyTailAt
    if (mayBeKeyTime && isKeyTime(run, layout.offsets[position])) writer.numbers(descriptor, values, 0, true, true)
    else writeColumn(descriptor, strings, layout, position, kind, hasNulls ? nulls : undefined, count)
  }
  const unpackedBytes = writer.finish()
  let keyBytes = 0
  let longest = 0
  for (let i = 0; i < count; i++) {
    keyBytes += info[i] & keyLengthMask
    longest = Math.max(longest, valueEnd[i] - start[i])
  }
  const out = writer.out.slab.view
  out.setUint16(header.entries, count, true)
  out.setUint16(header.layout, Math.max(0, id), true)
  out.setUint16(header.columns, kinds.length, true)
  out.setUint16(header.tuples, tupleCount, true)
  out.setUint32(header.storedBytes, writer.out.length, true)
  out.setUint32(header.unpackedBytes, unpackedBytes, true)
  out.setUint32(header.keyBytes, keyBytes, true)
  out.setUint32(header.rowBytes, valueEnd[count - 1] - start[0], true)
  out.setUint32(header.longestEntry, longest, true)
  return writer.out.bytes
}

/** Returns the layout id of the majority, if there is one (Boyer and Moore, 1981), or -1 if no value has a known id. */
function commonLayout({ view, start, valueEnd, info, count }: Run, shape: TableShape): number {
  let leader = -1
  let lead = 0
  for (let i = 0; i < count; i++) {
    const tuple = start[i] + (info[i] & keyLengthMask)
    const id = valueEnd[i] - tuple < 2 ? shape.layouts.length : view.getUint16(tuple)
    if (shape.layouts[id] === undefined) continue
    if (lead === 0) leader = id
    lead += id === leader ? 1 : -1
  }
  return leader
}

/**
 * Fills `tuples`, `stamps` and `exceptions`, and returns the number of tuples.
 * @param nullable gets the union of the tuples' NULL bitmaps, at their offset
 */
function findTuples(run: Run, layout: RowLayout | undefined, nullable: Uint8Array): number {
  const { bytes, view, start, valueEnd, info, count } = run
  let found = 0
  let last = 0
  for (let i = 0; i < count; i++) {
    const tuple = start[i] + (info[i] & keyLengthMask)
    const isDeleted = (info[i] & deletionBit) !== 0
    const stamp = isDeleted || layout === undefined ? -1 : stampOfTuple(view, tuple, valueEnd[i], layout)
    exceptions[i] = stamp < 0 && !isDeleted ? 1 : 0
    stamps[i] = stamp < 0 ? 0 : stamp
    if (stamp >= 0) {
      if (found++ === 0) tuples.fill(tuple, 0, i)
      for (let at = 2; at < nullable.length; at++) nullable[at] |= bytes[tuple + at]
      last = tuple
    }
    tuples[i] = last
  }
  return found
}

/** Returns the row stamp or 0, or -1 unless the columns and the stamp determine every byte of the value. */
function stampOfTuple(view: DataView, tuple: number, end: number, layout: RowLayout): number {
  const { bitmapEnd, endsStart, variableStart, variableCount } = layout
  if (end - tuple < variableStart || view.getUint16(tuple) !== layout.id) return -1
  let last = 0
  for (let column = 0; column < variableCount; column++) {
    const next = view.getInt32(tuple + endsStart + 4 * column)
    if (next < last) return -1
    last = next
  }
  for (let at = 2; at < bitmapEnd; at++)
    for (let bits = view.getUint8(tuple + at); bits !== 0; bits &= bits - 1)
      if (!isBlank(view, tuple, layout, 8 * (at - 2) + 31 - Math.clz32(bits & -bits))) return -1
  const rest = end - tuple - variableStart - last
  if (rest === 0) return 0
  return rest === 4 ? view.getUint32(end - 4) || -1 : -1
}

/** Whether a column is stored as a NULL should be. */
function isBlank(view: DataView, tuple: number, layout: RowLayout, position: number): boolean {
  if (position >= layout.kinds.length) return false
  const kind = layout.kinds[position]
  const offset = layout.offsets[position]
  if (kind === 'bytes') {
    const at = tuple + layout.endsStart + 4 * offset
    return view.getInt32(at) === (offset === 0 ? 0 : view.getInt32(at - 4))
  }
  for (let at = columnWidths[kind] - 1; at >= 0; at--) if (view.getUint8(tuple + offset + at) !== 0) return false
  return true
}

function readNulls(bytes: Uint8Array, position: number, count: number): Uint8Array {
  for (let i = 0; i < count; i++) nulls[i] = (bytes[tuples[i] + 2 + (position >> 3)] >> (position & 7)) & 1
  return nulls
}

function writeExceptions({ start, valueEnd, info, count }: Run, strings: Strings): void {
  for (let i = 0; i < count; i++) {
    ends[i] = valueEnd[i]
    starts[i] = exceptions[i] === 0 ? valueEnd[i] : start[i] + (info[i] & keyLengthMask)
  }
  writer.nulls(descriptors.exceptions, exceptions)
  writer.strings(descriptors.exceptions, strings, undefined)
}

/** Writes the marks, the timestamps and the keys. Returns the length of the head, which all keys have. */
function writeKeys(run: Run, strings: Strings, isTimeSeries: boolean): number {
  const { bytes, view, start, info, timestamp, count } = run
  const { out } = writer
  let [shortest, longest, marks] = [keyLengthMask, 0, 0]
  let [oldest, newest] = [timestamp[0], timestamp[0]]
  for (let i = 0; i < count; i++) {
    shortest = Math.min(shortest, info[i] & keyLengthMask)
    longest = Math.max(longest, info[i] & keyLengthMask)
    marks |= values[i] = info[i] >>> 14
    if (timestamp[i] < oldest) oldest = timestamp[i]
    if (timestamp[i] > newest) newest = timestamp[i]
  }
  const prefix = commonPrefix(view, start[0], shortest, view, start[count - 1], shortest)
  const varying = varyingBytes(run, prefix, Math.min(shortest, maxHeadBytes))
  const isShort = isTimeSeries ? longest <= keyTailAt + maxIntegerTail : varying.size <= maxVaryingBytes
  const isEven = shortest === longest && longest <= maxHeadBytes && isShort
  const headBytes = isEven ? longest : Math.min(shortest, isTimeSeries ? keyTailAt : prefix, maxHeadBytes)
  const keysAt = out.length
  out.range(bytes, start[0], start[0] + headBytes)
  if (marks !== 0) writer.stream(values, count)
  if (oldest < newest) writer.stream(timestamp, count)
  const keyFields = writeKeyFields(run, varying, headBytes)
  if (!isEven) {
    for (let i = 0; i < count; i++) {
      starts[i] = start[i] + headBytes
      ends[i] = start[i] + (info[i] & keyLengthMask)
    }
    writer.strings(descriptors.tails, strings, undefined)
  }
  const to = out.slab.view
  to.setUint8(header.headBytes, headBytes)
  to.setUint8(header.keyFields, keyFields)
  to.setFloat64(header.newest, newest, true)
  to.setUint32(header.keysAt, keysAt, true)
  to.setUint8(
    header.flags,
    (marks === 0 ? 0 : flags.marks) | (oldest < newest ? flags.timestamps : 0) | (isEven ? 0 : flags.tails),
  )
  return headBytes
}

/** Returns the offsets in [from, to) at which some keys differ. */
function varyingBytes({ bytes, start, count }: Run, from: number, to: number): Set<number> {
  const varying = new Set<number>()
  for (let at = from; at < to; at++) {
    const first = bytes[start[0] + at]
    let i = count - 1
    while (i > 0 && bytes[start[i] + at] === first) i--
    if (i > 0) varying.add(at)
  }
  return varying
}

/**
 * Covers the bytes in which the heads differ with big-endian integers of 4 or 6 bytes, from the end. Returns their number.
 * The keys have one storage id, so no field begins before the key.
 */
function writeKeyFields({ view, start, count }: Run, varying: ReadonlySet<number>, headBytes: number): number {
  let fields = 0
  for (let end = headBytes; end > 0;) {
    if (!varying.has(end - 1)) {
      end--
      continue
    }
    const width = varying.has(end - 5) && varying.has(end - 4) ? 6 : 4
    for (let i = 0; i < count; i++) values[i] = view.getUint32(start[i] + end - 4)
    if (width === 6) for (let i = 0; i < count; i++) values[i] += view.getUint16(start[i] + end - 6) * 2 ** 32
    writer.out.u8(end)
    writer.out.u8(width)
    writer.stream(values, count)
    end -= width
    fields++
  }
  return fields
}

/** Whether a column repeats the time in the key. If so, `values` has the times. */
function isKeyTime({ view, start, info, count }: Run, offset: number): boolean {
  readFixed('keyTime', view, start, keyTimeAt, count, values)
  readFixed('timestamp', view, tuples, offset, count, others)
  for (let i = 0; i < count; i++) {
    const isOwn = tuples[i] === start[i] + (info[i] & keyLengthMask)
    if (Number.isNaN(values[i]) || (isOwn && values[i] !== others[i])) return false
  }
  return true
}

function writeColumn(
  descriptor: number,
  strings: Strings,
  layout: RowLayout,
  position: number,
  kind: StoredKind,
  nulls: Uint8Array | undefined,
  count: number,
): void {
  const isVariable = kind === 'bytes' || kind === 'numeric'
  const offset = layout.offsets[position]
  let scale = -1
  if (isVariable) findStrings(strings.view, layout, offset, count)
  if (kind === 'numeric') scale = readNumerics(strings, nulls, count)
  else if (!isVariable) {
    readFixed(kind, strings.view, tuples, offset, count, values)
    if (areExact(kind, count)) scale = 0
  }
  if (scale < 0) {
    if (!isVariable) for (let i = 0; i < count; i++) ends[i] = (starts[i] = tuples[i] + offset) + columnWidths[kind]
    writer.strings(descriptor, strings, nulls)
    return
  }
  if (nulls !== undefined) fillNulls(nulls, count)
  if (kind !== 'f32' && kind !== 'f64') writer.numbers(descriptor, values, scale, true)
  else {
    scale = scaleFloats(kind === 'f32', count)
    writer.numbers(descriptor, scale < 0 ? values : others, Math.max(0, scale), scale >= 0)
  }
}

function findStrings(view: DataView, { endsStart, variableStart }: RowLayout, index: number, count: number): void {
  const endAt = endsStart + 4 * index
  for (let i = 0; i < count; i++) {
    const tuple = tuples[i]
    starts[i] = tuple + variableStart + (index === 0 ? 0 : view.getInt32(tuple + endAt - 4))
    ends[i] = tuple + variableStart + view.getInt32(tuple + endAt)
  }
}

/** Fills `values` with the coefficients. Returns their scale, or -1 unless all are short and have the same one. */
function readNumerics({ bytes, view }: Strings, nulls: Uint8Array | undefined, count: number): number {
  let scale = -1
  for (let i = 0; i < count; i++) {
    values[i] = 0
    if (nulls !== undefined && nulls[i] !== 0) continue
    if (scale < 0) scale = ends[i] - starts[i] < 8 ? 0 : view.getUint16(starts[i] + 6)
    if (Number.isNaN((values[i] = readShortNumeric(bytes, starts[i], ends[i], scale)))) return -1
  }
  return scale < powersOfTen.length ? Math.max(0, scale) : -1
}

/** Whether `values` are all finite, and survive the addition of a base. The extremes of a date stand for infinity. */
function areExact(kind: StoredKind, count: number): boolean {
  if (kind === 'bool' || kind === 'i16' || kind === 'i32' || kind === 'u32') return true
  const least = kind === 'date' ? -(2 ** 31) : Number.NEGATIVE_INFINITY
  const most = kind === 'date' ? 2 ** 31 - 1 : Number.POSITIVE_INFINITY
  for (let i = 0; i < count; i++) if (!(values[i] > least && values[i] < most) || Object.is(values[i], -0)) return false
  return true
}

/** A NULL repeats its neighbour, which keeps the range and the differences small. */
function fillNulls(nulls: Uint8Array, count: number): void {
  let last = values[Math.max(0, nulls.subarray(0, count).indexOf(0))]
  for (let i = 0; i < count; i++) {
    if (nulls[i] === 0) last = values[i]
    else values[i] = last
  }
}

/** Fills `others` with `values` times the least power of ten that makes them 32-bit integers. Returns its exponent, or -1. */
function scaleFloats(single: boolean, count: number): number {
  for (let scale = 0; scale <= maxFloatScale; scale++) {
    const factor = powersOfTen[scale]
    let i = 0
    for (; i < count; i++) {
      const integer = Math.floor(values[i] * factor + 0.5)
      if (!(Math.abs(integer) < 2 ** 31)) return -1
      if ((single ? Math.fround(integer / factor) : integer / factor) !== values[i]) break
      others[i] = integer
    }
    if (i === count) return scale
  }
  return -1
}
