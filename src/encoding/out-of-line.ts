/**
 * Row tuples whose large values are stored under keys of their own. docs/formats/rows.md specifies them.
 *
 *   tuple      layout id + 0x8000 │ as any tuple │ u16 count │ u16 position of each out-of-line column
 *   column     u16 slot │ u32 length of the value
 *   value key  storage id │ 0xff │ the rest of the row's key │ u16 slot
 */
import { getU32, largeValueMark } from '../base/index.ts'
import { ByteWriter } from './byte-writer.ts'
import type { RowLayout } from './row.ts'

const flag = 0x80
/** Removes the flag from the first two bytes of a tuple. */
export const layoutMask = 0x7fff

/** Stands for a value that has not been fetched. */
export class OutOfLine {
  /** Tells the row's values apart. It is the attribute number that the column had when the value was written. */
  readonly slot: number
  readonly length: number

  constructor(slot: number, length: number) {
    this.slot = slot
    this.length = length
  }
}

export function hasOutOfLine(bytes: Uint8Array, start: number): boolean {
  return bytes[start] >= flag
}

export function valueKey(rowKey: Uint8Array, slot: number): Uint8Array {
  const key = new Uint8Array(rowKey.length + 3)
  key.set(rowKey, 1)
  key.copyWithin(0, 1, 5)
  key[4] = largeValueMark
  key[key.length - 2] = slot >>> 8
  key[key.length - 1] = slot
  return key
}

function u16At(bytes: Uint8Array, at: number): number {
  return (bytes[at] << 8) | bytes[at + 1]
}

/** The position of the variable-width column with this index. The index after the last gives the end of the columns. */
export function columnStart(layout: RowLayout, bytes: Uint8Array, start: number, index: number): number {
  return start + layout.variableStart + (index === 0 ? 0 : getU32(bytes, start + layout.endsStart + 4 * index - 4))
}

/** Returns a tuple's out-of-line values, by their position in the layout. */
export function outOfLineValues(layout: RowLayout, bytes: Uint8Array, start: number): Map<number, OutOfLine> {
  const values = new Map<number, OutOfLine>()
  if (!hasOutOfLine(bytes, start)) return values
  const list = columnStart(layout, bytes, start, layout.variableCount)
  for (let i = 1; i <= u16At(bytes, list); i++) {
    const position = u16At(bytes, list + 2 * i)
    const at = columnStart(layout, bytes, start, layout.offsets[position])
    values.set(position, new OutOfLine(u16At(bytes, at), getU32(bytes, at + 2)))
  }
  return values
}

/**
 * Returns a copy of a tuple in which some variable-width columns, given by position, have other values.
 * @param headroom the number of free bytes before the copy
 */
export function replaceValues(
  layout: RowLayout,
  bytes: Uint8Array,
  start: number,
  replacements: ReadonlyMap<number, Uint8Array | OutOfLine>,
  headroom = 0,
  stamp = 0,
): Uint8Array {
  const values = new Map([...outOfLineValues(layout, bytes, start), ...replacements])
  let size = columnStart(layout, bytes, start, layout.variableCount) - start + headroom + 6
  for (const value of values.values()) size += value instanceof OutOfLine ? 8 : value.length
  const out = new ByteWriter(size)
  out.length = headroom
  out.range(bytes, start, start + layout.variableStart)
  const positions: number[] = []
  for (let position = 0; position < layout.kinds.length; position++) {
    if (layout.kinds[position] !== 'bytes') continue
    const index = layout.offsets[position]
    const value = values.get(position)
    if (value === undefined)
      out.range(bytes, columnStart(layout, bytes, start, index), columnStart(layout, bytes, start, index + 1))
    else if (value instanceof OutOfLine) {
      out.u16(value.slot)
      out.u32(value.length)
      positions.push(position)
    } else out.raw(value)
    if (value !== undefined) out.buffer[headroom + 2 + (position >> 3)] &= ~(1 << (position & 7))
    out.u32At(headroom + layout.endsStart + 4 * index, out.length - headroom - layout.variableStart)
  }
  out.buffer[headroom] = positions.length === 0 ? bytes[start] & ~flag : bytes[start] | flag
  if (positions.length > 0) for (const number of [positions.length, ...positions]) out.u16(number)
  if (stamp !== 0) out.u32(stamp)
  return new Uint8Array(out.buffer.buffer, out.buffer.byteOffset, out.length)
}
