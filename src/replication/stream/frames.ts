/**
 * Frames: the broker messages that carry a peer's messages, in fragments if they exceed the broker's limit.
 *
 *   "LTS" │ version u8 │ CRC-32 of the rest │ sender i64 │ message id u32 │ index u32 │ count u32 │ fragment
 */
import { crc32 } from 'node:zlib'
import { checkVersion, DbError, formats, knobs, probe } from '../../base/index.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'

const magic = 0x4c_54_53
const checkedFrom = 8
/** Format: the fields before the fragment. */
const headerBytes = 28
/** Limit: the largest message. Incomplete messages beyond this total are dropped, oldest first. */
const maxPartialBytes = 256 * 1024 * 1024

export function framesOf(sender: number, id: number, message: Uint8Array, maxFrameBytes: number): Uint8Array[] {
  const step = Math.max(1, maxFrameBytes - headerBytes)
  const count = Math.max(1, Math.ceil(message.length / step))
  return Array.from({ length: count }, (_, index) => {
    const fragment = message.subarray(index * step, (index + 1) * step)
    const out = new ByteWriter(headerBytes + fragment.length)
    out.u32((magic << 8) | formats.streamMessage.current)
    out.u32(0)
    out.i64(sender)
    for (const value of [id, index, count]) out.u32(value)
    out.raw(fragment)
    out.u32At(4, crc32(out.bytes.subarray(checkedFrom)))
    return out.take()
  })
}

export interface Reassembled {
  readonly sender: number
  readonly bytes: Uint8Array
}

/** Accepts the frames of one topic in any order, with duplicates. */
export class Reassembler {
  readonly #partials = new Map<string, Map<number, Uint8Array>>()
  #bytes = 0

  /** Returns the message that the frame completes. Throws data_corrupted or incompatible_format. */
  add(frame: Uint8Array): Reassembled | undefined {
    const reader = new ByteReader(frame)
    const tag = frame.length < headerBytes ? 0 : reader.u32()
    if (tag >>> 8 !== magic) throw new DbError('data_corrupted', 'not a LatticeDB message')
    checkVersion(formats.streamMessage, tag & 0xff, 'the message')
    if (reader.u32() !== crc32(frame.subarray(checkedFrom))) throw new DbError('data_corrupted', 'checksum mismatch')
    const [sender, id, index, count] = [reader.i64(), reader.u32(), reader.u32(), reader.u32()]
    const fragment = reader.rest()
    if (index >= count) throw new DbError('data_corrupted', 'invalid fragment number')
    if (count === 1) return { sender, bytes: fragment }
    const name = `${sender} ${id} ${count}`
    const fragments = this.#partials.get(name) ?? new Map<number, Uint8Array>()
    if (!fragments.has(index)) this.#bytes += fragment.length
    this.#partials.set(name, fragments.set(index, fragment))
    if (fragments.size === count) {
      probe('streamMessageReassembled')
      this.#drop(name)
      return { sender, bytes: Buffer.concat(Array.from({ length: count }, (_, i) => fragments.get(i)!)) }
    }
    for (const oldest of this.#partials.keys())
      if (this.#bytes > maxPartialBytes || this.#partials.size > knobs.maxPartialStreamMessages) {
        probe('partialStreamMessageDropped')
        this.#drop(oldest)
      }
    return undefined
  }

  #drop(name: string): void {
    for (const fragment of this.#partials.get(name)!.values()) this.#bytes -= fragment.length
    this.#partials.delete(name)
  }
}
