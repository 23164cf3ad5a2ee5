/**
 * Lossless codecs for a vector of doubles without NaN: bit packing, deltas and deltas of deltas for integers and short
 * decimals, and XOR for the rest. The last two follow Gorilla (Pelkonen et al., 2015), aligned to bytes.
 * docs/formats/sstable.md, "Number stream", has the layout.
 */
import type { ByteWriter } from '../../../encoding/index.ts'

/** The most entries of a block. The stream of their strings' bounds has one more value. */
export const maxColumnarEntries = 4096

/** The values of `delta` and `deltaOfDelta` are their orders. */
export const numberCodecs = { packed: 0, delta: 1, deltaOfDelta: 2, xor: 3 } as const

const headerBytes = 10
const powersOfTen = [1, 10, 100, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9]
/** Second differences within this range stay exact after zigzag coding and a flag bit. */
const maxRange = 2 ** 49
/** A packed value is read with one 32-bit load at any bit offset. */
const maxPackedBits = 25
const sampleEntries = 512

const integers = new Float64Array(maxColumnarEntries + 1)
const cell = new DataView(new ArrayBuffer(8))

/** @param single the values are float4, so a decimal needs to match only after rounding to it */
export function encodeNumbers(values: Float64Array, count: number, single: boolean, out: ByteWriter): void {
  const scale = scaleToIntegers(values, count, single)
  let least = integers[0]
  let most = least
  for (let i = 1; i < count; i++) {
    const value = integers[i]
    if (value < least) least = value
    if (value > most) most = value
  }
  const range = most - least
  if (scale < 0 || range >= maxRange) {
    out.u8(numberCodecs.xor)
    writeXor(values, count, out)
    return
  }
  const bits = range < 2 ** maxPackedBits ? 32 - Math.clz32(range) : Number.POSITIVE_INFINITY
  const codec = smallestCodec(Math.min(count, sampleEntries), bits)
  out.u8(codec)
  out.u8(scale)
  out.f64(codec === numberCodecs.packed ? least : integers[0])
  if (codec === numberCodecs.packed) writePacked(count, least, bits, out)
  else writeDifferences(count, codec, out)
}

/** Decodes the stream at `at`. Four readable bytes must follow its end. */
export function decodeNumbers(view: DataView, at: number, count: number, single: boolean, into: Float64Array): void {
  const codec = view.getUint8(at)
  if (codec === numberCodecs.xor) {
    readXor(view, at + 1, count, into)
    return
  }
  const base = view.getFloat64(at + 2)
  if (codec === numberCodecs.packed) readPacked(view, at + headerBytes, count, base, into)
  else readDifferences(view, at + headerBytes, count, base, codec, into)
  const divisor = powersOfTen[view.getUint8(at + 1)]
  if (divisor > 1) for (let i = 0; i < count; i++) into[i] /= divisor
  if (single) for (let i = 0; i < count; i++) into[i] = Math.fround(into[i])
}

/** Fills `integers` with the values times the least power of ten that gives them back. Returns its exponent, or -1. */
function scaleToIntegers(values: Float64Array, count: number, single: boolean): number {
  for (let scale = 0; scale < powersOfTen.length; scale++) {
    const factor = powersOfTen[scale]
    let i = 0
    for (; i < count; i++) {
      const value = values[i]
      const integer = Math.floor(value * factor + 0.5)
      const restored = scale === 0 ? integer : integer / factor
      if ((single ? Math.fround(restored) : restored) !== value) break
      if (!(Math.abs(integer) <= Number.MAX_SAFE_INTEGER) || (value === 0 && 1 / value < 0)) return -1
      integers[i] = integer
    }
    if (i === count) return scale
  }
  return -1
}

function smallestCodec(sample: number, bits: number): number {
  if (bits === 0) return numberCodecs.packed
  const first = differenceBytes(sample, numberCodecs.delta)
  const second = differenceBytes(sample, numberCodecs.deltaOfDelta)
  if ((sample * bits) / 8 <= Math.min(first, second)) return numberCodecs.packed
  return first <= second ? numberCodecs.delta : numberCodecs.deltaOfDelta
}

/** Estimates the size that `writeDifferences` gives. */
function differenceBytes(count: number, order: number): number {
  let bytes = 0
  let slope = 0
  let last = Number.NaN
  let repeats = false
  for (let i = 1; i < count; i++) {
    const difference = integers[i] - integers[i - 1] - slope
    if (order === 2) slope += difference
    if (difference !== last) for (let limit = 0.25; limit <= Math.abs(difference) + 0.5; limit *= 128) bytes++
    else if (!repeats) bytes++
    repeats = difference === last
    last = difference
  }
  return bytes
}

function writeDifferences(count: number, order: number, out: ByteWriter): void {
  let slope = 0
  for (let i = 1; i < count;) {
    const difference = integers[i] - integers[i - 1] - slope
    const growth = order === 2 ? difference : 0
    const first = i++
    for (slope += growth; i < count && integers[i] - integers[i - 1] - slope === difference; slope += growth) i++
    const zigzag = difference < 0 ? -2 * difference - 1 : 2 * difference
    out.varint(2 * zigzag + (i - first > 1 ? 1 : 0))
    if (i - first > 1) out.varint(i - first)
  }
}

function readDifferences(
  view: DataView,
  from: number,
  count: number,
  base: number,
  order: number,
  into: Float64Array,
): void {
  let at = from
  let value = base
  let slope = 0
  into[0] = value
  for (let i = 1; i < count;) {
    const flags = view.getUint8(at++)
    let magnitude = (flags & 0x7f) >>> 2
    for (let byte = flags, weight = 32; byte >= 0x80; weight *= 128) {
      byte = view.getUint8(at++)
      magnitude += (byte & 0x7f) * weight
    }
    const difference = (flags & 2) === 0 ? magnitude : -1 - magnitude
    let length = 1
    if ((flags & 1) !== 0) {
      length = view.getUint8(at++)
      if (length >= 0x80) length = (length & 0x7f) | (view.getUint8(at++) << 7)
    }
    const end = i + length
    if (difference === 0 && slope === 0) for (; i < end; i++) into[i] = value
    else if (order === 1) for (; i < end; i++) into[i] = value += difference
    else for (; i < end; i++) into[i] = value += slope += difference
  }
}

function writePacked(count: number, base: number, bits: number, out: ByteWriter): void {
  out.u8(bits)
  if (bits === 0) return
  out.reserve(4 * count)
  const { buffer } = out
  let at = out.length
  let pending = 0
  let held = 0
  for (let i = 0; i < count; i++) {
    pending |= (integers[i] - base) << held
    for (held += bits; held >= 8; held -= 8, pending >>>= 8) buffer[at++] = pending
  }
  if (held > 0) buffer[at++] = pending
  out.length = at
}

function readPacked(view: DataView, at: number, count: number, base: number, into: Float64Array): void {
  const bits = view.getUint8(at)
  if (bits === 0) {
    into.fill(base, 0, count)
    return
  }
  const mask = (1 << bits) - 1
  for (let i = 0, bit = 0; i < count; i++, bit += bits)
    into[i] = base + ((view.getInt32(at + 1 + (bit >>> 3), true) >>> (bit & 7)) & mask)
}

function writeXor(values: Float64Array, count: number, out: ByteWriter): void {
  out.reserve(9 * count)
  const { buffer } = out
  let at = out.length
  let high = 0
  let low = 0
  for (let i = 0; i < count; i++) {
    cell.setFloat64(0, values[i])
    const highChange = high ^ cell.getInt32(0)
    const lowChange = low ^ cell.getInt32(4)
    high ^= highChange
    low ^= lowChange
    cell.setInt32(0, highChange)
    cell.setInt32(4, lowChange)
    let start = 0
    let end = 8
    while (start < end && cell.getUint8(start) === 0) start++
    while (start < end && cell.getUint8(end - 1) === 0) end--
    buffer[at++] = (start << 4) | end
    for (let byte = start; byte < end; byte++) buffer[at++] = cell.getUint8(byte)
  }
  out.length = at
}

function readXor(view: DataView, from: number, count: number, into: Float64Array): void {
  let at = from
  let high = 0
  let low = 0
  for (let i = 0; i < count; i++) {
    const control = view.getUint8(at++)
    for (let byte = control >>> 4; byte < (control & 15); byte++) {
      const change = view.getUint8(at++) << (24 - 8 * (byte & 3))
      if (byte < 4) high ^= change
      else low ^= change
    }
    cell.setInt32(0, high)
    cell.setInt32(4, low)
    into[i] = cell.getFloat64(0)
  }
}
