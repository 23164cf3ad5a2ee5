/** Finds the ends of requests in a client's input. It reads only the headers of messages, and gathers no long one. */
import { frontend } from '../../wire/index.ts'

const headerBytes = 5
/** The connection's own session reports a length from here on as a protocol violation. */
const implausibleBytes = 1 << 30

/** Limit: a part has at least this much of a message that it begins. */
export const minMessagePartBytes = 4096

const isCopyMessage = (type: number): boolean =>
  type === frontend.copyData || type === frontend.copyDone || type === frontend.copyFail

const isImplausible = (length: number): boolean => length < 4 || length >= implausibleBytes

function beginsMessage(chunk: Buffer, at: number): boolean {
  if (at + headerBytes > chunk.length) return false
  const length = chunk.readInt32BE(at + 1)
  return isImplausible(length) || at + Math.min(1 + length, minMessagePartBytes) <= chunk.length
}

export class ClientInput {
  /** The bytes that were added and not taken. */
  bytes = 0
  /** The type of the message that ended the last part, if that ended a request or a COPY. Otherwise 0. */
  ending = 0
  /** The last part began within a message. */
  continuesMessage = false
  /** The next message ends the connection. */
  isAtEnd = false
  readonly #chunks: Buffer[] = []
  /** Of the message that has been taken in part. */
  #type = 0
  #remaining = 0
  #isDiscarding = false

  get isInMessage(): boolean {
    return this.#remaining > 0
  }

  add(chunk: Uint8Array): void {
    this.#chunks.push(Buffer.isBuffer(chunk) ? chunk : Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length))
    this.bytes += chunk.length
  }

  /** Returns all that has not been taken. */
  rest(): Buffer[] {
    this.bytes = 0
    return this.#chunks.splice(0)
  }

  /**
   * Returns the next part of the input, up to the end of a request or a COPY at most, or undefined if there is none. A message
   * that an earlier part began ends a part too. Outside a COPY it discards COPY messages, which a failed one leaves behind.
   */
  take(isCopying: boolean): Buffer | undefined {
    for (;;) {
      const chunk = this.#first()
      if (chunk === undefined) return undefined
      this.ending = 0
      this.continuesMessage = this.#remaining > 0
      if (this.#remaining === 0) this.#isDiscarding = !isCopying && isCopyMessage(chunk[0])
      const length = this.#scan(chunk, isCopying)
      if (length === 0) return undefined
      this.bytes -= length
      if (length === chunk.length) this.#chunks.shift()
      else this.#chunks[0] = chunk.subarray(length)
      if (!this.#isDiscarding) return length === chunk.length ? chunk : chunk.subarray(0, length)
    }
  }

  /** Returns the first chunk. Between messages it has the beginning of the next. */
  #first(): Buffer | undefined {
    const chunks = this.#chunks
    if (this.#remaining > 0) return chunks[0]
    while (chunks.length > 1 && !beginsMessage(chunks[0], 0)) chunks.unshift(Buffer.concat(chunks.splice(0, 2)))
    return chunks.length > 0 && beginsMessage(chunks[0], 0) ? chunks[0] : undefined
  }

  /** Returns the length of the next part. */
  #scan(chunk: Buffer, isCopying: boolean): number {
    const isOneMessage = this.#remaining > 0 || this.#isDiscarding
    let at = 0
    do {
      if (this.#remaining === 0) {
        const type = chunk[at]
        const length = chunk.readInt32BE(at + 1)
        const isLast = type === frontend.terminate || isImplausible(length)
        this.isAtEnd = isLast && at === 0
        if (isLast || (at > 0 && !isCopying && isCopyMessage(type))) return at
        this.#type = type
        this.#remaining = 1 + length
      }
      const count = Math.min(this.#remaining, chunk.length - at)
      at += count
      this.#remaining -= count
      if (this.#remaining === 0 && this.#ends(isCopying)) this.ending = this.#type
    } while (this.ending === 0 && !isOneMessage && beginsMessage(chunk, at))
    return at
  }

  #ends(isCopying: boolean): boolean {
    const type = this.#type
    if (isCopying) return type === frontend.copyDone || type === frontend.copyFail
    return type === frontend.sync || type === frontend.query || type === frontend.functionCall
  }
}
