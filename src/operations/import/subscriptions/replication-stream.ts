/** Decodes a replication stream of pgoutput, protocol version 1 (PostgreSQL manual, "Logical Replication Message Formats"). */
import { DbError } from '../../../base/index.ts'
import { ByteReader } from '../../../encoding/byte-reader.ts'
import type { TableName } from './publisher-queries.ts'

export interface RemoteTable extends TableName {
  readonly oid: number
  readonly columns: readonly string[]
  /** The positions of the replica identity's columns. */
  readonly key: readonly number[]
  /** REPLICA IDENTITY FULL: several rows may have the same key. */
  readonly full: boolean
  /** The key was not sent but assumed, so an update or delete that finds no row shows that the copy is stale. */
  readonly mustMatch?: boolean
}

/** Undefined stands for an unchanged out-of-line value, which the publisher does not send. */
export type Tuple = readonly (string | null | undefined)[]

export type RowMessage =
  | { readonly type: 'insert'; readonly table: RemoteTable; readonly row: Tuple; readonly old?: undefined }
  | { readonly type: 'update'; readonly table: RemoteTable; readonly row: Tuple; readonly old: Tuple | undefined }
  | { readonly type: 'delete'; readonly table: RemoteTable; readonly row?: undefined; readonly old: Tuple }

export type StreamMessage =
  | RowMessage
  | { readonly type: 'truncate'; readonly tables: readonly RemoteTable[]; readonly restartsIdentity: boolean }
  /** `commit` is the position of the transaction's commit record. */
  | { readonly type: 'begin'; readonly commit: bigint }
  | { readonly type: 'commit'; readonly end: bigint; readonly micros: number }
  /** The publisher has sent every commit before `end`. */
  | { readonly type: 'keepalive'; readonly end: bigint }

/** Returns the new row, with its unchanged out-of-line values from the old one. */
export function wholeRow({ row, old }: RowMessage): Tuple | undefined {
  return row?.map((value, i) => (value === undefined ? old?.[i] : value))
}

function malformed(cause: string): DbError {
  return new DbError('protocol_violation', `invalid logical replication message: ${cause}`)
}

class MessageReader extends ByteReader {
  readonly #buffer: Buffer

  constructor(buffer: Buffer) {
    super(buffer, 0, malformed)
    this.#buffer = buffer
  }

  letter(): string {
    return String.fromCharCode(this.u8())
  }

  lsn(): bigint {
    return (BigInt(this.u32()) << 32n) | BigInt(this.u32())
  }

  name(): string {
    const start = this.#buffer.length - this.left
    const name = this.#text(Math.max(0, this.#buffer.indexOf(0, start) - start))
    this.u8()
    return name
  }

  tuple({ columns }: RemoteTable): Tuple {
    if (this.u16() !== columns.length) throw malformed('a row does not match its table')
    return columns.map(() => {
      const kind = this.letter()
      if (kind === 't') return this.#text(this.u32())
      if (kind !== 'n' && kind !== 'u') throw malformed(`unknown kind of value "${kind}"`)
      return kind === 'n' ? null : undefined
    })
  }

  #text(length: number): string {
    const start = this.#buffer.length - this.left
    this.raw(length)
    return this.#buffer.toString('utf8', start, start + length)
  }
}

export class StreamDecoder {
  readonly #tables = new Map<number, RemoteTable>()

  /** Returns undefined for a message that only describes others. */
  decode(bytes: Buffer): StreamMessage | undefined {
    const reader = new MessageReader(bytes)
    if (reader.letter() === 'k') return { type: 'keepalive', end: reader.lsn() }
    reader.raw(24)
    const type = reader.letter()
    switch (type) {
      case 'B':
        return { type: 'begin', commit: reader.lsn() }
      case 'C':
        reader.raw(9)
        return { type: 'commit', end: reader.lsn(), micros: reader.i64() }
      case 'R': {
        const table = tableOf(reader)
        this.#tables.set(table.oid, table)
        return undefined
      }
      case 'I':
      case 'U':
      case 'D': {
        const table = this.#table(reader)
        const isNew = reader.letter() === 'N'
        const first = reader.tuple(table)
        if (type !== 'U')
          return type === 'I' ? { type: 'insert', table, row: first } : { type: 'delete', table, old: first }
        if (isNew) return { type: 'update', table, row: first, old: undefined }
        reader.u8()
        return { type: 'update', table, row: reader.tuple(table), old: first }
      }
      case 'T': {
        const [length, options] = [reader.u32(), reader.u8()]
        if (length > reader.left) throw malformed('too many tables')
        return {
          type: 'truncate',
          tables: Array.from({ length }, () => this.#table(reader)),
          restartsIdentity: (options & 2) !== 0,
        }
      }
      case 'Y':
      case 'O':
        return undefined
      default:
        throw malformed(`unknown type "${type}"`)
    }
  }

  #table(reader: MessageReader): RemoteTable {
    const table = this.#tables.get(reader.u32())
    if (table === undefined) throw malformed('a change precedes the description of its table')
    return table
  }
}

function tableOf(reader: MessageReader): RemoteTable {
  const oid = reader.u32()
  const [schema, name, identity] = [reader.name() || 'pg_catalog', reader.name(), reader.letter()]
  const key: number[] = []
  const columns = Array.from({ length: reader.u16() }, (_, i) => {
    if ((reader.u8() & 1) !== 0) key.push(i)
    const column = reader.name()
    reader.raw(8)
    return column
  })
  return { oid, schema, name, columns, key, full: identity === 'f' }
}

/** A standby status update, which asks for a keepalive in return. */
export function statusUpdate(confirmed: bigint, nowMicros: number): Uint8Array {
  const message = Buffer.alloc(34, 1)
  message.write('r')
  for (const at of [1, 9, 17]) message.writeBigUInt64BE(confirmed, at)
  message.writeBigInt64BE(BigInt(Math.round(nowMicros)), 25)
  return message
}
