/**
 * Stored posting lists. A build writes them in chunks, and nothing changes them afterwards. A row that is deleted, or whose
 * tokens change, gets a mark that voids all its postings. Its new tokens, like those of a new row, are loose entries (tokens.ts).
 *
 *   chunk   storage id │ 03 │ token │ last suffix  →  u16 length of that suffix │ postings
 *   mark    storage id │ 04 │ suffix               →  suffix
 *
 * A posting is a suffix, front-coded against the one before it. docs/formats/rows.md has the details.
 */
import { knobs } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { prefixEnd, type Slab, type Span } from '../../../storage/index.ts'
import type { EntrySink, TermSink } from '../../execute/modify/index-writer.ts'
import type { IndexAccess } from '../../execute/tables.ts'

/** Format: the byte after the storage id. A loose entry has 01 there. */
const chunkSpace = 3
const markSpace = 4
const spaceAt = 4
/** Format: stands for two lengths that do not fit in four bits each. They follow as u16. */
const longLengths = 0xff

/** Returns the span of a token's chunks or loose entries, or of those of all tokens that begin with it. */
export function tokenSpan({ codec }: IndexAccess, token: string, inLists: boolean, isPrefix = false): Span {
  const key = new ByteWriter(32)
  codec.start(key)
  codec.write(0, token, key)
  // A text's key ends with a zero byte.
  if (isPrefix) key.length--
  if (inLists) key.buffer[spaceAt] = chunkSpace
  const start = key.copy()
  return { start, end: prefixEnd(start) }
}

export function markSpan(storage: number): Span {
  const keyOf = (space: number): Uint8Array =>
    Uint8Array.of(storage >>> 24, storage >>> 16, storage >>> 8, storage, space)
  return { start: keyOf(markSpace), end: keyOf(markSpace + 1) }
}

export function markKey(storage: number, rowKey: Uint8Array): Uint8Array {
  const key = new Uint8Array(rowKey.length + 1)
  for (let i = 0; i < spaceAt; i++) key[i] = storage >>> (24 - 8 * i)
  key[spaceAt] = markSpace
  for (let i = spaceAt; i < rowKey.length; i++) key[i + 1] = rowKey[i]
  return key
}

export class ChunkWriter implements TermSink {
  readonly #out: EntrySink
  readonly #key = new ByteWriter(64)
  readonly #value = new ByteWriter(1024)
  #prefixLength = 0
  #count = 0
  #lastStart = 0
  #lastEnd = 0
  #rows: Slab | undefined

  constructor(out: EntrySink) {
    this.#out = out
  }

  begin(prefix: ByteWriter, rows: Slab): void {
    this.#key.reset()
    this.#key.words(prefix.slab, 0, prefix.length)
    this.#key.buffer[spaceAt] = chunkSpace
    this.#prefixLength = prefix.length
    this.#rows = rows
  }

  add(start: number, end: number): void {
    const { bytes } = this.#rows!
    const value = this.#value
    let shared = 0
    if (this.#count++ === 0) value.length = 2
    else {
      const last = this.#lastStart
      const most = Math.min(end - start, this.#lastEnd - last)
      while (shared < most && bytes[start + shared] === bytes[last + shared]) shared++
    }
    const rest = end - start - shared
    value.reserve(5 + rest)
    if (shared < 15 && rest < 16) value.buffer[value.length++] = (shared << 4) | rest
    else {
      value.u8(longLengths)
      value.u16(shared)
      value.u16(rest)
    }
    const { buffer } = value
    let at = value.length
    for (let i = start + shared; i < end; i++) buffer[at++] = bytes[i]
    value.length = at
    this.#lastStart = start
    this.#lastEnd = end
    if (at >= knobs.postingChunkBytes) this.end()
  }

  end(): void {
    if (this.#count === 0) return
    const key = this.#key
    const { slab, length } = this.#value
    slab.view.setUint16(0, this.#lastEnd - this.#lastStart)
    key.length = this.#prefixLength
    key.words(this.#rows!, this.#lastStart, this.#lastEnd)
    this.#out.add(key, slab, 0, length)
    this.#count = 0
  }
}

/** Decodes a chunk. The current suffix is `bytes` up to `end`. */
export class ChunkReader {
  bytes: Uint8Array = new Uint8Array(32)
  readonly start = 0
  end = 0
  #slab: Slab | undefined
  #chunk: Uint8Array = this.bytes
  #at = 0
  #chunkEnd = 0
  #shared = 0

  /** Returns the length of the suffix in a chunk's key. */
  static keySuffixLength(bytes: Uint8Array, valueStart: number): number {
    return (bytes[valueStart] << 8) | bytes[valueStart + 1]
  }

  get slab(): Slab {
    const { bytes } = this
    return this.#slab?.bytes === bytes ? this.#slab : (this.#slab = { bytes, view: new DataView(bytes.buffer) })
  }

  open(chunk: Uint8Array, start: number, end: number): void {
    this.#chunk = chunk
    this.#at = start + 2
    this.#chunkEnd = end
  }

  /** Moves on to the first suffix at or after the target. Returns false at the end of the chunk. */
  seek(target: Uint8Array, length: number): boolean {
    // The bytes that a suffix shares with the one before it are not compared again.
    for (let same = 0; ; same = Math.min(same, this.#shared)) {
      const { bytes, end } = this
      while (same < length && same < end && bytes[same] === target[same]) same++
      if (same === length || (same < end && bytes[same] > target[same])) return true
      if (!this.next()) return false
    }
  }

  /** Returns false at the end of the chunk. */
  next(): boolean {
    const chunk = this.#chunk
    let at = this.#at
    if (at >= this.#chunkEnd) return false
    const lengths = chunk[at++]
    let shared = lengths >> 4
    let end = shared + (lengths & 15)
    if (lengths === longLengths) {
      shared = (chunk[at] << 8) | chunk[at + 1]
      end = shared + ((chunk[at + 2] << 8) | chunk[at + 3])
      at += 4
    }
    if (end > this.bytes.length) {
      const grown = new Uint8Array(2 * end)
      grown.set(this.bytes)
      this.bytes = grown
    }
    const { bytes } = this
    for (let i = shared; i < end; i++) bytes[i] = chunk[at++]
    this.#at = at
    this.#shared = shared
    this.end = end
    return true
  }
}
