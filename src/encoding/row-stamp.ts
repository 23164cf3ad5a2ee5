/** Row stamps (row format 3): a tuple may be followed by a u32, which replaces its commit timestamp as its `xmin`. */
import { getU32, type Timestamp } from '../base/index.ts'
import { columnStart, hasOutOfLine } from './out-of-line.ts'
import type { RowLayout } from './row.ts'

/** Returns the low 32 bits of a timestamp or a transaction id, but never 0. */
export function toXid(timestamp: Timestamp): number {
  return timestamp % 2 ** 32 || 1
}

/** Returns 0 if the tuple has no stamp. */
export function stampOf(layout: RowLayout, bytes: Uint8Array, start: number, end: number): number {
  let at = columnStart(layout, bytes, start, layout.variableCount)
  if (hasOutOfLine(bytes, start)) at += 2 + 2 * ((bytes[at] << 8) | bytes[at + 1])
  return at + 4 === end ? getU32(bytes, at) : 0
}
