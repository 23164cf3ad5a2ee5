/**
 * Decodes a column of stored text. Adjacent values become one string, which is sliced: that is up to four times faster than a
 * native call for each.
 */
import type { Slab } from '../../../storage/index.ts'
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
      unit = i === to - 1 ? text.length : unit + (isAscii ? ends[i] - starts[i] : unitsOf(slab, starts[i], ends[i]))
      out[i] = text.slice(first, unit)
    }
  }
}

/** Returns the length in UTF-16 of valid UTF-8. */
function unitsOf(slab: Slab, start: number, end: number): number {
  return lengthOf(slab, start, end, 0x01010101)
}

export function codePointsOf(slab: Slab, start: number, end: number): number {
  return lengthOf(slab, start, end, 0)
}

/**
 * Subtracts the continuation bytes (10xxxxxx) from the length, four at a time.
 * @param pairs 1 in each byte if the first byte of a long character (1111xxxx) counts twice
 */
function lengthOf({ bytes, view }: Slab, start: number, end: number, pairs: number): number {
  let length = end - start
  for (let at = start; at < end; at += 4) {
    let word = 0
    if (at + 4 <= end) word = view.getInt32(at, true)
    else for (let i = at; i < end; i++) word = (word << 8) | bytes[i]
    if ((word & 0x80808080) === 0) continue
    const continuations = ((word & ~(word << 1)) >>> 7) & 0x01010101
    const long = ((word & (word << 1) & (word << 2) & (word << 3)) >>> 7) & pairs
    length += (Math.imul(long, 0x01010101) >>> 24) - (Math.imul(continuations, 0x01010101) >>> 24)
  }
  return length
}
