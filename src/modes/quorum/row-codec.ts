/** Converts between a quorum table's SQL values and its keys and cells. Cells name their column, so any catalog version reads them. */
import { DbError } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import {
  cellPart,
  columnsAt,
  counterValue,
  type RowRecord,
  rowSpace,
  startTable,
  tokenAt,
  tokenOf,
} from '../../replication/quorum/index.ts'
import { KeyCodec, type TableAccess } from '../../sql/execute/tables.ts'
import type { Type, Value } from '../../sql/types/type.ts'
import { type QuorumTable, quorumTable } from './quorum-table.ts'

export const maxKeyBytes = 4096
export const maxCellBytes = 1024 * 1024
export const maxRowBytes = 8 * 1024 * 1024

const out = new ByteWriter(1024)
const cell = new ByteWriter(256)

export function keyCodec(types: readonly Type[], descending: (i: number) => boolean = () => false): KeyCodec {
  return new KeyCodec(
    0,
    types.map((type, i) => ({ type, descending: descending(i), nullsFirst: false })),
  )
}

/** Implements token(). */
export function tokenOfValues(codec: KeyCodec, values: readonly Value[]): number {
  out.reset()
  for (let i = 0; i < codec.columns.length; i++) codec.write(i, values[i], out)
  return tokenOf(out.buffer, 0, out.length)
}

export class RowCodec {
  readonly table: QuorumTable
  readonly access: TableAccess
  readonly key: KeyCodec
  readonly clustered: boolean
  #positions: (number | undefined)[] | undefined

  constructor(access: TableAccess) {
    const table = quorumTable(access.descriptor)
    this.table = table
    this.access = access
    this.key = keyCodec(
      table.key.map((number) => access.types[number - 1]),
      (i) => table.descending.has(table.key[i]),
    )
    this.clustered = table.key.length > table.partitionColumns
  }

  /** Writes the first key columns, at least the partition key, to `out`. Returns the partition key's end. */
  #write(values: readonly Value[]): number {
    const { replicas, descriptor, partitionColumns } = this.table
    startTable(out, rowSpace, replicas, descriptor.storage).u32(0)
    for (let i = 0; i < partitionColumns; i++) this.key.write(i, values[i], out)
    const partitionEnd = out.length
    out.u32At(tokenAt, tokenOf(out.buffer, columnsAt, partitionEnd))
    for (let i = partitionColumns; i < values.length; i++) this.key.write(i, values[i], out)
    return partitionEnd
  }

  /** Returns the start of all keys that begin with these values of the key columns. */
  prefix(values: readonly Value[]): Uint8Array {
    this.#write(values)
    return out.copy()
  }

  /** @param values one per key column */
  rowKey(values: readonly Value[]): Uint8Array {
    const partitionEnd = this.#write(values)
    out.u16(this.clustered ? partitionEnd : 0)
    return out.copy()
  }

  checkKey(key: Uint8Array): void {
    if (key.length > maxKeyBytes) throw this.#tooLarge('the primary key', key.length, maxKeyBytes)
  }

  /** The view is valid until the next call. */
  cell(column: number, value: Value): Uint8Array {
    this.#encode(column, value)
    return cell.bytes
  }

  #encode(column: number, value: Value): void {
    cell.reset()
    this.access.types[column - 1].encode(value, cell)
    if (cell.length > maxCellBytes)
      throw this.#tooLarge(`column "${this.access.descriptor.columns[column - 1].name}"`, cell.length, maxCellBytes)
  }

  cells(values: readonly Value[], only?: readonly number[]): Uint8Array {
    out.reset()
    for (const { number, dropped } of this.access.descriptor.columns) {
      if (only === undefined ? dropped : !only.includes(number)) continue
      const value = values[number - 1] ?? null
      out.varint(number)
      if (value === null) out.u8(0)
      else {
        this.#encode(number, value)
        out.varint(cell.length + 1)
        out.range(cell.buffer, 0, cell.length)
      }
    }
    if (out.length > maxRowBytes) throw this.#tooLarge('a row', out.length, maxRowBytes)
    return out.copy()
  }

  /** @param registers by attribute number; undefined for a column that is not read */
  decode({ cells, parts }: RowRecord, registers: readonly (number | undefined)[], into: Value[]): void {
    const { types, missing } = this.access
    for (let column = 1; column < registers.length; column++) {
      const register = registers[column]
      if (register !== undefined) into[register] = missing[column - 1]
    }
    const bytes = cells!
    for (let at = 0; at < bytes.length;) {
      let column = 0
      let length = 0
      for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) column |= ((byte = bytes[at++]) & 0x7f) << shift
      for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) length |= ((byte = bytes[at++]) & 0x7f) << shift
      const register = registers[column]
      if (register !== undefined)
        into[register] = length === 0 ? null : types[column - 1].decode(bytes, at, at + length - 1)
      if (length > 0) at += length - 1
    }
    for (const part of parts) {
      const register = registers[part.column]
      if (register === undefined) continue
      const { value } = part
      if (part.kind === cellPart)
        into[register] = value.length === 0 ? null : types[part.column - 1].decode(value, 1, value.length)
      else into[register] = int8(BigInt(into[register] ?? 0) + counterValue(part))
    }
    // A row may be older than its counter.
    if (this.table.counters.size > 0)
      for (const column of this.table.counters) if (registers[column] !== undefined) into[registers[column]] ??= 0
  }

  /** Returns the row by attribute number − 1. */
  values(record: RowRecord): Value[] {
    const { columns } = this.access.descriptor
    const values: Value[] = columns.map(() => null)
    this.decode(
      record,
      (this.#positions ??= [undefined, ...columns.map(({ dropped }, i) => (dropped ? undefined : i))]),
      values,
    )
    return values
  }

  #tooLarge(what: string, bytes: number, limit: number): DbError {
    return new DbError(
      'program_limit_exceeded',
      `${what} of quorum table "${this.access.descriptor.name}" has ${bytes} bytes; the limit is ${limit}`,
      {
        hint: 'Split the value over several rows, or use a consensus table.',
      },
    )
  }
}

/** Concurrent increments can overflow a counter, which then wraps around. */
function int8(sum: bigint): number | bigint {
  const wrapped = BigInt.asIntN(64, sum)
  return Number.isSafeInteger(Number(wrapped)) ? Number(wrapped) : wrapped
}
