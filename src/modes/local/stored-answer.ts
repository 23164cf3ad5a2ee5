/**
 * Reads single columns of a merged row from its view's key record (view-record.ts), without parsing the record. Most of a record is
 * the row's cells, twice. Its text is from JSON.stringify, so it is valid and has no spaces.
 *
 *   {"count":…,"state":{"cells":"BASE64"},"answer":{"row":{"title":"milk","votes":3},"cells":"BASE64"}}
 */

import type { RowAnswer } from '../../events/local-tables/rows-view.ts'
import type { PackedEntries } from '../../events/store/ordered-map.ts'
import { keyOfState } from '../../events/store/views/space-keys.ts'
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
  return JSON.parse(decoder.decode(bytes.subarray(start, end)))
}

/** The answer of a row that is not deleted. It stays in its page, and nothing is decoded until it is asked for. */
export class StoredAnswer {
  readonly #page: PackedEntries
  /** The index of its bounds, and the offset of the row's first member. */
  readonly #entry: number
  readonly #start: number
  #parsed: RowAnswer | undefined = undefined

  private constructor(page: PackedEntries, entry: number, start: number) {
    this.#page = page
    this.#entry = entry
    this.#start = start
  }

  /** Adds a page's rows to `rows`. Any other record goes to `other`, with its parsed answer. */
  static addAll(
    page: PackedEntries,
    rows: { push(row: StoredAnswer): void },
    other: (key: string, answer: unknown) => void,
  ): void {
    const { bytes, bounds } = page
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    for (let i = 0; i < bounds.length; i += 3) {
      const at = text.indexOf(closeBrace, bounds[i + 1])
      if (startsWith(bytes, at, beforeRow)) rows.push(new StoredAnswer(page, i, at + beforeRow.length))
      else
        other(keyOfState(bytes, bounds[i], bounds[i + 1]), decodeAnswer(bytes.subarray(bounds[i + 1], bounds[i + 2])))
    }
  }

  get key(): string {
    const { bytes, bounds } = this.#page
    return keyOfState(bytes, bounds[this.#entry], bounds[this.#entry + 1])
  }

  /** As in a `FoundRow`. */
  get row(): this {
    return this
  }

  /** Returns a member's name in the form that `member` takes. */
  static nameOf(name: string): Uint8Array {
    return encoder.encode(`${JSON.stringify(name)}:`)
  }

  /** Returns a member of `members`, or undefined if it has none. */
  member(name: Uint8Array): unknown {
    const { bytes } = this.#page
    for (let at = this.#start; bytes[at] === quote;) {
      const isWanted = startsWith(bytes, at, name)
      const start = isWanted ? at + name.length : endOf(bytes, at) + 1
      const end = endOf(bytes, start)
      if (isWanted) return parse(bytes, start, end)
      at = bytes[end] === comma ? end + 1 : end
    }
    return undefined
  }

  get members(): Readonly<Record<string, unknown>> {
    return this.#answer.row!
  }

  get cells(): string {
    return this.#answer.cells
  }

  get #answer(): RowAnswer {
    const { bytes, bounds } = this.#page
    return (this.#parsed ??= decodeAnswer(
      bytes.subarray(bounds[this.#entry + 1], bounds[this.#entry + 2]),
    ) as RowAnswer)
  }
}
