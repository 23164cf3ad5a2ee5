/** Writes the columns of one column block: numbers as a base and offsets of 1, 2, 4 or 8 bytes, and strings with or without a dictionary. */
import { ByteWriter, copyWords, type Words } from '../../../encoding/index.ts'
import { alignTo, columnEncodings, descriptorBytes, descriptors, field, header, maxBlockRows } from './column-format.ts'
import { encodeNumbers } from './number-codec.ts'

/** String i is `bytes[starts[i] .. ends[i])`. */
export interface Strings extends Words {
  readonly starts: Int32Array
  readonly ends: Int32Array
}

/** Estimate: a scan gains nothing by skipping a column whose strings have fewer bytes. */
const minHeapColumnBytes = 2048

const slots = new Int16Array(2 * maxBlockRows)
/** By code: the first row that has the string. */
const owners = new Int32Array(maxBlockRows)
const everyRow = Int32Array.from({ length: maxBlockRows }, (_, row) => row)
const integers = new Float64Array(maxBlockRows + 1)

export class ColumnWriter {
  readonly out = new ByteWriter(64 * 1024)
  readonly #heap = new ByteWriter(64 * 1024)
  /** The descriptors of the columns whose strings are there. */
  #heapColumns: number[] = []
  #count = 0
  /** Whether arrays are stored as number streams. A reader unpacks them after the stored bytes. */
  #packs = false
  #unpackedBytes = 0
  #descriptorsEnd = 0

  /** Starts a block with a zeroed header and descriptors. */
  begin(count: number, columns: number, packs: boolean): void {
    const { out } = this
    this.#count = count
    this.#packs = packs
    // An offset of 0 means that there is no array.
    this.#unpackedBytes = packs ? 8 : 0
    this.#descriptorsEnd = descriptors.columns + columns * descriptorBytes
    this.#heap.reset()
    this.#heapColumns = []
    out.reset()
    out.reserve(this.#descriptorsEnd)
    out.buffer.fill(0, 0, (out.length = this.#descriptorsEnd))
  }

  /** Pads the block, and returns the size of its unpacked arrays. */
  finish(): number {
    const { out } = this
    this.#pad()
    if (this.#heap.length > 0) this.#appendHeap()
    const { view } = out.slab
    for (let at = descriptors.stamps; this.#packs && at < this.#descriptorsEnd; at += descriptorBytes) {
      const hasBounds = view.getUint8(at + field.encoding) !== columnEncodings.numbers
      for (const array of [field.nullsAt, field.valuesAt, ...(hasBounds ? [field.boundsAt] : [])]) {
        const offset = view.getUint32(at + array, true)
        if (offset !== 0) view.setUint32(at + array, out.length + offset, true)
      }
    }
    return alignTo(this.#unpackedBytes, 8)
  }

  /** Readers load whole words beyond the end of a stream or a string. */
  #pad(): void {
    this.out.i64(0)
    this.#align(8)
  }

  #appendHeap(): void {
    const { out } = this
    const { view } = out.slab
    view.setUint32(header.heapAt, out.length, true)
    for (const descriptor of this.#heapColumns)
      view.setUint32(
        descriptor + field.stringsAt,
        view.getUint32(descriptor + field.stringsAt, true) + out.length,
        true,
      )
    out.raw(this.#heap.bytes)
    this.#pad()
  }

  /** Call it before the column's values are written. */
  nulls(descriptor: number, nulls: Uint8Array): void {
    for (let i = 0; i < this.#count; i++) integers[i] = nulls[i]
    this.#array(descriptor, field.nullsAt, integers, this.#count, 1, 0)
  }

  /**
   * @param values finite, also those of NULLs
   * @param areIntegers otherwise they take 8 bytes each
   * @param areKeyTimes a packed column is then read from the keys
   */
  numbers(descriptor: number, values: Float64Array, scale: number, areIntegers: boolean, areKeyTimes = false): void {
    const count = this.#count
    let min = values[0]
    let max = min
    for (let i = 1; i < count; i++) {
      const value = values[i]
      if (value < min) min = value
      if (value > max) max = value
    }
    const width = min === max ? 0 : areIntegers ? widthOf(max - min) : 8
    const { view } = this.out.slab
    view.setUint8(descriptor + field.width, width)
    view.setUint8(descriptor + field.scale, scale)
    view.setFloat64(descriptor + field.min, min, true)
    view.setFloat64(descriptor + field.max, max, true)
    if (width > 0) this.#array(descriptor, field.valuesAt, values, count, width, width === 8 ? 0 : min, areKeyTimes)
  }

  /** @param nulls those rows have empty strings */
  strings(descriptor: number, strings: Strings, nulls: Uint8Array | undefined): void {
    const { out } = this
    const { starts, ends } = strings
    const distinct = findCodes(strings, nulls, this.#count)
    const size = distinct > 0 ? distinct : this.#count
    const rows = distinct > 0 ? owners : everyRow
    const width = distinct > 0 ? widthOf(distinct - 1) : 0
    if (width > 0) this.#array(descriptor, field.valuesAt, integers, this.#count, width, 0)
    let total = 0
    integers[0] = 0
    for (let s = 0; s < size; s++) integers[s + 1] = total += ends[rows[s]] - starts[rows[s]]
    const boundsWidth = Math.max(2, widthOf(total))
    this.#array(descriptor, field.boundsAt, integers, size + 1, boundsWidth, 0)
    const isLarge = total >= minHeapColumnBytes && descriptor >= descriptors.columns && !this.#packs
    if (isLarge) this.#heapColumns.push(descriptor)
    const to = isLarge ? this.#heap : out
    to.reserve(total)
    const { view } = out.slab
    view.setUint8(descriptor + field.encoding, distinct > 0 ? columnEncodings.dictionary : columnEncodings.strings)
    view.setUint8(descriptor + field.width, width)
    view.setUint32(descriptor + field.stringsAt, to.length, true)
    view.setUint16(descriptor + field.size, size, true)
    view.setUint8(descriptor + field.boundsWidth, boundsWidth)
    const { slab } = to
    let at = to.length
    for (let s = 0; s < size; s++) {
      const row = rows[s]
      copyWords(strings, starts[row], ends[row], slab, at)
      at += ends[row] - starts[row]
    }
    to.length = at
  }

  /** Appends a number stream after its length. */
  stream(values: Float64Array, count: number): void {
    const { out } = this
    const at = out.length
    out.u32(0)
    if (count > 0) encodeNumbers(values, count, false, out)
    out.slab.view.setUint32(at, out.length - at - 4, true)
  }

  #array(
    descriptor: number,
    array: number,
    values: Float64Array,
    count: number,
    width: number,
    base: number,
    omits = false,
  ): void {
    const { out } = this
    if (this.#packs) {
      const { view } = out.slab
      const at = alignTo(this.#unpackedBytes, width)
      this.#unpackedBytes = at + count * width
      view.setUint32(descriptor + array, at, true)
      if (view.getUint32(descriptor + field.packedAt) === 0)
        view.setUint32(descriptor + field.packedAt, out.length, true)
      this.stream(values, omits ? 0 : count)
      return
    }
    this.#align(width)
    out.reserve(count * width)
    const { view } = out.slab
    const at = out.length
    view.setUint32(descriptor + array, at, true)
    writeArray(view, at, values, count, width, base)
    out.length += count * width
  }

  #align(width: number): void {
    while (this.out.length % width !== 0) this.out.u8(0)
  }
}

/** Writes each value minus the base. */
export function writeArray(
  view: DataView,
  at: number,
  values: Float64Array,
  count: number,
  width: number,
  base: number,
): void {
  if (width === 1) for (let i = 0; i < count; i++) view.setUint8(at + i, values[i] - base)
  else if (width === 2) for (let i = 0; i < count; i++) view.setUint16(at + 2 * i, values[i] - base, true)
  else if (width === 4) for (let i = 0; i < count; i++) view.setUint32(at + 4 * i, values[i] - base, true)
  else for (let i = 0; i < count; i++) view.setFloat64(at + 8 * i, values[i], true)
}

function widthOf(range: number): number {
  return range === 0 ? 0 : range < 2 ** 8 ? 1 : range < 2 ** 16 ? 2 : range < 2 ** 32 ? 4 : 8
}

/**
 * Fills `integers` with each row's code and `owners` with each code's row. A NULL repeats the code before it.
 * Returns the number of codes, or 0 as soon as more than half the rows have a string of their own.
 */
function findCodes({ view, starts, ends }: Strings, nulls: Uint8Array | undefined, count: number): number {
  const mask = Math.min(slots.length, 2 << (32 - Math.clz32(count))) - 1
  let size = 0
  let code = 0
  slots.fill(-1, 0, mask + 1)
  owners[0] = 0
  for (let i = 0; i < count; i++) {
    const start = starts[i]
    const length = ends[i] - start
    const last = owners[code]
    const repeats = size > 0 && ends[last] - starts[last] === length && areEqual(view, starts[last], start, length)
    if (!repeats && (nulls === undefined || nulls[i] === 0))
      for (let slot = hashOf(view, start, length) & mask; ; slot = (slot + 1) & mask) {
        code = slots[slot]
        if (code < 0) {
          if (2 * size >= count) return 0
          owners[size] = i
          code = slots[slot] = size++
          break
        }
        const owner = owners[code]
        if (ends[owner] - starts[owner] === length && areEqual(view, starts[owner], start, length)) break
      }
    integers[i] = code
  }
  return Math.max(1, size)
}

function hashOf(view: DataView, start: number, length: number): number {
  let hash = length
  let i = 0
  for (; i + 4 <= length; i += 4) hash = Math.imul(hash ^ (hash >>> 15) ^ view.getInt32(start + i, true), 0x2c1b3c6d)
  for (; i < length; i++) hash = Math.imul(hash ^ view.getUint8(start + i), 0x01000193)
  return Math.imul(hash ^ (hash >>> 16), 0x9e3779b1) >>> 16
}

function areEqual(view: DataView, a: number, b: number, length: number): boolean {
  let i = 0
  for (; i + 4 <= length; i += 4) if (view.getInt32(a + i, true) !== view.getInt32(b + i, true)) return false
  for (; i < length; i++) if (view.getUint8(a + i) !== view.getUint8(b + i)) return false
  return true
}
