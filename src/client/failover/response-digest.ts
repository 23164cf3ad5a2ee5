/** The digest by which a replay compares responses: the bytes of a short one, and the SHA-256 hash of a long one. */
import { createHash, type Hash } from 'node:crypto'
import { knobs } from '../../base/index.ts'

export class ResponseDigest {
  #text = ''
  #hash: Hash | undefined

  /** The digest does not depend on how the response is divided among the calls. */
  update(bytes: Buffer, start = 0, end = bytes.length): this {
    if (this.#hash === undefined && this.#text.length + end - start <= knobs.maxUnhashedResponseBytes)
      this.#text += bytes.toString('latin1', start, end)
    else (this.#hash ??= createHash('sha256').update(this.#text, 'latin1')).update(bytes.subarray(start, end))
    return this
  }

  /** Call it once. No message type is '#'. */
  finish(): string {
    return this.#hash === undefined ? this.#text : `#${this.#hash.digest('base64')}`
  }
}
