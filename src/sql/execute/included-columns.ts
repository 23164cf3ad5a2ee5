/**
 * The INCLUDE columns of a B-tree entry, which precede the row key suffix in its value.
 *
 *   0xfe │ u16 length of the cells │ cells │ suffix            cell   u16 length, or 0xffff for NULL │ value
 *
 * No suffix begins with 0xfe. An entry without the columns is complete too: a scan then fetches its row.
 */
import { knobs } from '../../base/index.ts'
import type { ByteWriter } from '../../encoding/index.ts'
import type { Type, Value } from '../types/type.ts'

const mark = 0xfe
export const firstCell = 3
export const nullLength = 0xffff

export function hasIncluded(bytes: Uint8Array, valueStart: number): boolean {
  return bytes[valueStart] === mark
}

/** Returns the position of the row key suffix in an index entry's value. */
export function suffixStart(bytes: Uint8Array, valueStart: number): number {
  if (bytes[valueStart] !== mark) return valueStart
  return valueStart + firstCell + ((bytes[valueStart + 1] << 8) | bytes[valueStart + 2])
}

/** Writes the part before the suffix into an empty writer. @param columns attribute numbers */
export function writeIncluded(
  columns: readonly number[],
  types: readonly Type[],
  row: readonly Value[],
  out: ByteWriter,
): void {
  out.u8(mark)
  out.u16(0)
  for (const column of columns) {
    const value = row[column - 1]
    const at = out.length
    out.u16(nullLength)
    if (value === null || value === undefined) continue
    types[column - 1].store(value, out)
    if (out.length > knobs.maxIncludedBytes) {
      out.reset()
      return
    }
    setLength(out, at)
  }
  setLength(out, 1)
}

/** Fills in a u16 with the number of bytes that follow it. */
function setLength({ buffer, length }: ByteWriter, at: number): void {
  buffer[at] = (length - at - 2) >>> 8
  buffer[at + 1] = length - at - 2
}
