/** The decoded columns of a columnar block, which generated loops read. All queries share the buffers. */
import { type ColumnBlock, type ColumnVector, maxColumnarEntries } from '../../../storage/index.ts'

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
