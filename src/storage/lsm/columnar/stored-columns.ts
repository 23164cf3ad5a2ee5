/** The columns of an expanded column block: typed views for scans, and tuples that are rebuilt by position. */
import type { Cell, ColumnBlock, ColumnsRead, NumberColumn, StringColumn, Tuple } from '../../column-block.ts'
import type { Slab, StoredKind, TableShape } from '../../engine.ts'
import type { Run } from '../run.ts'
import {
  columnEncodings,
  descriptorBytes,
  descriptors,
  field,
  header,
  maxBlockRows,
  storedKinds,
} from './column-format.ts'
import { writeArray } from './column-writer.ts'
import { keyTimeAt, readFixed } from './fixed-values.ts'
import { decodeNumbers } from './number-codec.ts'
import { TupleBuffer } from './tuple-buffer.ts'
import { type BlockBytes, copyString, type TupleWriter, tupleWriter, writeString } from './tuple-writer.ts'

const zeroCodes = new Uint8Array(maxBlockRows)
const unpacked = new Float64Array(maxBlockRows + 1)
const scratch = new TupleBuffer()
const cell = { isNumber: false, number: 0.5, scale: 0, slab: scratch.slab, start: 0, end: 0 }
const result = { slab: scratch.slab, start: 0, end: 0 }

function element(view: DataView, array: number, width: number, i: number): number {
  return width === 1
    ? view.getUint8(array + i)
    : width === 2
      ? view.getUint16(array + 2 * i, true)
      : view.getUint32(array + 4 * i, true)
}

/** The `heapAt` of a block that is in one piece. */
const noHeap = 2 ** 30 - 1

export class StoredColumns implements ColumnBlock, BlockBytes {
  readonly #view: DataView
  readonly #columnCount: number
  readonly #isPacked: boolean
  readonly #stamps: NumberColumn | undefined
  /** Set by the first tuple that is rebuilt, which also unpacks all columns. */
  #writer: TupleWriter | undefined = undefined
  readonly layout: number
  /** The most bytes of one key and its value. */
  readonly longestEntry: number
  /** By entry: 1 if its value is not in the columns. Undefined if there is no such value. */
  readonly exceptions: Uint8Array | undefined
  /** The entries that are neither tombstones nor older versions. Undefined if that is all of them. */
  live: Uint16Array | undefined = undefined
  readonly head: Slab
  readonly heapAt: number
  heap: Slab | undefined = undefined
  /** Set until the heap is first needed. */
  #loadHeap: (() => Uint8Array) | undefined
  readonly #run: Run
  #columns: (NumberColumn | StringColumn | undefined)[] | undefined

  /**
   * @param run has the keys, which must be in place before a column is read
   * @param heap returns the block's heap, if `bytes` has only the part before it
   */
  constructor(bytes: Uint8Array, view: DataView, run: Run, heap?: () => Uint8Array) {
    this.#loadHeap = heap
    this.heapAt = heap === undefined ? noHeap : view.getInt32(header.heapAt, true)
    this.#view = view
    this.#columnCount = view.getUint16(header.columns, true)
    this.#isPacked = view.getUint32(header.unpackedBytes) !== 0
    this.layout = view.getUint16(header.layout, true)
    this.longestEntry = view.getUint32(header.longestEntry, true)
    this.head = { bytes, view, columns: undefined }
    this.#run = run
    const hasStamps = view.getFloat64(descriptors.stamps + field.max, true) > 0
    this.#stamps = hasStamps ? (this.open(descriptors.stamps) as NumberColumn) : undefined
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
    const kinds = this.#kinds()
    const layouts = Array.from({ length: this.layout + 1 }, (_, id) => (id === this.layout ? kinds : undefined))
    return { layouts, isTimeSeries: this.#isPacked }
  }

  #kinds(): StoredKind[] {
    const kinds: StoredKind[] = []
    for (let at = descriptors.columns; kinds.length < this.#columnCount; at += descriptorBytes)
      kinds.push(storedKinds[this.#view.getUint8(at + field.kind)])
    return kinds
  }

  /** The expanded block, for `openColumns`. It must be in one piece. */
  get expanded(): Uint8Array {
    return this.head.bytes
  }

  /** The block as an SSTable has it, before compression. */
  get stored(): Uint8Array {
    const { bytes } = this.head
    if (this.heapAt === noHeap) return bytes.subarray(0, this.#view.getUint32(header.storedBytes, true))
    return Buffer.concat([bytes.subarray(0, this.heapAt), this.openHeap().bytes])
  }

  column(position: number): NumberColumn | StringColumn {
    this.#columns ??= new Array(this.#columnCount).fill(undefined)
    return (this.#columns[position] ??= this.open(descriptors.columns + position * descriptorBytes))
  }

  cell(position: number, row: number): Cell | null {
    // Opening a column unpacks it.
    if (this.#isPacked) this.column(position)
    const view = this.#view
    const descriptor = descriptors.columns + position * descriptorBytes
    const nullsAt = view.getInt32(descriptor + field.nullsAt, true)
    if (nullsAt !== 0 && view.getUint8(nullsAt + row) !== 0) return null
    const width = view.getUint8(descriptor + field.width)
    const encoding = view.getUint8(descriptor + field.encoding)
    const valuesAt = view.getInt32(descriptor + field.valuesAt, true)
    cell.isNumber = encoding === columnEncodings.numbers
    if (cell.isNumber) {
      cell.scale = view.getUint8(descriptor + field.scale)
      if (width === 8) cell.number = view.getFloat64(valuesAt + 8 * row, true)
      else {
        const min = view.getFloat64(descriptor + field.min, true)
        cell.number = valuesAt === 0 ? min : min + element(view, valuesAt, width, row)
      }
      return cell
    }
    const string = encoding === columnEncodings.strings ? row : valuesAt === 0 ? 0 : element(view, valuesAt, width, row)
    const boundsAt = view.getInt32(descriptor + field.boundsAt, true)
    const boundsWidth = view.getUint8(descriptor + field.boundsWidth)
    const at = view.getInt32(descriptor + field.stringsAt, true)
    const offset = at < this.heapAt ? at : at - this.heapAt
    cell.slab = at < this.heapAt ? this.head : this.openHeap()
    cell.start = offset + element(view, boundsAt, boundsWidth, string)
    cell.end = offset + element(view, boundsAt, boundsWidth, string + 1)
    return cell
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

  /** Writes the value of an entry that is no tombstone, and returns its end. */
  writeValue(row: number, to: Slab, start: number): number {
    if (this.exceptions !== undefined && this.exceptions[row] !== 0)
      return writeString(this, descriptors.exceptions, row, to, start)
    const writer = this.#writer ?? this.#prepareWriter()
    const end = writer(this, row, to, start)
    to.view.setUint16(start, this.layout)
    const stamps = this.#stamps
    const stamp = stamps === undefined ? 0 : stamps.base + (stamps.values === undefined ? 0 : stamps.values[row])
    if (stamp === 0) return end
    to.view.setUint32(end, stamp)
    return end + 4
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
    const at = view.getInt32(descriptor + field.stringsAt, true)
    return {
      isNumbers: false,
      nulls,
      codes:
        encoding === columnEncodings.strings
          ? undefined
          : ((values as StringColumn['codes']) ?? zeroCodes.subarray(0, count)),
      size,
      slab: at < this.heapAt ? this.head : this.openHeap(),
      offset: at < this.heapAt ? at : at - this.heapAt,
      bounds: bounds as StringColumn['bounds'],
    }
  }

  #array(pointer: number, width: number, count: number): NumberColumn['values'] {
    const offset = this.#view.getInt32(pointer, true)
    if (offset === 0) return undefined
    const { buffer, byteOffset } = this.head.bytes
    if (width === 1) return new Uint8Array(buffer, byteOffset + offset, count)
    if (width === 2) return new Uint16Array(buffer, byteOffset + offset, count)
    if (width === 4) return new Uint32Array(buffer, byteOffset + offset, count)
    return new Float64Array(buffer, byteOffset + offset, count)
  }

  /** Whether a scan of these columns, or of all, would ask for the heap. */
  needsHeap(columns: ColumnsRead | undefined): boolean {
    const isInHeap = (position: number): boolean =>
      position < this.#columnCount && this.#isInHeap(descriptors.columns + position * descriptorBytes)
    return this.#loadHeap !== undefined && (columns?.[this.layout]?.some(isInHeap) ?? true)
  }

  #isInHeap(descriptor: number): boolean {
    const view = this.#view
    if (view.getUint8(descriptor + field.encoding) === columnEncodings.numbers) return false
    return view.getInt32(descriptor + field.stringsAt, true) >= this.heapAt
  }

  /** Returns the heap of a block that is in two pieces. The first call decompresses it. */
  openHeap(): Slab {
    if (this.heap !== undefined) return this.heap
    const bytes = this.#loadHeap!()
    this.#loadHeap = undefined
    return (this.heap = { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), columns: undefined })
  }

  #prepareWriter(): TupleWriter {
    if (this.#loadHeap !== undefined) this.openHeap()
    for (let position = 0; this.#isPacked && position < this.#columnCount; position++)
      if (this.#columns?.[position] === undefined) this.#unpack(descriptors.columns + position * descriptorBytes)
    return (this.#writer = tupleWriter(this.#kinds()))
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
