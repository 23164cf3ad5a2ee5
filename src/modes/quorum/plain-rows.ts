/** Rows that are read in place from a replica's response: live ones without parts, which is most of them. */
import { getU32 } from '../../base/index.ts'
import type { ByteReader } from '../../encoding/index.ts'
import { decodeRecord, expiringFlag, liveFlag, type RowRecord } from '../../replication/quorum/index.ts'
import type { Arena } from '../../sql/execute/vector/arena.ts'
import { Batch } from '../../sql/execute/vector/batch.ts'
import { constantVector, newValues, type Vector, valueVector } from '../../sql/execute/vector/vector.ts'
import type { Value } from '../../sql/types/type.ts'
import type { RowCodec } from './row-codec.ts'

export interface Row {
  readonly key: Uint8Array
  readonly record: RowRecord
}

const i64At = (bytes: Uint8Array, at: number): number => getU32(bytes, at) * 2 ** 32 + getU32(bytes, at + 4)

export class PlainRow implements Row {
  readonly bytes: Uint8Array
  /** The offsets of its key, its record and its cells, which end with the record. */
  readonly keyStart: number
  readonly keyEnd: number
  readonly start: number
  readonly cellsStart: number
  readonly end: number

  private constructor(bytes: Uint8Array, keyStart: number, keyEnd: number, start: number, cells: number, end: number) {
    this.bytes = bytes
    this.keyStart = keyStart
    this.keyEnd = keyEnd
    this.start = start
    this.cellsStart = cells
    this.end = end
  }

  /** Reads the next entry of a page. Returns undefined, and leaves the entry unread, unless it is such a row at that time. */
  static read(read: ByteReader, nowMicros: number): PlainRow | undefined {
    const { bytes, at: first } = read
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
        const row = new PlainRow(bytes, keyStart, keyStart + keyLength, start, read.at, start + length)
        read.at = row.end
        return row
      }
    }
    read.at = first
    return undefined
  }

  get timestamp(): number {
    return i64At(this.bytes, this.start)
  }

  get key(): Uint8Array {
    return this.bytes.subarray(this.keyStart, this.keyEnd)
  }

  get record(): RowRecord {
    return decodeRecord(this.bytes.subarray(this.start, this.end))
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
    const rows = this.#rows
    const values = newValues(rows.length)
    for (let i = 0; i < rows.length; i++) values[i] = this.#codec.columnOf(rows[i], column)
    return valueVector(values)
  }

  override narrow(rows: Int32Array, count: number, arena: Arena): Batch {
    const kept: Row[] = []
    for (let i = 0; i < count; i++) kept.push(this.#rows[rows[i]])
    return new RowsBatch(kept, this.#codec, this.#registers, this.#outer, arena)
  }
}
