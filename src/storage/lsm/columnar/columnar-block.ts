/** Reads a columnar block: single columns as vectors, or all entries as the row block that it was made from. */
import { ByteReader, type ColumnKind, copyBytes, RowLayout } from '../../../encoding/index.ts'
import type { ColumnVector } from '../../engine.ts'
import { deletionBit, type ExpandableBlock, Run } from '../run.ts'
import { blockEntries, openBlock } from '../sstable/block.ts'
import { decodeDictionary } from './dictionary-codec.ts'
import { columnKinds, encodings, keyTailAt, keyTimeAt, readFixed, tailParts, writeFixed } from './fixed-values.ts'
import { decodeNumbers, maxColumnarEntries, setBase } from './number-codec.ts'

/** The numbers of the streams. Each column has two after these: its NULL flags and its values. */
const marksStream = 0
const timestampStream = 1
const timeStream = 2
const tailStream = 3
const firstColumnStream = 4
/** The offset of the block's newest timestamp. */
const newestAt = 9

const values = new Float64Array(maxColumnarEntries)
const flags = new Float64Array(maxColumnarEntries)
const marks = new Float64Array(maxColumnarEntries)
const bounds = new Int32Array(maxColumnarEntries + 1)
const info = new Uint16Array(maxColumnarEntries)
const start = new Int32Array(maxColumnarEntries + 1)
const liveKeys = new Int32Array(maxColumnarEntries)
const tuples = new Int32Array(maxColumnarEntries)
/** By tuple: the bytes of its variable-width columns. */
const variableBytes = new Int32Array(maxColumnarEntries)

/** Opens a block of either kind. A columnar one comes as its outline. */
export function openOutline(raw: Uint8Array, openPlain: (raw: Uint8Array) => Run = openBlock): Run {
  return isColumnar(raw) ? new ColumnarBlock(raw).outline() : openPlain(raw)
}

/** Opens a block of either kind, with all its entries. */
export function openRows(raw: Uint8Array): Run {
  const run = openOutline(raw)
  return run.columnar?.rows() ?? run
}

/** Sets all timestamps of a block of either kind that was built with timestamp 0. */
export function stampBlock(raw: Uint8Array, timestamp: number): void {
  if (isColumnar(raw)) new ColumnarBlock(raw).stamp(timestamp)
  else blockEntries(raw).timestamp.fill(timestamp)
}

function isColumnar(raw: Uint8Array): boolean {
  return (raw[0] | raw[1] | raw[2] | raw[3]) === 0
}

class ColumnarBlock implements ExpandableBlock {
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly count: number
  readonly layout: number
  /** Entries that are not tombstones. Only they have column values. */
  readonly #live: number
  /** Whether there are neither tombstones nor older versions. */
  readonly #isPlain: boolean
  readonly #newest: number
  readonly #kinds: ColumnKind[] = []
  /** The start and the end of the first key, then of the last one. */
  readonly #edges: number[] = []
  /** The offset of each stream, after its length. */
  readonly #streams: number[] = []

  constructor(raw: Uint8Array) {
    this.bytes = raw
    this.view = new DataView(raw.buffer, raw.byteOffset, raw.length)
    const from = new ByteReader(raw, 4)
    this.count = from.u16()
    this.#live = from.u16()
    this.#isPlain = from.u8() === 1
    this.#newest = from.f64()
    this.layout = from.u16()
    for (let left = from.varint(); left > 0; left--) this.#kinds.push(columnKinds[from.u8()])
    for (let edge = 0; edge < 2; edge++) {
      const length = from.varint()
      this.#edges.push(from.at, (from.at += length))
    }
    while (this.#streams.length < firstColumnStream + 2 * this.#kinds.length) {
      const length = from.u32()
      this.#streams.push(from.at)
      from.at += length
    }
  }

  /** Its timestamps must all be 0. Call it before anything else. */
  stamp(timestamp: number): void {
    this.view.setFloat64(newestAt, timestamp)
    setBase(this.view, this.#streams[timestampStream], timestamp)
  }

  outline(): Run {
    const [first, firstEnd, last, lastEnd] = this.#edges
    const run = new Run(
      this.bytes,
      this.view,
      2,
      Int32Array.of(first, last),
      Int32Array.of(firstEnd, lastEnd),
      Uint16Array.of(firstEnd - first, lastEnd - last),
      Float64Array.of(this.#newest, this.#newest),
    )
    run.setWords()
    run.columnar = this
    if (this.#isPlain) run.newestOfPlain = this.#newest
    return run
  }

  read(position: number, into: ColumnVector): void {
    const { view, count } = this
    const kind = this.#kinds[position]
    const at = this.#valuesAt(position)
    const encoding = view.getUint8(at)
    into.hasNulls = this.#readNulls(position, into.nulls)
    if (encoding === encodings.keyTime) decodeNumbers(view, this.#streams[timeStream], count, false, into.values)
    else if (encoding === encodings.numbers) decodeNumbers(view, at + 1, count, kind === 'f32', into.values)
    else into.size = decodeDictionary(view, at + 1, count, into.values, into.bounds)
    if (encoding !== encodings.dictionary || kind === 'bytes') return
    readFixed(kind, view, into.bounds, 0, into.size, values)
    for (let i = 0; i < count; i++) into.values[i] = values[into.values[i]]
  }

  rows(): Run {
    const layout = new RowLayout(this.layout, this.#kinds, [])
    const { bytes, view } = this.#keys(layout)
    for (let i = 0; i < this.#live; i++) view.setUint16(tuples[i], layout.id)
    variableBytes.fill(0)
    for (let position = 0; position < layout.kinds.length; position++) this.#writeColumn(bytes, view, layout, position)
    return openBlock(bytes)
  }

  rowBytes(): number {
    this.#measure(new RowLayout(this.layout, this.#kinds, []))
    return start[this.count] - start[0]
  }

  keys(): Run {
    return this.#keys(new RowLayout(this.layout, this.#kinds, []))
  }

  #keys(layout: RowLayout): Run {
    const { count } = this
    this.#measure(layout)
    const directory = (start[count] + 7) & ~7
    const raw = Buffer.from(new ArrayBuffer(directory + 14 * count + 4))
    const view = new DataView(raw.buffer)
    view.setUint32(0, count, true)
    view.setUint32(4, directory, true)
    decodeNumbers(
      this.view,
      this.#streams[timestampStream],
      count,
      false,
      new Float64Array(raw.buffer, directory, count),
    )
    new Int32Array(raw.buffer, directory + 8 * count, count + 1).set(start.subarray(0, count + 1))
    new Uint16Array(raw.buffer, directory + 12 * count + 4, count).set(info.subarray(0, count))
    this.#writeKeys(raw, view)
    return blockEntries(raw)
  }

  #valuesAt(position: number): number {
    return this.#streams[firstColumnStream + 2 * position + 1]
  }

  #readNulls(position: number, into: Float64Array): boolean {
    const at = this.#streams[firstColumnStream + 2 * position]
    if (this.view.getUint32(at - 4) === 0) return false
    decodeNumbers(this.view, at, this.#live, false, into)
    return true
  }

  /** Fills `info`, `start`, `liveKeys` and `tuples`. */
  #measure(layout: RowLayout): void {
    const { view, count } = this
    variableBytes.fill(0)
    for (const [position, kind] of layout.kinds.entries()) {
      if (kind !== 'bytes') continue
      decodeDictionary(view, this.#valuesAt(position) + 1, this.#live, values, bounds)
      for (let i = 0; i < this.#live; i++) variableBytes[i] += bounds[values[i] + 1] - bounds[values[i]]
    }
    const tails = this.#streams[tailStream]
    const fixedTail = view.getUint8(tails) === encodings.numbers ? view.getUint8(tails + 1) : -1
    if (fixedTail < 0) decodeDictionary(view, tails + 1, count, values, bounds)
    decodeNumbers(view, this.#streams[marksStream], count, false, marks)
    let at = 8
    for (let i = 0, live = 0; i < count; i++) {
      const keyLength = keyTailAt + (fixedTail < 0 ? bounds[values[i] + 1] - bounds[values[i]] : fixedTail)
      info[i] = (marks[i] << 14) | keyLength
      start[i] = at
      at += keyLength
      if ((info[i] & deletionBit) !== 0) continue
      liveKeys[live] = start[i]
      tuples[live] = at
      at += layout.variableStart + variableBytes[live++]
    }
    start[count] = at
  }

  #writeKeys(raw: Uint8Array, view: DataView): void {
    const { count } = this
    const storage = this.view.getUint32(this.#edges[0])
    const marker = this.bytes[this.#edges[0] + 4]
    for (let i = 0; i < count; i++) {
      view.setUint32(start[i], storage)
      raw[start[i] + 4] = marker
    }
    decodeNumbers(this.view, this.#streams[timeStream], count, false, values)
    writeFixed('keyTime', view, start, keyTimeAt, count, values)
    let at = this.#streams[tailStream]
    if (this.bytes[at++] === encodings.dictionary) {
      this.#writeStrings(at, count, raw, start, keyTailAt)
      return
    }
    for (const [kind, offset] of tailParts(this.bytes[at++])) {
      decodeNumbers(this.view, at + 4, count, false, values)
      writeFixed(kind, view, start, offset, count, values)
      at += 4 + this.view.getUint32(at)
    }
  }

  #writeStrings(at: number, count: number, raw: Uint8Array, starts: Int32Array, offset: number): void {
    decodeDictionary(this.view, at, count, values, bounds)
    for (let i = 0; i < count; i++)
      copyBytes(this.bytes, bounds[values[i]], bounds[values[i] + 1], raw, starts[i] + offset)
  }

  #writeColumn(raw: Uint8Array, view: DataView, layout: RowLayout, position: number): void {
    const live = this.#live
    const kind = layout.kinds[position]
    const offset = layout.offsets[position]
    const at = this.#valuesAt(position)
    const encoding = this.bytes[at]
    const hasNulls = this.#readNulls(position, flags)
    if (hasNulls) for (let i = 0; i < live; i++) raw[tuples[i] + 2 + (position >> 3)] |= flags[i] << (position & 7)
    if (kind === 'bytes') {
      decodeDictionary(this.view, at + 1, live, values, bounds)
      for (let i = 0; i < live; i++) {
        const from = bounds[values[i]]
        const to = bounds[values[i] + 1]
        copyBytes(this.bytes, from, to, raw, tuples[i] + layout.variableStart + variableBytes[i])
        view.setUint32(tuples[i] + layout.endsStart + 4 * offset, (variableBytes[i] += to - from))
      }
    } else if (encoding === encodings.dictionary) this.#writeStrings(at + 1, live, raw, tuples, offset)
    else {
      if (encoding === encodings.keyTime) readFixed('keyTime', view, liveKeys, keyTimeAt, live, values)
      else decodeNumbers(this.view, at + 1, live, kind === 'f32', values)
      if (hasNulls) for (let i = 0; i < live; i++) if (flags[i] !== 0) values[i] = 0
      writeFixed(kind, view, tuples, offset, live, values)
    }
  }
}
