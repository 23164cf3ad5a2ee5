/**
 * A block of a temporary file, stored by column. Numbers and stored bytes are copied whole, and read back as views.
 *
 *   column   u8 form │ u8 has NULL flags │ u16 unused │ u32 scale │ NULL flags │ body       each part is aligned to 8
 *   body     numbers: doubles      bytes: count + 1 offsets, then the values      cells: as in ../spill.ts
 */
import type { ByteWriter } from '../../../encoding/index.ts'
import type { Slab } from '../../../storage/index.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import { cellLength, type RowSerializer } from '../spill.ts'
import { newValues, numberVector, Vector, valueVector } from './vector.ts'

const forms = ['cells', 'bytes', 'number', 'boolean', 'decimal'] as const
/** Format: the size of a column's header. */
const headerBytes = 8

const aligned = (offset: number): number => (offset + 7) & ~7

function pad(out: ByteWriter): void {
  while (out.length % 8 !== 0) out.u8(0)
}

/** Returns about how much memory a row takes when its block has been read. */
export function readRowBytes(columns: readonly Vector[], row: number): number {
  let size = 0
  for (const { values, bytes } of columns)
    size += values ? 16 + valueBytes(values[row]) : bytes ? 12 + bytes.ends[row] - bytes.starts[row] : 8
  return Math.max(size, 1)
}

/** Appends the rows [from, to). A column's stored bytes must lie side by side, as in a `ColumnStore`. */
export function writeColumns(
  columns: readonly Vector[],
  from: number,
  to: number,
  serializer: RowSerializer,
  out: ByteWriter,
): void {
  for (const [k, column] of columns.entries()) {
    const { values, bytes, numbers } = column
    const isCopied = values === undefined && (column.hasNumbers || serializer.takesBytes(column, k))
    const form = !isCopied ? 'cells' : column.hasNumbers ? (column.kind as (typeof forms)[number]) : 'bytes'
    const nulls = isCopied ? column.nulls : undefined
    out.u32((forms.indexOf(form) << 24) | (nulls === undefined ? 0 : 1 << 16))
    out.u32(column.scale)
    if (nulls !== undefined) out.range(nulls, from, to)
    pad(out)
    if (form === 'cells') for (let i = from; i < to; i++) serializer.writeCell(column.valueAt(i), k, out)
    else if (form !== 'bytes') out.raw(new Uint8Array(numbers.buffer, numbers.byteOffset + 8 * from, 8 * (to - from)))
    else {
      const { slabs, starts, ends } = bytes!
      out.reserve(4 * (to - from + 1))
      const offsets = new Int32Array(out.buffer.buffer, out.buffer.byteOffset + out.length, to - from + 1)
      offsets[0] = out.length += offsets.byteLength
      for (let i = from, shift = out.length - starts[from]; i < to; i++) offsets[i - from + 1] = ends[i] + shift
      out.range(slabs[from].bytes, starts[from], ends[to - 1])
    }
    pad(out)
  }
}

/** @param slab a whole block, aligned to 8 */
export function readColumns(slab: Slab, count: number, serializer: RowSerializer): Vector[] {
  const { view } = slab
  const { buffer, byteOffset } = slab.bytes
  let at = 0
  return serializer.types.map((type, k) => {
    const header = aligned(at)
    const form = forms[view.getUint8(header)]
    const nulls = view.getUint8(header + 1)
      ? new Uint8Array(buffer, byteOffset + header + headerBytes, count)
      : undefined
    const body = (at = aligned(header + headerBytes + (nulls?.length ?? 0)))
    if (form === 'cells') {
      const values = newValues(count)
      for (let i = 0; i < count; i++, at += 4 + Math.max(0, cellLength(view, at)))
        values[i] = serializer.readCell(slab, at, k)
      return valueVector(values)
    }
    if (form !== 'bytes') {
      at += 8 * count
      const numbers = new Float64Array(buffer, byteOffset + body, count)
      return numberVector(form, numbers, nulls, count, view.getUint32(header + 4))
    }
    const starts = new Int32Array(buffer, byteOffset + body, count + 1)
    at = starts[count]
    const vector = new Vector(count)
    vector.bytes = { type, slabs: newValues(count).fill(slab), starts, ends: starts.subarray(1) }
    vector.nulls = nulls
    return vector
  })
}
