/**
 * Decoders of the LZ4 and Snappy block formats, for systems without the native codecs. Sections are checksummed before
 * they get here. Both return the bytes that they decoded, which are fewer than `rawBytes` for malformed input.
 */

/** Both formats are LZ77: runs of literal bytes, and matches that repeat earlier output. */
class Expansion {
  readonly #input: Uint8Array
  readonly #output: Uint8Array
  #read = 0
  #written = 0
  #isMalformed = false

  constructor(input: Uint8Array, rawBytes: number) {
    this.#input = input
    this.#output = new Uint8Array(rawBytes)
  }

  get hasInput(): boolean {
    return this.#read < this.#input.length && !this.#isMalformed
  }

  get result(): Uint8Array {
    return this.#output.subarray(0, this.#isMalformed || this.#read > this.#input.length ? 0 : this.#written)
  }

  /** Reads a little-endian integer. */
  number(bytes: number): number {
    let value = 0
    for (let i = 0; i < bytes; i++) value |= this.#input[this.#read++] << (8 * i)
    return value >>> 0
  }

  literals(length: number): void {
    this.#copy(this.#input, this.#read, length)
    this.#read += length
  }

  match(distance: number, length: number): void {
    this.#copy(this.#output, distance === 0 ? -1 : this.#written - distance, length)
  }

  /** Byte by byte, because a match may overlap its own output. */
  #copy(source: Uint8Array, from: number, length: number): void {
    const output = this.#output
    const to = this.#written
    this.#isMalformed ||= from < 0 || to + length > output.length
    if (this.#isMalformed) return
    for (let i = 0; i < length; i++) output[to + i] = source[from + i]
    this.#written += length
  }
}

/** The block follows its raw length, as 4 bytes. */
export function decodeLz4(stored: Uint8Array, rawBytes: number): Uint8Array {
  const block = new Expansion(stored.subarray(4), rawBytes)
  const lengthOf = (nibble: number): number => {
    let length = nibble
    for (let more = nibble === 15 ? 255 : 0; more === 255; length += more) more = block.number(1)
    return length
  }
  while (block.hasInput) {
    const token = block.number(1)
    block.literals(lengthOf(token >> 4))
    if (block.hasInput) block.match(block.number(2), 4 + lengthOf(token & 15))
  }
  return block.result
}

/** The block follows its raw length, as a varint. */
export function decodeSnappy(stored: Uint8Array, rawBytes: number): Uint8Array {
  const block = new Expansion(stored.subarray(1 + stored.findIndex((byte) => byte < 128)), rawBytes)
  while (block.hasInput) {
    const tag = block.number(1)
    const kind = tag & 3
    const rest = tag >> 2
    if (kind === 0) block.literals(1 + (rest < 60 ? rest : block.number(rest - 59)))
    else if (kind === 1) block.match(((rest >> 3) << 8) | block.number(1), 4 + (rest & 7))
    else block.match(block.number(kind === 2 ? 2 : 4), 1 + rest)
  }
  return block.result
}
