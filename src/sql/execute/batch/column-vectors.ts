/** The decoded columns of a columnar block, which generated loops read. All queries share the buffers. */
import { type ColumnBlock, type ColumnVector, maxColumnarEntries } from '../../../storage/index.ts'
import type { Value } from '../../types/type.ts'
import type { TableAccess } from '../tables.ts'

export interface DecodedColumn extends ColumnVector {
  /** By dictionary code: the string's number among the group keys, or -1 until a row needs it. */
  readonly groupKeys: Int32Array
}

export interface DecodedBlock {
  readonly block: ColumnBlock
  /** In the order of the positions that were asked for. */
  readonly columns: readonly DecodedColumn[]
}

const columns: DecodedColumn[] = []

/** The result is valid until the next call, so the caller must not wait or run other queries meanwhile. */
export function decodeColumns(block: ColumnBlock, positions: readonly number[]): DecodedBlock {
  for (const [i, position] of positions.entries()) {
    columns[i] ??= {
      values: new Float64Array(maxColumnarEntries),
      nulls: new Float64Array(maxColumnarEntries),
      hasNulls: false,
      bounds: new Int32Array(maxColumnarEntries + 1),
      size: 0,
      groupKeys: new Int32Array(maxColumnarEntries),
    }
    block.read(position, columns[i])
    columns[i].groupKeys.fill(-1, 0, columns[i].size)
  }
  return { block, columns }
}

/** Returns the values of some rows, one row after the other. `~row` counts as `row`. */
export function gatherValues(
  block: ColumnBlock,
  access: TableAccess,
  numbers: readonly number[],
  rows: Int32Array,
): Value[] {
  const out: Value[] = new Array(rows.length * numbers.length)
  if (rows.length === 0) return out
  const { kinds, codecs } = access.layout(block.layout)
  let expanded: ReturnType<ColumnBlock['rows']> | undefined
  for (const [k, number] of numbers.entries()) {
    const position = access.positionsOf[block.layout][number - 1]
    if (position < 0) {
      for (let at = k; at < out.length; at += numbers.length) out[at] = access.missing[number - 1]
      continue
    }
    const kind = kinds[position]
    const [{ values, nulls, hasNulls, bounds }] = decodeColumns(block, [position]).columns
    for (let i = 0, at = k; i < rows.length; i++, at += numbers.length) {
      const row = rows[i] < 0 ? ~rows[i] : rows[i]
      const value = values[row]
      if (hasNulls && nulls[row] !== 0) out[at] = null
      else if (kind === 'bytes') out[at] = codecs[position].decode(block.bytes, bounds[value], bounds[value + 1])
      else if (kind === 'bool') out[at] = value !== 0
      else if (kind === 'date' ? Math.abs(value) < 2 ** 31 - 1 : !Number.isNaN(value)) out[at] = value
      else {
        expanded ??= block.rows()
        out[at] = access.read(number, expanded.bytes, expanded.view, expanded.start[row] + expanded.keyLength(row))
      }
    }
  }
  return out
}
