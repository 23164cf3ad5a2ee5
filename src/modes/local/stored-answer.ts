/**
 * Reads single columns of a merged row from its view's key record (view-record.ts), without parsing the record. Most of a record is
 * the row's cells, twice. Its text is from JSON.stringify, so it is valid and has no spaces.
 *
 *   {"count":…,"state":{"cells":"BASE64"},"answer":{"row":{"title":"milk","votes":3},"cells":"BASE64"}}
 */

import type { RowAnswer } from '../../events/local-tables/rows-view.ts'
import { decodeAnswer } from '../../events/store/views/view-record.ts'

const code = (character: string): number => character.charCodeAt(0)
const [quote, backslash, comma, minus, zero] = ['"', '\\', ',', '-', '0'].map(code)
const [openBrace, closeBrace, openBracket, closeBracket] = ['{', '}', '[', ']'].map(code)
const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })
const beforeRow = encoder.encode('},"answer":{"row":{')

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
      for (at++; at < bytes.length && bytes[at] !== quote; ) at += bytes[at] === backslash ? 2 : 1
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
  return JSON.parse(decoder.decode(bytes.subarray(start, end)))
}

/** The answer of a row that is not deleted. */
export class StoredAnswer {
  readonly #record: Uint8Array
  /** The offset of the row's first member. */
  readonly #start: number
  #parsed: RowAnswer | undefined = undefined

  private constructor(record: Uint8Array, start: number) {
    this.#record = record
    this.#start = start
  }

  /** Returns undefined for any other record. */
  static of(record: Uint8Array): StoredAnswer | undefined {
    const at = Buffer.prototype.indexOf.call(record, closeBrace)
    return startsWith(record, at, beforeRow) ? new StoredAnswer(record, at + beforeRow.length) : undefined
  }

  /** Returns a member's name in the form that `member` takes. */
  static nameOf(name: string): Uint8Array {
    return encoder.encode(`${JSON.stringify(name)}:`)
  }

  /** Returns a member of `row`, or undefined if it has none. */
  member(name: Uint8Array): unknown {
    const bytes = this.#record
    for (let at = this.#start; bytes[at] === quote; ) {
      const isWanted = startsWith(bytes, at, name)
      const start = isWanted ? at + name.length : endOf(bytes, at) + 1
      const end = endOf(bytes, start)
      if (isWanted) return parse(bytes, start, end)
      at = bytes[end] === comma ? end + 1 : end
    }
    return undefined
  }

  get row(): Readonly<Record<string, unknown>> {
    return this.#answer.row!
  }

  get cells(): string {
    return this.#answer.cells
  }

  get #answer(): RowAnswer {
    return (this.#parsed ??= decodeAnswer(this.#record) as RowAnswer)
  }
}
