/**
 * Reads single columns of a merged row from its view's key record (view-record.ts), without parsing the record. Most of a record is
 * the row's cells. Its text is from JSON.stringify, so it is valid and has no spaces.
 *
 *   {"count":…,"state":{"row":{"title":"milk","votes":3},"cells":"BASE64"}}
 */

import { copyOf } from '../../encoding/index.ts'
import type { RowAnswer } from '../../events/local-tables/rows-view.ts'
import { decodeLastChange } from '../../events/store/views/view-record.ts'
import { decodeUtf8 } from '../../sql/types/string/code-points.ts'

const code = (character: string): number => character.charCodeAt(0)
const [quote, backslash, comma, minus, zero] = ['"', '\\', ',', '-', '0'].map(code)
const [openBrace, closeBrace, openBracket, closeBracket] = ['{', '}', '[', ']'].map(code)
const encoder = new TextEncoder()
const beforeRow = encoder.encode('{"row":{')

function startsWith(bytes: Uint8Array, at: number, wanted: Uint8Array): boolean {
  for (let i = 0; i < wanted.length; i++) if (bytes[at + i] !== wanted[i]) return false
  return true
}

/** Returns the end of the JSON value, or of the member name, that begins at `start`. */
function endOf(bytes: Uint8Array, start: number): number {
  let depth = 0
  for (let at = start; at < bytes.length; at++) {
    const byte = bytes[at]
    if (byte === quote) {
      for (at++; at < bytes.length && bytes[at] !== quote;) at += bytes[at] === backslash ? 2 : 1
      if (depth === 0) return at + 1
    } else if (byte === openBrace || byte === openBracket) depth++
    else if (depth === 0 && (byte === comma || byte === closeBrace)) return at
    else if (byte === closeBrace || byte === closeBracket) depth--
  }
  return bytes.length
}

function parse(bytes: Uint8Array, start: number, end: number): unknown {
  const first = bytes[start] === minus ? start + 1 : start
  let number = 0
  let at = first
  for (; at < end && bytes[at] >= zero && bytes[at] <= zero + 9; at++) number = 10 * number + bytes[at] - zero
  if (at === end && end - first <= 15) return first > start ? -number : number
  const text = decodeUtf8(bytes, start, end)
  return bytes[start] === quote && !text.includes('\\') ? text.slice(1, -1) : JSON.parse(text)
}

/** The answer of a row that is not deleted. Nothing is decoded until it is asked for. */
export class StoredAnswer {
  readonly #bytes: Uint8Array
  /** The bounds of the record, and the offset of the row's first member. */
  readonly #start: number
  readonly #end: number
  readonly #first: number

  private constructor(bytes: Uint8Array, start: number, end: number, first: number) {
    this.#bytes = bytes
    this.#start = start
    this.#end = end
    this.#first = first
  }

  /** Refers to the record in place. Returns undefined if it has another form, as that of a deleted row has. */
  static at(bytes: Uint8Array, start: number, end: number): StoredAnswer | undefined {
    const at = Buffer.prototype.indexOf.call(bytes, openBrace, start + 1)
    return startsWith(bytes, at, beforeRow) ? new StoredAnswer(bytes, start, end, at + beforeRow.length) : undefined
  }

  /** Returns the same answer in memory of its own. */
  copy(): StoredAnswer {
    const bytes = copyOf(this.#bytes, this.#start, this.#end)
    return new StoredAnswer(bytes, 0, bytes.length, this.#first - this.#start)
  }

  /** Returns a member's name in the form that `member` takes. */
  static nameOf(name: string): Uint8Array {
    return encoder.encode(`${JSON.stringify(name)}:`)
  }

  /** Returns a member of the row, or undefined if it has none. */
  member(name: Uint8Array): unknown {
    const bytes = this.#bytes
    for (let at = this.#first; bytes[at] === quote;) {
      const isWanted = startsWith(bytes, at, name)
      const start = isWanted ? at + name.length : endOf(bytes, at) + 1
      const end = endOf(bytes, start)
      if (isWanted) return parse(bytes, start, end)
      at = bytes[end] === comma ? end + 1 : end
    }
    return undefined
  }

  get cells(): string {
    return (decodeLastChange(this.#bytes.subarray(this.#start, this.#end)).answer as RowAnswer).cells
  }
}
