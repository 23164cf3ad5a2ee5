/** Rows that are read in place from a replica's response: live ones without parts, which is most of them. */
import { getU32 } from '../../base/index.ts'
import type { ByteReader } from '../../encoding/index.ts'
import { decodeRecord, expiringFlag, liveFlag, type RowRecord } from '../../replication/quorum/index.ts'
import type { Arena } from '../../sql/execute/vector/arena.ts'
import { Batch } from '../../sql/execute/vector/batch.ts'
import { constantVector, newValues, Vector, valueVector } from '../../sql/execute/vector/vector.ts'
import { numericOid } from '../../sql/types/oids.ts'
import type { Value } from '../../sql/types/type.ts'
import type { Slab } from '../../storage/index.ts'
import type { RowCodec } from './row-codec.ts'

export interface Row {
  readonly key: Uint8Array
  readonly record: RowRecord
}

const i64At = (bytes: Uint8Array, at: number): number => getU32(bytes, at) * 2 ** 32 + getU32(bytes, at + 4)

/** The bounds of the last cell that was found. */
const cell = { start: 0, end: 0 }

export class PlainRow implements Row {
  readonly page: Slab
  /** The offsets of its key, its record and its cells, which end with the record. */
  readonly keyStart: number
  readonly keyEnd: number
  readonly start: number
  readonly cellsStart: number
  readonly end: number

  private constructor(page: Slab, keyStart: number, keyEnd: number, start: number, cells: number, end: number) {
    this.page = page
    this.keyStart = keyStart
    this.keyEnd = keyEnd
    this.start = start
    this.cellsStart = cells
    this.end = end
  }

  /** Reads the next entry of a page. Returns undefined, and leaves the entry unread, unless it is such a row at that time. */
  static read(page: Slab, read: ByteReader, nowMicros: number): PlainRow | undefined {
    const first = read.at
    const keyLength = read.varint()
    const keyStart = read.at
    read.at += keyLength
    const length = read.varint()
    const start = read.at
    if (length > 0 && length <= read.left) {
      read.at += 8
      read.varint()
      const flags = read.u8()
      const expires = flags & expiringFlag ? read.i64() : 0
      if (flags & liveFlag && (expires === 0 || expires > nowMicros) && read.varint() === start + length - read.at) {
        const row = new PlainRow(page, keyStart, keyStart + keyLength, start, read.at, start + length)
        read.at = row.end
        return row
      }
    }
    read.at = first
    return undefined
  }

  /** Sets `cell` and returns true. Returns null for NULL, and false if the row is older than the column. */
  find(wanted: number): boolean | null {
    const { bytes } = this.page
    for (let { cellsStart: at, end } = this; at < end;) {
      let column = 0
      let length = 0
      for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) column |= ((byte = bytes[at++]) & 0x7f) << shift
      for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) length |= ((byte = bytes[at++]) & 0x7f) << shift
      cell.start = at
      cell.end = at += length > 0 ? length - 1 : 0
      if (column === wanted) return length > 0 || null
    }
    return false
  }

  get timestamp(): number {
    return i64At(this.page.bytes, this.start)
  }

  get key(): Uint8Array {
    return this.page.bytes.subarray(this.keyStart, this.keyEnd)
  }

  get record(): RowRecord {
    return decodeRecord(this.page.bytes.subarray(this.start, this.end))
  }
}

/** Rows of a quorum table as a batch. A column is decoded when it is first read. */
export class RowsBatch extends Batch {
  readonly #rows: readonly Row[]
  readonly #codec: RowCodec
  /** By attribute number: its register. */
  readonly #registers: readonly (number | undefined)[]
  readonly #outer: readonly Value[]

  constructor(
    rows: readonly Row[],
    codec: RowCodec,
    registers: readonly (number | undefined)[],
    outer: readonly Value[],
    arena: Arena,
  ) {
    super(rows.length, arena)
    this.#rows = rows
    this.#codec = codec
    this.#registers = registers
    this.#outer = outer
  }

  protected load(register: number): Vector {
    const column = this.#registers.indexOf(register)
    if (column < 0) return constantVector(this.#outer[register] ?? null, this.count)
    const { storage, oid } = this.#codec.access.types[column - 1]
    return (storage === 'bytes' && oid !== numericOid ? this.#strings(column) : undefined) ?? this.#values(column)
  }

  /** The cells stay in their pages. Returns undefined unless all rows are plain, and have the column. */
  #strings(column: number): Vector | undefined {
    const { count, arena } = this
    const vector = new Vector(count)
    const [slabs, starts, ends] = [[] as Slab[], arena.integers(), arena.integers()]
    for (let i = 0; i < count; i++) {
      const row = this.#rows[i]
      if (!(row instanceof PlainRow)) return undefined
      const found = row.find(column)
      if (found === false) return undefined
      if (found === null) (vector.nulls ??= arena.flags().fill(0, 0, count))[i] = 1
      slabs[i] = row.page
      starts[i] = cell.start
      ends[i] = cell.end
    }
    vector.bytes = { type: this.#codec.access.types[column - 1], slabs, starts, ends }
    return vector
  }

  #values(column: number): Vector {
    const codec = this.#codec
    const type = codec.access.types[column - 1]
    const isCounter = codec.table.counters.has(column)
    const values = newValues(this.count)
    const registers: (number | undefined)[] = []
    for (let i = 0; i < values.length; i++) {
      const row = this.#rows[i]
      const found = row instanceof PlainRow && !isCounter && row.find(column)
      if (found === false) {
        registers[column] = i
        codec.decode(row.record, registers, values)
      } else values[i] = found && type.decode((row as PlainRow).page.bytes, cell.start, cell.end)
    }
    return valueVector(values)
  }

  override narrow(rows: Int32Array, count: number, arena: Arena): Batch {
    const kept: Row[] = []
    for (let i = 0; i < count; i++) kept.push(this.#rows[rows[i]])
    return new RowsBatch(kept, this.#codec, this.#registers, this.#outer, arena)
  }
}
