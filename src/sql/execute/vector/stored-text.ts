/**
 * Decodes a column of stored text. Adjacent values become one string, which is sliced: that is up to four times faster than a
 * native call for each.
 */
import { bpcharOid, textOid, varcharOid } from '../../types/oids.ts'
import { decodeUtf8 } from '../../types/string/code-points.ts'
import type { Type, Value } from '../../types/type.ts'
import type { StoredBytes } from './vector.ts'

/** Limit: each slice keeps its whole string alive. */
const maxSharedBytes = 1024

/** Whether values of the type are stored as their UTF-8. */
export function isPlainText({ oid, fold }: Type): boolean {
  return (oid === textOid || oid === varcharOid || oid === bpcharOid) && fold === undefined
}

/** Fills `out`, except at NULLs. */
export function decodeTexts({ slabs, starts, ends }: StoredBytes, nulls: Uint8Array | undefined, out: Value[]): void {
  for (let from = 0, to = 1; from < out.length; from = to++) {
    if (nulls?.[from]) continue
    const slab = slabs[from]
    const start = starts[from]
    while (
      to < out.length &&
      starts[to] === ends[to - 1] &&
      slabs[to] === slab &&
      ends[to] - start <= maxSharedBytes &&
      !nulls?.[to]
    )
      to++
    const { bytes } = slab
    const text = decodeUtf8(bytes, start, ends[to - 1])
    const isAscii = text.length === ends[to - 1] - start
    for (let i = from, unit = 0; i < to; i++) {
      const first = unit
      unit = i === to - 1 ? text.length : unit + (isAscii ? ends[i] - starts[i] : unitsOf(bytes, starts[i], ends[i]))
      out[i] = text.slice(first, unit)
    }
  }
}

/** Returns the length in UTF-16 of valid UTF-8. */
function unitsOf(bytes: Uint8Array, start: number, end: number): number {
  let units = end - start
  for (let at = start; at < end; at++) {
    const byte = bytes[at]
    if (byte >= 0x80) units += byte < 0xc0 ? -1 : byte >= 0xf0 ? 1 : 0
  }
  return units
}
