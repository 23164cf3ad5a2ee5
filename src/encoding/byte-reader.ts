/**
 * A bounds-checked reader of the big-endian formats that `ByteWriter` writes. The bytes may come from a disk, a node or a
 * sync peer. Browsers load this module, so it does not use Buffer.
 */
import { DbError, getU32 } from '../base/index.ts'

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
const scratch = new DataView(new ArrayBuffer(8))

function corrupted(cause: string): DbError {
  return new DbError('data_corrupted', `malformed message: ${cause}`)
}

export class ByteReader {
  readonly bytes: Uint8Array
  /** Offset of the next byte. */
  at: number
  readonly #malformed: (cause: string) => DbError

  /** @param malformed makes the error for truncated or invalid input; by default data_corrupted */
  constructor(bytes: Uint8Array, at = 0, malformed: (cause: string) => DbError = corrupted) {
    // Callers rely on `slice` to copy, and a Buffer's returns a view.
    const isPlain = bytes.constructor === Uint8Array
    this.bytes = isPlain ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
    this.at = at
    this.#malformed = malformed
  }

  get left(): number {
    return this.bytes.length - this.at
  }

  get done(): boolean {
    return this.at >= this.bytes.length
  }

  u8(): number {
    return this.bytes[this.#take(1)]
  }

  /** A byte that must be 0 or 1. */
  flag(): boolean {
    const byte = this.u8()
    if (byte > 1) throw this.#malformed('invalid boolean')
    return byte === 1
  }

  u16(): number {
    const at = this.#take(2)
    return (this.bytes[at] << 8) | this.bytes[at + 1]
  }

  u32(): number {
    return getU32(this.bytes, this.#take(4))
  }

  /** Eight bytes of two's complement. Exact for safe integers. */
  i64(): number {
    const at = this.#take(8)
    return (getU32(this.bytes, at) | 0) * 0x1_0000_0000 + getU32(this.bytes, at + 4)
  }

  /** Eight bytes that must hold a non-negative safe integer. */
  safe(): number {
    const value = this.i64()
    if (value < 0 || value > Number.MAX_SAFE_INTEGER) throw this.#malformed('number out of range')
    return value
  }

  f64(): number {
    const at = this.#take(8)
    scratch.setUint32(0, getU32(this.bytes, at))
    scratch.setUint32(4, getU32(this.bytes, at + 4))
    return scratch.getFloat64(0)
  }

  /** Unsigned LEB128 that must hold a safe integer. */
  varint(): number {
    let value = 0
    let scale = 1
    for (let i = 0; i < 8; i++) {
      const byte = this.u8()
      value += (byte & 0x7f) * scale
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) break
        return value
      }
      scale *= 128
    }
    throw this.#malformed('number out of range')
  }

  /** The varint length of a list, checked against the remaining bytes before the caller allocates for it. */
  count(minItemBytes = 1): number {
    const count = this.varint()
    if (count * minItemBytes > this.left) throw this.#malformed('length exceeds the remaining bytes')
    return count
  }

  /** A view of the next bytes, not a copy. */
  raw(length: number): Uint8Array {
    const at = this.#take(length)
    return this.bytes.subarray(at, at + length)
  }

  /** A view of bytes that follow their varint length. */
  block(): Uint8Array {
    return this.raw(this.varint())
  }

  /** A block that must hold UTF-8. */
  text(): string {
    const block = this.block()
    try {
      return decoder.decode(block)
    } catch {
      throw this.#malformed('invalid UTF-8')
    }
  }

  /** A view of the remaining bytes. */
  rest(): Uint8Array {
    return this.raw(this.left)
  }

  /** Throws unless all bytes have been read. */
  end(): void {
    if (!this.done) throw this.#malformed(`${this.left} trailing bytes`)
  }

  #take(count: number): number {
    const { at } = this
    if (at + count > this.bytes.length) throw this.#malformed('truncated input')
    this.at = at + count
    return at
  }
}
