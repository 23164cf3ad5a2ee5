/**
 * Many rows at once, by COPY in text format.
 *
 *   rows ─► lines ─► 64 KiB pieces ─► COPY "table" ("a", "b") FROM STDIN
 *
 * Not here: COPY on the server.
 */
import { DbError } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { AnyRow, BulkInsertOptions, BulkRow } from '../client.ts'
import type { Channel } from '../connection/channel.ts'
import { rowCountOf } from '../values/rows.ts'
import { formatCopyValue, quoteIdentifier } from '../values/values.ts'

const pieceBytes = 64 * 1024

/** "schema"."table" of a name as the catalog has it. */
export function namesOf(table: string): string {
  return table.split('.').map(quoteIdentifier).join('.')
}

/** Answers the number of rows. Raises what COPY raises; then nothing is inserted. */
export async function copyRows(
  channel: Channel,
  table: string,
  rows: Iterable<BulkRow> | AsyncIterable<BulkRow>,
  options: BulkInsertOptions,
): Promise<number> {
  const iterator = Symbol.asyncIterator in rows ? rows[Symbol.asyncIterator]() : rows[Symbol.iterator]()
  let item = await iterator.next()
  const columns = options.columns ?? (item.done ? [] : columnsOf(item.value))
  if (item.done) {
    options.progress?.({ rows: 0, bytes: 0 })
    return 0
  }
  // Columns that the caller names are a projection. Otherwise a later row must not have more than the first.
  const known = options.columns === undefined ? new Set(columns) : undefined
  const list = columns.map(quoteIdentifier).join(', ')
  const types = (await channel.describe(`select ${list} from ${table}`)).map((field) => field.dataTypeID)
  const copy = await channel.copyIn(`COPY ${table} (${list}) FROM STDIN`)
  const out = new ByteWriter(pieceBytes + 4096)
  let count = 0
  let bytes = 0
  const send = async () => {
    // A cancel that comes while rows are being made finds no statement at work.
    if (options.signal?.aborted)
      throw new DbError('query_canceled', 'the bulk insert was canceled', { cause: options.signal.reason })
    bytes += out.length
    await copy.write(out.copy())
    out.reset()
    options.progress?.({ rows: count, bytes })
  }
  try {
    for (; !item.done; item = await iterator.next()) {
      checkRow(item.value, ++count, columns.length, known)
      writeLine(out, item.value, columns, types)
      if (out.length >= pieceBytes) await send()
    }
    if (out.length > 0) await send()
  } catch (error) {
    await copy.abort(error instanceof Error ? error.message : String(error))
    await iterator.return?.()
    throw error
  }
  return rowCountOf(await copy.finish())
}

function columnsOf(row: BulkRow): readonly string[] {
  if (!Array.isArray(row)) return Object.keys(row)
  throw new DbError('invalid_parameter_value', 'rows given as arrays need the "columns" option')
}

function checkRow(row: BulkRow, number: number, width: number, known: ReadonlySet<string> | undefined): void {
  if (Array.isArray(row)) {
    if (row.length > width) throw badRow(number, `has ${row.length} values for ${width} columns`)
  } else if (typeof row !== 'object' || row === null || Symbol.iterator in row)
    throw badRow(number, 'is neither an object with columns nor an array')
  else if (known !== undefined)
    for (const name in row)
      if (!known.has(name) && (row as AnyRow)[name] !== undefined)
        throw badRow(number, `has the column "${name}", which the first row lacks`)
}

function badRow(number: number, cause: string): DbError {
  return new DbError('invalid_parameter_value', `row ${number} ${cause}`, {
    hint: 'List all columns in the option "columns".',
  })
}

function writeLine(out: ByteWriter, row: BulkRow, columns: readonly string[], types: readonly number[]): void {
  for (let i = 0; i < columns.length; i++) {
    if (i > 0) out.u8(0x09)
    const value = Array.isArray(row) ? row[i] : (row as Readonly<Record<string, unknown>>)[columns[i]]
    out.utf8(formatCopyValue(value, types[i]))
  }
  out.u8(0x0a)
}
