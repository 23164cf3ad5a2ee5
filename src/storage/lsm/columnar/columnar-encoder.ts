/**
 * Transposes a block of a time-series table into a columnar block (PAX: Ailamaki et al., 2001).
 * docs/formats/sstable.md, "Columnar block", has the layout.
 *
 * The encoding is lossless for any bytes: entries that do not have the expected shape stay a row block.
 */
import { knobs } from '../../../base/index.ts'
import { ByteWriter, type ColumnKind, columnWidths, RowLayout } from '../../../encoding/index.ts'
import type { ColumnarShape } from '../../engine.ts'
import { deletionBit, keyLengthMask, type Run, sameKeyBit } from '../run.ts'
import { encodeDictionary, type Strings, withLength } from './dictionary-codec.ts'
import { columnKinds, encodings, keyTailAt, keyTimeAt, readFixed, tailParts } from './fixed-values.ts'
import { encodeNumbers, maxColumnarEntries } from './number-codec.ts'

/** A row id, or up to two integer key columns. */
const maxIntegerTail = 14

const out = new ByteWriter(64 * 1024)
const values = new Float64Array(maxColumnarEntries)
const nulls = new Float64Array(maxColumnarEntries)
const times = new Float64Array(maxColumnarEntries)
/** Of the entries that are not tombstones. */
const liveKeys = new Int32Array(maxColumnarEntries)
const tuples = new Int32Array(maxColumnarEntries)
const starts = new Int32Array(maxColumnarEntries)
const ends = new Int32Array(maxColumnarEntries)

/** Returns a view that the next call overwrites, or undefined if the entries stay a row block. */
export function encodeColumnar(run: Run, shape: ColumnarShape): Uint8Array | undefined {
  const { count, view, bytes, start } = run
  if (count < knobs.minColumnarEntries || count > maxColumnarEntries || !hasTimeKeys(run)) return undefined
  const live = findTuples(run)
  const id = live <= 0 ? -1 : view.getUint16(tuples[0])
  if (shape[id] === undefined) return undefined
  const layout = new RowLayout(id, shape[id], [])
  if (!fitsLayout(run, layout)) return undefined
  readFixed('keyTime', view, start, keyTimeAt, count, times)
  if (hasNaN(times, count)) return undefined
  let newest = 0
  for (let i = 0; i < count; i++) {
    values[i] = run.info[i] >>> 14
    newest = Math.max(newest, run.timestamp[i])
  }
  out.reset()
  out.u32(0)
  out.u16(count)
  out.u16(live)
  out.u8(run.info.some((info) => info >= sameKeyBit) ? 0 : 1)
  out.f64(newest)
  out.u16(id)
  out.block(Uint8Array.from(layout.kinds, (kind) => columnKinds.indexOf(kind)))
  for (const i of [0, count - 1]) out.block(bytes.subarray(start[i], start[i] + run.keyLength(i)))
  for (const vector of [values, run.timestamp, times]) writeNumbers(vector, count)
  withLength(out, () => writeKeyTails(run))
  if (live < count) readFixed('keyTime', view, liveKeys, keyTimeAt, live, times)
  for (let position = 0; position < layout.kinds.length; position++)
    if (!writeColumn({ bytes, view, starts, ends }, layout, position, live)) return undefined
  out.u32(0)
  return out.bytes
}

function writeNumbers(vector: Float64Array, count: number): void {
  withLength(out, () => encodeNumbers(vector, count, false, out))
}

function hasNaN(vector: Float64Array, count: number): boolean {
  for (let i = 0; i < count; i++) if (Number.isNaN(vector[i])) return true
  return false
}

/** The keys are sorted, so all of them share a prefix that the first and the last one share. */
function hasTimeKeys({ bytes, start, info, count }: Run): boolean {
  for (let i = 0; i < count; i++) if ((info[i] & keyLengthMask) < keyTailAt) return false
  for (let at = 0; at < keyTimeAt; at++) if (bytes[start[0] + at] !== bytes[start[count - 1] + at]) return false
  return true
}

/** Fills `liveKeys`, `tuples` and `ends`. Returns their length, or -1 if a value is too short for a tuple. */
function findTuples({ start, valueEnd, info, count }: Run): number {
  let live = 0
  for (let i = 0; i < count; i++) {
    if ((info[i] & deletionBit) !== 0) continue
    liveKeys[live] = start[i]
    tuples[live] = start[i] + (info[i] & keyLengthMask)
    if (valueEnd[i] - tuples[live++] < 2) return -1
  }
  return live
}

function fitsLayout({ view, bytes, valueEnd, info, count }: Run, layout: RowLayout): boolean {
  const { id, bitmapEnd, endsStart, variableStart, variableCount } = layout
  const usedBits = ((layout.kinds.length - 1) & 7) + 1
  for (let i = 0, live = 0; i < count; i++) {
    if ((info[i] & deletionBit) !== 0) continue
    const tuple = tuples[live++]
    const variableBytes = valueEnd[i] - tuple - variableStart
    if (variableBytes < 0 || view.getUint16(tuple) !== id || bytes[tuple + bitmapEnd - 1] >>> usedBits !== 0)
      return false
    let last = 0
    for (let column = 0; column < variableCount; column++) {
      const end = view.getUint32(tuple + endsStart + 4 * column)
      if (end < last) return false
      last = end
    }
    if (last !== variableBytes) return false
  }
  return true
}

function writeKeyTails({ bytes, view, start, info, count }: Run): void {
  const length = (info[0] & keyLengthMask) - keyTailAt
  let isFixed = length <= maxIntegerTail
  for (let i = 0; i < count; i++) {
    starts[i] = start[i] + keyTailAt
    ends[i] = start[i] + (info[i] & keyLengthMask)
    isFixed &&= ends[i] - starts[i] === length
  }
  out.u8(isFixed ? encodings.numbers : encodings.dictionary)
  if (!isFixed) {
    encodeDictionary({ bytes, view, starts, ends }, count, out)
    return
  }
  out.u8(length)
  for (const [kind, offset] of tailParts(length)) {
    readFixed(kind, view, start, offset, count, values)
    writeNumbers(values, count)
  }
}

/** Returns false if the slot of a NULL is not zero. */
function writeColumn(strings: Strings, layout: RowLayout, position: number, live: number): boolean {
  const { bytes, view } = strings
  const kind = layout.kinds[position]
  const offset = layout.offsets[position]
  let nullCount = 0
  for (let i = 0; i < live; i++) nullCount += nulls[i] = (bytes[tuples[i] + 2 + (position >> 3)] >>> (position & 7)) & 1
  if (nullCount === 0) out.u32(0)
  else writeNumbers(nulls, live)
  if (kind !== 'bytes') readFixed(kind, view, tuples, offset, live, values)
  const encoding = encodingOf(kind, live, nullCount)
  if (encoding === encodings.dictionary) findStrings(view, layout, position, live)
  else if (nullCount > 0 && !fillNulls(live)) return false
  withLength(out, () => {
    out.u8(encoding)
    if (encoding === encodings.numbers) encodeNumbers(values, live, kind === 'f32', out)
    else if (encoding === encodings.dictionary) encodeDictionary(strings, live, out)
  })
  return true
}

function encodingOf(kind: ColumnKind, live: number, nullCount: number): number {
  if (kind === 'bytes' || hasNaN(values, live)) return encodings.dictionary
  if (kind !== 'timestamp' || nullCount > 0) return encodings.numbers
  for (let i = 0; i < live; i++) if (values[i] !== times[i]) return encodings.numbers
  return encodings.keyTime
}

function findStrings(view: DataView, layout: RowLayout, position: number, live: number): void {
  const offset = layout.offsets[position]
  const width = columnWidths[layout.kinds[position]]
  const endAt = layout.endsStart + 4 * offset
  for (let i = 0; i < live; i++) {
    const tuple = tuples[i]
    const base = tuple + layout.variableStart
    starts[i] = width > 0 ? tuple + offset : offset === 0 ? base : base + view.getUint32(tuple + endAt - 4)
    ends[i] = width > 0 ? starts[i] + width : base + view.getUint32(tuple + endAt)
  }
}

/** A NULL repeats its neighbour, which keeps the range and the differences small. */
function fillNulls(live: number): boolean {
  let last = values[Math.max(0, nulls.subarray(0, live).indexOf(0))]
  for (let i = 0; i < live; i++) {
    if (nulls[i] === 0) last = values[i]
    else if (Object.is(values[i], 0)) values[i] = last
    else return false
  }
  return true
}
