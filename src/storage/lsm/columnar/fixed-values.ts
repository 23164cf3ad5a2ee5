/** Fixed-width columns of row tuples as doubles, one vector at a time. NaN marks a value that a double does not hold. */
import type { ColumnKind } from '../../../encoding/index.ts'

/** The order is stored. */
export const columnKinds: readonly ColumnKind[] = [
  'bytes',
  'bool',
  'i16',
  'i32',
  'u32',
  'i64',
  'f32',
  'f64',
  'date',
  'timestamp',
]

/** A time-series key: storage id, the marker of a present value, the time with its sign bit flipped, and a tail. */
export const keyTimeAt = 5
export const keyTailAt = 13

/** Reads the value at `starts[i] + offset` for each i. 'keyTime' is an i64 with its sign bit flipped. */
export function readFixed(
  kind: ColumnKind | 'keyTime',
  view: DataView,
  starts: Int32Array,
  offset: number,
  count: number,
  into: Float64Array,
): void {
  if (kind === 'bool') for (let i = 0; i < count; i++) into[i] = view.getUint8(starts[i] + offset)
  else if (kind === 'i16') for (let i = 0; i < count; i++) into[i] = view.getInt16(starts[i] + offset)
  else if (kind === 'i32' || kind === 'date')
    for (let i = 0; i < count; i++) into[i] = view.getInt32(starts[i] + offset)
  else if (kind === 'u32') for (let i = 0; i < count; i++) into[i] = view.getUint32(starts[i] + offset)
  else if (kind === 'f32') for (let i = 0; i < count; i++) into[i] = view.getFloat32(starts[i] + offset)
  else if (kind === 'f64') for (let i = 0; i < count; i++) into[i] = view.getFloat64(starts[i] + offset)
  else {
    const flip = kind === 'keyTime' ? 1 << 31 : 0
    for (let i = 0; i < count; i++) {
      const value = (view.getInt32(starts[i] + offset) ^ flip) * 2 ** 32 + view.getUint32(starts[i] + offset + 4)
      into[i] = Math.abs(value) <= Number.MAX_SAFE_INTEGER ? value : Number.NaN
    }
  }
}

/** The inverse of `readFixed`, for values other than NaN. */
export function writeFixed(
  kind: ColumnKind | 'keyTime',
  view: DataView,
  starts: Int32Array,
  offset: number,
  count: number,
  values: Float64Array,
): void {
  if (kind === 'bool') for (let i = 0; i < count; i++) view.setUint8(starts[i] + offset, values[i])
  else if (kind === 'i16') for (let i = 0; i < count; i++) view.setInt16(starts[i] + offset, values[i])
  else if (kind === 'f32') for (let i = 0; i < count; i++) view.setFloat32(starts[i] + offset, values[i])
  else if (kind === 'f64') for (let i = 0; i < count; i++) view.setFloat64(starts[i] + offset, values[i])
  else if (kind === 'i32' || kind === 'u32' || kind === 'date')
    for (let i = 0; i < count; i++) view.setInt32(starts[i] + offset, values[i])
  else {
    const flip = kind === 'keyTime' ? 1 << 31 : 0
    for (let i = 0; i < count; i++) {
      const high = Math.floor(values[i] / 2 ** 32)
      view.setInt32(starts[i] + offset, high ^ flip)
      view.setUint32(starts[i] + offset + 4, values[i] - high * 2 ** 32)
    }
  }
}

/** How a column's values, or the tails of the keys, are stored. */
export const encodings = { numbers: 0, dictionary: 1, keyTime: 2 } as const

/** Fixed-width key tails are stored as integers: a byte at a time up to the first whole word, then by words. */
export function tailParts(length: number): [kind: ColumnKind, offset: number][] {
  const parts: [ColumnKind, number][] = []
  for (let at = 0; at < length; at += (length - at) % 4 === 0 ? 4 : 1)
    parts.push([(length - at) % 4 === 0 ? 'u32' : 'bool', keyTailAt + at])
  return parts
}
