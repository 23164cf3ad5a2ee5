/**
 * A growable byte buffer to append to: protocol messages, row tuples, keys, write sets. Big-endian, as PostgreSQL's
 * protocol and our keys are. One instance is reused for many values; `bytes` is a view, `copy` a copy.
 */
import { largeAllocationBytes, putU32 } from '../base/index.ts'

const { copy } = Buffer.prototype

/** Copies a part between any byte arrays, without the view of it that `set` wants. */
export function copyBytes(from: Uint8Array, start: number, end: number, to: Uint8Array, at: number): void {
  // A few bytes are across before a native call has begun. V8 would have to move an array of up to 64 off its heap for one.
  if (end - start <= 32 || from.length <= 64 || to.length <= 64) for (let i = start; i < end; i++) to[at++] = from[i]
  else copy.call(from as Buffer, to, at, start, end)
}

/** Bytes, and a view of the same range. */
export interface Words {
  readonly bytes: Uint8Array
  readonly view: DataView
}

/** As `copyBytes`, but several times faster for a few dozen bytes. */
export function copyWords(from: Words, start: number, end: number, to: Words, at: number): void {
  const length = end - start
  if (length < 4 || length > 96) copyBytes(from.bytes, start, end, to.bytes, at)
  else {
    const source = from.view
    const target = to.view
    for (let i = 0; i < length - 4; i += 4) target.setInt32(at + i, source.getInt32(start + i, true), true)
    target.setInt32(at + length - 4, source.getInt32(end - 4, true), true)
  }
}

/** A part as an array of its own; the `slice` of a Buffer is a view. */
export function copyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const out = new Uint8Array(end - start)
  if (out.length <= 64) for (let i = 0; i < out.length; i++) out[i] = bytes[start + i]
  else copyBytes(bytes, start, end, out, 0)
  return out
}

export class ByteWriter {
  buffer: Buffer
  length = 0
  /** Called with the needed size before the buffer becomes large or grows further. It may throw. */
  admit: ((bytes: number) => void) | undefined
  #slab: Words | undefined

  constructor(capacity = 256) {
    this.buffer = Buffer.allocUnsafeSlow(capacity)
  }

  /** Makes room for `count` more bytes; callers that write into `buffer` themselves call it first. */
  reserve(count: number): void {
    const need = this.length + count
    if (need <= this.buffer.length) return
    let capacity = this.buffer.length * 2
    while (capacity < need) capacity *= 2
    if (need > largeAllocationBytes && this.admit !== undefined) {
      this.admit(need)
      capacity = Math.ceil(1.25 * need)
    }
    const grown = Buffer.allocUnsafeSlow(capacity)
    this.buffer.copy(grown, 0, 0, this.length)
    this.buffer = grown
  }

  reset(): void {
    this.length = 0
  }

  /** What was written, as a view that the next write may invalidate. */
  get bytes(): Buffer {
    return this.buffer.subarray(0, this.length)
  }

  /** The whole buffer, until it grows. */
  get slab(): Words {
    const { buffer } = this
    if (this.#slab?.bytes !== buffer)
      this.#slab = { bytes: buffer, view: new DataView(buffer.buffer, buffer.byteOffset, buffer.length) }
    return this.#slab
  }

  /** As `range`. */
  words(from: Words, start: number, end: number): void {
    this.reserve(end - start)
    copyWords(from, start, end, this.slab, this.length)
    this.length += end - start
  }

  /** As `copy`, for a writer that is not used again: a large result shares its memory. */
  take(): Uint8Array {
    return this.length < 4096 ? this.copy() : new Uint8Array(this.buffer.buffer, this.buffer.byteOffset, this.length)
  }

  copy(): Uint8Array {
    return copyOf(this.buffer, 0, this.length)
  }

  u8(value: number): void {
    if (this.length === this.buffer.length) this.reserve(1)
    this.buffer[this.length++] = value
  }

  u16(value: number): void {
    this.reserve(2)
    const b = this.buffer
    let at = this.length
    b[at++] = value >>> 8
    b[at++] = value
    this.length = at
  }

  /** Also writes a signed 32-bit integer: the bits are the same. */
  u32(value: number): void {
    this.reserve(4)
    putU32(this.buffer, this.length, value)
    this.length += 4
  }

  /** Overwrites four bytes written earlier, at `position`. */
  u32At(position: number, value: number): void {
    putU32(this.buffer, position, value)
  }

  /** A safe integer, negative ones in two's complement, as 8 bytes. */
  i64(value: number): void {
    const high = Math.floor(value / 0x1_0000_0000)
    this.u32(high | 0)
    this.u32((value - high * 0x1_0000_0000) | 0)
  }

  bigint64(value: bigint): void {
    this.reserve(8)
    this.buffer.writeBigInt64BE(BigInt.asIntN(64, value), this.length)
    this.length += 8
  }

  f32(value: number): void {
    this.reserve(4)
    this.length = this.buffer.writeFloatBE(value, this.length)
  }

  f64(value: number): void {
    this.reserve(8)
    this.length = this.buffer.writeDoubleBE(value, this.length)
  }

  /** Unsigned LEB128 of a safe integer. */
  varint(value: number): void {
    this.reserve(8)
    const b = this.buffer
    let at = this.length
    while (value > 0x7fffffff) {
      // The remainder of a double is a slow library call.
      const rest = Math.floor(value / 128)
      b[at++] = (value - rest * 128) | 0x80
      value = rest
    }
    while (value > 0x7f) {
      b[at++] = (value & 0x7f) | 0x80
      value >>>= 7
    }
    b[at++] = value
    this.length = at
  }

  raw(bytes: Uint8Array): void {
    this.reserve(bytes.length)
    this.buffer.set(bytes, this.length)
    this.length += bytes.length
  }

  range(bytes: Uint8Array, start: number, end: number): void {
    const count = end - start
    this.reserve(count)
    copyBytes(bytes, start, end, this.buffer, this.length)
    this.length += count
  }

  /** UTF-8 of a string, without length or terminator. Returns the number of bytes. */
  utf8(text: string): number {
    const count = text.length
    this.reserve(3 * count > largeAllocationBytes ? Buffer.byteLength(text) : 3 * count)
    const b = this.buffer
    let at = this.length
    if (count <= 32) {
      let i = 0
      for (; i < count; i++) {
        const c = text.charCodeAt(i)
        if (c > 0x7f) break
        b[at++] = c
      }
      if (i === count) {
        this.length = at
        return count
      }
      at = this.length
    }
    const written = b.write(text, at, 'utf8')
    this.length = at + written
    return written
  }

  /** Bytes behind their varint length. */
  block(bytes: Uint8Array): void {
    this.varint(bytes.length)
    this.raw(bytes)
  }

  /** Text as a block of UTF-8. */
  text(text: string): void {
    this.block(Buffer.from(text))
  }

  /** A NUL-terminated string. */
  cstring(text: string): void {
    this.utf8(text)
    this.u8(0)
  }
}
