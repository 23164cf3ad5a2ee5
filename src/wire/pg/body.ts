/**
 * A cursor over the body of one message. Every read is checked against the body's end: a message that promises more
 * than it holds raises protocol_violation and nothing else happens to the connection.
 *
 * Not here: framing (frames.ts).
 */
import { DbError } from '../../base/index.ts'
import { decodeText } from '../../sql/types/string/client-text.ts'
import type { FrameReader } from './frames.ts'

/** Longer names are not kept. */
const keptNameBytes = 64

/** Names that came before on any connection, by a hash of their bytes. */
const names: string[] = new Array(64).fill('')

const none = Buffer.alloc(0)

export class BodyReader {
  buffer: Buffer = none
  at = 0
  end = 0

  open(frame: FrameReader): void {
    this.buffer = frame.buffer
    this.at = frame.start
    this.end = frame.end
  }

  /** Releases the message. */
  close(): void {
    this.buffer = none
  }

  get left(): number {
    return this.end - this.at
  }

  u8(): number {
    if (this.at >= this.end) this.#short()
    return this.buffer[this.at++]
  }

  u16(): number {
    const at = this.at
    if (at + 2 > this.end) this.#short()
    this.at = at + 2
    return (this.buffer[at] << 8) | this.buffer[at + 1]
  }

  i16(): number {
    return (this.u16() << 16) >> 16
  }

  i32(): number {
    const at = this.at
    if (at + 4 > this.end) this.#short()
    this.at = at + 4
    const b = this.buffer
    return (b[at] << 24) | (b[at + 1] << 16) | (b[at + 2] << 8) | b[at + 3]
  }

  u32(): number {
    return this.i32() >>> 0
  }

  /** A NUL-terminated string. */
  cstring(): string {
    const at = this.at
    const b = this.buffer
    if (at < this.end && b[at] === 0) {
      this.at = at + 1
      return ''
    }
    // Names are short: a loop beats a call. Queries go on with indexOf.
    let stop = at
    const near = Math.min(this.end, at + 32)
    while (stop < near && b[stop] !== 0) stop++
    if (stop === near && (stop === this.end || b[stop] !== 0)) stop = b.indexOf(0, stop)
    if (stop < 0 || stop >= this.end) throw new DbError('protocol_violation', 'invalid string in message')
    this.at = stop + 1
    return decodeText(b, at, stop)
  }

  /**
   * The name of a statement or portal. Clients send a few again and again: the string made before is found by its bytes,
   * and maps know its hash.
   */
  name(): string {
    const from = this.at
    const b = this.buffer
    let hash = 0
    let at = from
    const near = Math.min(this.end, from + keptNameBytes)
    for (; at < near && b[at] !== 0; at++) hash = (Math.imul(hash, 31) + b[at]) | 0
    if (at === near) return this.cstring()
    const slot = (hash ^ (hash >>> 6)) & 63
    const known = names[slot]
    if (known.length === at - from) {
      let i = 0
      while (i < known.length && known.charCodeAt(i) === b[from + i]) i++
      // Only ASCII has one byte a character, so equal lengths and codes below 128 make equal names.
      if (i === known.length) {
        this.at = at + 1
        return known
      }
    }
    const name = this.cstring()
    if (name.length === at - from) names[slot] = name
    return name
  }

  /** Passes over `count` bytes and returns where they start. */
  skip(count: number): number {
    const at = this.at
    if (count < 0 || at + count > this.end) this.#short()
    this.at = at + count
    return at
  }

  /** The message ends here. */
  finish(): void {
    if (this.at !== this.end) throw new DbError('protocol_violation', 'invalid message format')
  }

  #short(): never {
    throw new DbError('protocol_violation', 'insufficient data left in message')
  }
}
