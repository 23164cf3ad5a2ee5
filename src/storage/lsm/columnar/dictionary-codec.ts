/** Dictionary encoding of a vector of byte strings. docs/formats/sstable.md, "Dictionary stream", has the layout. */
import type { ByteWriter } from '../../../encoding/index.ts'
import { compareAt } from '../order.ts'
import { decodeNumbers, encodeNumbers, maxColumnarEntries } from './number-codec.ts'

const slots = new Int16Array(2 * maxColumnarEntries)
/** By code: the first entry that has the string. */
const owners = new Int32Array(maxColumnarEntries)
const codes = new Float64Array(maxColumnarEntries)
const lengths = new Float64Array(maxColumnarEntries)

/** Byte strings: string i is `bytes[starts[i] .. ends[i])`. */
export interface Strings {
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly starts: Int32Array
  readonly ends: Int32Array
}

export function encodeDictionary({ bytes, view, starts, ends }: Strings, count: number, out: ByteWriter): void {
  const mask = slots.length - 1
  let size = 0
  slots.fill(-1)
  for (let i = 0; i < count; i++) {
    const start = starts[i]
    const length = ends[i] - start
    let hash = length
    for (let at = start; at < start + length; at++) hash = Math.imul(hash ^ bytes[at], 0x01000193)
    for (let slot = (hash ^ (hash >>> 15)) & mask; ; slot = (slot + 1) & mask) {
      if (slots[slot] < 0) {
        owners[size] = i
        lengths[size] = length
        slots[slot] = size++
      }
      const code = slots[slot]
      if (compareAt(view, starts[owners[code]], lengths[code], view, start, length) !== 0) continue
      codes[i] = code
      break
    }
  }
  out.u16(size)
  withLength(out, () => encodeNumbers(codes, count, false, out))
  withLength(out, () => encodeNumbers(lengths, size, false, out))
  for (let code = 0; code < size; code++) out.range(bytes, starts[owners[code]], ends[owners[code]])
}

/** Decodes each entry's code, and where the strings lie: code c is [bounds[c], bounds[c + 1]). Returns their number. */
export function decodeDictionary(
  view: DataView,
  at: number,
  count: number,
  into: Float64Array,
  bounds: Int32Array,
): number {
  const size = view.getUint16(at)
  const lengthsAt = at + 6 + view.getUint32(at + 2)
  decodeNumbers(view, at + 6, count, false, into)
  decodeNumbers(view, lengthsAt + 4, size, false, lengths)
  bounds[0] = lengthsAt + 4 + view.getUint32(lengthsAt)
  for (let code = 0; code < size; code++) bounds[code + 1] = bounds[code] + lengths[code]
  return size
}

/** Writes a u32 length before the bytes that `write` appends. */
export function withLength(out: ByteWriter, write: () => void): void {
  const at = out.length
  out.u32(0)
  write()
  out.u32At(at, out.length - at - 4)
}
