/** The columns of an expanded column block: typed views for scans, and tuples that are rebuilt by position. */
import { copyBytes, writeShortNumeric } from '../../../encoding/index.ts'
import type { ColumnBlock, NumberColumn, StringColumn, Tuple } from '../../column-block.ts'
import type { Slab, TableShape } from '../../engine.ts'
import type { Run } from '../run.ts'
import * as format from './column-format.ts'
import { writeArray } from './column-writer.ts'
import { keyTimeAt, readFixed } from './fixed-values.ts'
import { decodeNumbers } from './number-codec.ts'
import { TupleBuffer } from './tuple-buffer.ts'

// V8 folds the constants of this module into the loop that rebuilds a tuple, but not imported ones.
const { header, descriptors, descriptorBytes, field, columnEncodings, powersOfTen, maxBlockRows } = format
const [bytesKind, boolKind, i16Kind, i64Kind, f32Kind, f64Kind, timestampKind, numericKind] = (
  ['bytes', 'bool', 'i16', 'i64', 'f32', 'f64', 'timestamp', 'numeric'] as const
).map((kind) => format.storedKinds.indexOf(kind))
const fixedWidths = Uint8Array.of(0, 1, 2, 4, 4, 8, 4, 8, 4, 8, 0)

/** Estimate: up to this length, copying words is faster than a native call. */
const maxWordCopyBytes = 128

const zeroCodes = new Uint8Array(maxBlockRows)
const unpacked = new Float64Array(maxBlockRows + 1)
const scratch = new TupleBuffer()
const result = { slab: scratch.slab, start: 0, end: 0 }

export class StoredColumns implements ColumnBlock {
  readonly #view: DataView
  readonly #columnCount: number
  readonly #endsStart: number
  readonly #variableStart: number
  readonly #hasStamps: boolean
  /** Whether some column may still have to be unpacked. */
  #isPacked: boolean
  readonly layout: number
  /** The most bytes of one key and its value. */
  readonly longestEntry: number
  /** By entry: 1 if its value is not in the columns. Undefined if there is no such value. */
  readonly exceptions: Uint8Array | undefined
  /** The entries that are neither tombstones nor older versions. Undefined if that is all of them. */
  live: Uint16Array | undefined = undefined
  readonly #slab: Slab
  readonly #run: Run
  #columns: (NumberColumn | StringColumn | undefined)[] | undefined

  /** @param run has the keys, which must be in place before a column is read */
  constructor(bytes: Uint8Array, view: DataView, run: Run) {
    this.#view = view
    this.#columnCount = view.getUint16(header.columns, true)
    this.#endsStart = view.getUint16(header.endsStart, true)
    this.#variableStart = view.getUint16(header.variableStart, true)
    this.#hasStamps = view.getFloat64(descriptors.stamps + field.max, true) > 0
    this.#isPacked = view.getUint32(header.unpackedBytes, true) > 0
    this.layout = view.getUint16(header.layout, true)
    this.longestEntry = view.getUint32(header.longestEntry, true)
    this.#slab = { bytes, view, columns: undefined }
    this.#run = run
    const hasExceptions = view.getUint32(descriptors.exceptions + field.nullsAt) !== 0
    this.exceptions = hasExceptions ? this.open(descriptors.exceptions).nulls : undefined
  }

  get newest(): number {
    return this.#view.getFloat64(header.newest, true)
  }

  get columnCount(): number {
    return this.#columnCount
  }

  /** The number of entries whose values are in the columns. */
  get tupleCount(): number {
    return this.#view.getUint16(header.tuples, true)
  }

  /** The size of the keys and values as rows. */
  get rowBytes(): number {
    return this.#view.getUint32(header.rowBytes, true)
  }

  /** The part of its table's shape that the block shows. */
  get shape(): TableShape {
    const view = this.#view
    const kindAt = (position: number) => view.getUint8(descriptors.columns + position * descriptorBytes + field.kind)
    const kinds = Array.from({ length: this.#columnCount }, (_, position) => format.storedKinds[kindAt(position)])
    const layouts = Array.from({ length: this.layout + 1 }, (_, id) => (id === this.layout ? kinds : undefined))
    return { layouts, isTimeSeries: view.getUint32(header.unpackedBytes) !== 0 }
  }

  /** The block as an SSTable has it, before compression. */
  get stored(): Uint8Array {
    return this.#slab.bytes.subarray(0, this.#view.getUint32(header.storedBytes, true))
  }

  column(position: number): NumberColumn | StringColumn {
    this.#columns ??= new Array(this.#columnCount).fill(undefined)
    return (this.#columns[position] ??= this.open(descriptors.columns + position * descriptorBytes))
  }

  tuple(row: number): Tuple {
    scratch.reserve(this.longestEntry)
    result.slab = scratch.slab
    result.end = this.writeValue(row, scratch.slab, 0)
    return result
  }

  /** Returns an entry as a row block has it: the key, and directly after it the value. It is valid as long as a `tuple`. */
  entry(i: number): Tuple {
    scratch.reserve(this.longestEntry)
    result.slab = scratch.slab
    result.end = this.writeEntry(i, scratch.slab, 0)
    return result
  }

  /** Writes an entry's key and, unless it is a tombstone, its value. Returns the end. */
  writeEntry(i: number, to: Slab, start: number): number {
    const run = this.#run
    const length = run.keyLength(i)
    copyString(run, run.start[i], length, to, start)
    return run.isDeletion(i) ? start + length : this.writeValue(i, to, start + length)
  }

  /** Writes the value of an entry that is no tombstone, and returns its end. It may overwrite three more bytes. */
  writeValue(row: number, to: Slab, start: number): number {
    if (this.#isPacked) this.#unpackAll()
    if (this.exceptions !== undefined && this.exceptions[row] !== 0)
      return this.#writeString(descriptors.exceptions, row, to, start)
    const view = this.#view
    const out = to.view
    const count = this.#columnCount
    const variableStart = start + this.#variableStart
    let fixed = start + 2 + ((count + 7) >> 3)
    let ends = start + this.#endsStart
    let end = variableStart
    out.setUint16(start, this.layout)
    for (let at = start + 2; at < fixed; at++) out.setUint8(at, 0)
    for (let position = 0, at = descriptors.columns; position < count; position++, at += descriptorBytes) {
      const kind = view.getUint8(at + field.kind)
      const nullsAt = view.getInt32(at + field.nullsAt, true)
      if (nullsAt !== 0 && view.getUint8(nullsAt + row) !== 0) {
        to.bytes[start + 2 + (position >> 3)] |= 1 << (position & 7)
        for (let left = fixedWidths[kind]; left > 0; left--) out.setUint8(fixed++, 0)
      } else if (view.getUint8(at + field.encoding) !== columnEncodings.numbers) {
        const isVariable = kind === bytesKind || kind === numericKind
        const after = this.#writeString(at, row, to, isVariable ? end : fixed)
        if (isVariable) end = after
        else fixed = after
      } else if (kind === numericKind)
        end = writeShortNumeric(to.bytes, end, numberAt(view, at, row), view.getUint8(at + field.scale))
      else fixed = writeFixed(out, fixed, kind, numberAt(view, at, row), view.getUint8(at + field.scale))
      if (kind !== bytesKind && kind !== numericKind) continue
      out.setInt32(ends, end - variableStart)
      ends += 4
    }
    const stamp = this.#hasStamps ? numberAt(view, descriptors.stamps, row) : 0
    if (stamp === 0) return end
    out.setUint32(end, stamp)
    return end + 4
  }

  #writeString(descriptor: number, row: number, to: Slab, at: number): number {
    const view = this.#view
    let code = row
    if (view.getUint8(descriptor + field.encoding) === columnEncodings.dictionary) {
      const width = view.getUint8(descriptor + field.width)
      const codes = view.getInt32(descriptor + field.valuesAt, true)
      code = width === 1 ? view.getUint8(codes + row) : width === 0 ? 0 : view.getUint16(codes + 2 * row, true)
    }
    const bounds = view.getInt32(descriptor + field.boundsAt, true)
    const isNarrow = view.getUint8(descriptor + field.boundsWidth) === 2
    const from = isNarrow ? view.getUint16(bounds + 2 * code, true) : view.getInt32(bounds + 4 * code, true)
    const end = isNarrow ? view.getUint16(bounds + 2 * code + 2, true) : view.getInt32(bounds + 4 * code + 4, true)
    copyString(this.#slab, view.getInt32(descriptor + field.stringsAt, true) + from, end - from, to, at)
    return at + end - from
  }

  /** Returns the views of the column with this descriptor. */
  open(descriptor: number): NumberColumn | StringColumn {
    if (this.#isPacked) this.#unpack(descriptor)
    const view = this.#view
    const { count } = this.#run
    const width = view.getUint8(descriptor + field.width)
    const encoding = view.getUint8(descriptor + field.encoding)
    const nulls = this.#array(descriptor + field.nullsAt, 1, count) as Uint8Array | undefined
    const values = this.#array(descriptor + field.valuesAt, width, count)
    if (encoding === columnEncodings.numbers) {
      const min = view.getFloat64(descriptor + field.min, true)
      const max = view.getFloat64(descriptor + field.max, true)
      const scale = view.getUint8(descriptor + field.scale)
      return { isNumbers: true, nulls, values, base: width === 8 ? 0 : min, scale, min, max }
    }
    const size = view.getUint16(descriptor + field.size, true)
    const bounds = this.#array(descriptor + field.boundsAt, view.getUint8(descriptor + field.boundsWidth), size + 1)
    return {
      isNumbers: false,
      nulls,
      codes:
        encoding === columnEncodings.strings
          ? undefined
          : ((values as StringColumn['codes']) ?? zeroCodes.subarray(0, count)),
      size,
      slab: this.#slab,
      offset: view.getInt32(descriptor + field.stringsAt, true),
      bounds: bounds as StringColumn['bounds'],
    }
  }

  #array(pointer: number, width: number, count: number): NumberColumn['values'] {
    const offset = this.#view.getInt32(pointer, true)
    if (offset === 0) return undefined
    const { buffer, byteOffset } = this.#slab.bytes
    if (width === 1) return new Uint8Array(buffer, byteOffset + offset, count)
    if (width === 2) return new Uint16Array(buffer, byteOffset + offset, count)
    if (width === 4) return new Uint32Array(buffer, byteOffset + offset, count)
    return new Float64Array(buffer, byteOffset + offset, count)
  }

  #unpackAll(): void {
    this.#unpack(descriptors.stamps)
    for (let position = 0; position < this.#columnCount; position++)
      if (this.#columns?.[position] === undefined) this.#unpack(descriptors.columns + position * descriptorBytes)
    this.#isPacked = false
  }

  /** Threads that share the block may do this at the same time, since they write the same bytes. */
  #unpack(descriptor: number): void {
    const view = this.#view
    const run = this.#run
    let from = view.getInt32(descriptor + field.packedAt, true)
    const unpackArray = (array: number, width: number, count: number, base: number): void => {
      const at = view.getInt32(descriptor + array, true)
      if (at === 0) return
      const length = view.getInt32(from, true)
      if (length === 0) readFixed('keyTime', run.view, run.start, keyTimeAt, count, unpacked)
      else decodeNumbers(view, from + 4, count, false, unpacked)
      writeArray(view, at, unpacked, count, width, base)
      from += 4 + length
    }
    const isNumbers = view.getUint8(descriptor + field.encoding) === columnEncodings.numbers
    const base = isNumbers ? view.getFloat64(descriptor + field.min, true) : 0
    unpackArray(field.nullsAt, 1, run.count, 0)
    unpackArray(field.valuesAt, view.getUint8(descriptor + field.width), run.count, base)
    if (isNumbers) return
    const size = view.getUint16(descriptor + field.size, true)
    unpackArray(field.boundsAt, view.getUint8(descriptor + field.boundsWidth), size + 1, 0)
  }
}

function numberAt(view: DataView, descriptor: number, row: number): number {
  const width = view.getUint8(descriptor + field.width)
  const at = view.getInt32(descriptor + field.valuesAt, true) + width * row
  if (width === 8) return view.getFloat64(at, true)
  const min = view.getFloat64(descriptor + field.min, true)
  if (width === 1) return min + view.getUint8(at)
  if (width === 2) return min + view.getUint16(at, true)
  return width === 0 ? min : min + view.getUint32(at, true)
}

/** Returns the end of the column's slot. */
function writeFixed(out: DataView, at: number, kind: number, value: number, scale: number): number {
  if (kind === i64Kind || kind === timestampKind) {
    const high = Math.floor(value / 2 ** 32)
    out.setInt32(at, high)
    out.setUint32(at + 4, value - high * 2 ** 32)
  } else if (kind === f64Kind) out.setFloat64(at, value / powersOfTen[scale])
  else if (kind === f32Kind) out.setFloat32(at, value / powersOfTen[scale])
  else if (kind === boolKind) out.setUint8(at, value)
  else if (kind === i16Kind) out.setInt16(at, value)
  else out.setInt32(at, value)
  return at + fixedWidths[kind]
}

/** Copies whole words, so up to three more bytes. */
export function copyString(from: Slab, start: number, length: number, to: Slab, at: number): void {
  if (length > maxWordCopyBytes) {
    copyBytes(from.bytes, start, start + length, to.bytes, at)
    return
  }
  const source = from.view
  const target = to.view
  for (let i = 0; i < length; i += 4) target.setInt32(at + i, source.getInt32(start + i, true), true)
}
