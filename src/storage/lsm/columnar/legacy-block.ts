/** Reads a columnar block of SSTable formats 5 and 6, as the row block that it was made from. */
import { ByteReader, type ColumnKind, copyBytes, RowLayout } from '../../../encoding/index.ts'
import { deletionBit } from '../run.ts'
import { columnKinds, encodings, keyTailAt, keyTimeAt, readFixed, tailParts, writeFixed } from './fixed-values.ts'
import { decodeNumbers, maxColumnarEntries } from './number-codec.ts'

/** The numbers of the streams. Each column has two after these: its NULL flags and its values. */
const marksStream = 0
const timestampStream = 1
const timeStream = 2
const tailStream = 3
const firstColumnStream = 4
/** Format: the offset of the layout id. */
const layoutAt = 17

const values = new Float64Array(maxColumnarEntries)
const lengths = new Float64Array(maxColumnarEntries)
const flags = new Float64Array(maxColumnarEntries)
const marks = new Float64Array(maxColumnarEntries)
const bounds = new Int32Array(maxColumnarEntries + 1)
const info = new Uint16Array(maxColumnarEntries)
const start = new Int32Array(maxColumnarEntries + 1)
const liveKeys = new Int32Array(maxColumnarEntries)
const tuples = new Int32Array(maxColumnarEntries)
/** By tuple: the bytes of its variable-width columns. */
const variableBytes = new Int32Array(maxColumnarEntries)

/** A row block begins with its entry count. Column blocks must be ruled out first. */
export function isLegacyBlock(raw: Uint8Array): boolean {
  return (raw[0] | raw[1] | raw[2] | raw[3]) === 0
}

/** Decodes each entry's code, and where the strings lie: code c is [bounds[c], bounds[c + 1]). */
function decodeDictionary(view: DataView, at: number, count: number, into: Float64Array, bounds: Int32Array): void {
  const size = view.getUint16(at)
  const lengthsAt = at + 6 + view.getUint32(at + 2)
  decodeNumbers(view, at + 6, count, false, into)
  decodeNumbers(view, lengthsAt + 4, size, false, lengths)
  bounds[0] = lengthsAt + 4 + view.getUint32(lengthsAt)
  for (let code = 0; code < size; code++) bounds[code + 1] = bounds[code] + lengths[code]
}

export class LegacyBlock {
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly count: number
  readonly layout: number
  /** Entries that are not tombstones. Only they have column values. */
  readonly #live: number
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
    from.at = layoutAt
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

  rows(): Uint8Array {
    const layout = new RowLayout(this.layout, this.#kinds, [])
    const { bytes, view } = this.#keys(layout)
    for (let i = 0; i < this.#live; i++) view.setUint16(tuples[i], layout.id)
    variableBytes.fill(0)
    for (let position = 0; position < layout.kinds.length; position++) this.#writeColumn(bytes, view, layout, position)
    return bytes
  }

  #keys(layout: RowLayout): { bytes: Uint8Array; view: DataView } {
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
    return { bytes: raw, view }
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
