/**
 * hstore, of the extension of that name: texts by key, each key once.
 *
 *   text     "a"=>"1", "b"=>NULL           shorter keys first, then by their bytes
 *   binary   number of pairs │ (length, key, length or -1, value) …   32 bits each      so it is stored, too
 *   key      all keys and values as one text, 00 │ number of pairs │ (where each text ends, whether it is NULL) …
 *
 * Not here: its functions and operators (functions/extensions/hstore.ts).
 */

import { DbError } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { BaseType, fieldEnd, readI32, shortData } from '../base-type.ts'
import { skipKeyText } from '../key-encoding.ts'
import { indexOfKey, keyOrder } from '../member-keys.ts'
import { compareByKey, keyString, release, scratch } from '../scratch.ts'
import { copyToShared, shared } from '../shared-buffer.ts'
import { decodeText } from '../string/client-text.ts'
import { decodeUtf8, isAscii, utf8Length } from '../string/code-points.ts'
import type { TypeContext } from '../type.ts'
import { youngArray } from '../young-array.ts'

export class Hstore {
  protected decodedKeys: readonly string[]
  protected decodedValues: readonly (string | null)[]
  /** The same value in its stored form, once it has been compared. */
  stored: StoredHstore | undefined

  /** Keys must be ordered and distinct; `hstoreOf` takes them as they come. */
  constructor(keys: readonly string[], values: readonly (string | null)[]) {
    this.decodedKeys = keys
    this.decodedValues = values
  }

  get keys(): readonly string[] {
    return this.decodedKeys
  }

  get values(): readonly (string | null)[] {
    return this.decodedValues
  }

  /** NULL is null, a key that is not there undefined. */
  get(key: string): string | null | undefined {
    const at = indexOfKey(this.keys, key)
    return at < 0 ? undefined : this.values[at]
  }

  /** The pairs that pass. */
  filter(passes: (key: string, value: string | null) => boolean): Hstore {
    const keys: string[] = []
    const values: (string | null)[] = []
    for (let i = 0; i < this.keys.length; i++) {
      if (!passes(this.keys[i], this.values[i])) continue
      keys.push(this.keys[i])
      values.push(this.values[i])
    }
    return new Hstore(keys, values)
  }
}

const undecoded: readonly never[] = []
/** Estimate: after so many linear searches, decoding pays. */
const maxStoredLookups = 4

/** A value from a row. Keys are looked up in its stored form, and only other uses decode all pairs. */
export class StoredHstore extends Hstore {
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number
  #lookups = 0

  constructor(bytes: Uint8Array, start: number, end: number) {
    super(undecoded, undecoded)
    this.bytes = bytes
    this.start = start
    this.end = end
  }

  override get keys(): readonly string[] {
    if (this.decodedKeys === undecoded) this.#decode()
    return this.decodedKeys
  }

  override get values(): readonly (string | null)[] {
    if (this.decodedKeys === undecoded) this.#decode()
    return this.decodedValues
  }

  #decode(): void {
    const { keys, values } = decodePairs(this.bytes, this.start, this.end, undefined)
    this.decodedKeys = keys
    this.decodedValues = values
  }

  override get(key: string): string | null | undefined {
    if (++this.#lookups > maxStoredLookups || !isAscii(key)) return super.get(key)
    const { bytes, end } = this
    for (let at = this.start + 4; at < end;) {
      const keyLength = readI32(bytes, at)
      if (keyLength > key.length) break
      const value = at + 8 + keyLength
      const valueLength = readI32(bytes, value - 4)
      let same = 0
      if (keyLength === key.length) while (same < keyLength && bytes[at + 4 + same] === key.charCodeAt(same)) same++
      if (same === key.length) return valueLength < 0 ? null : decodeUtf8(bytes, value, value + valueLength)
      at = value + Math.max(0, valueLength)
    }
    return undefined
  }
}

/** Of a key that is there twice the first counts. */
export function hstoreOf(keys: readonly string[], values: readonly (string | null)[]): Hstore {
  const order = keyOrder(keys, 'first')
  return new Hstore(
    order.map((i) => keys[i]),
    order.map((i) => values[i]),
  )
}

function unexpectedEnd(): DbError {
  return new DbError('syntax_error', 'Unexpected end of string')
}

const space = /[ \t-\r]/

/** Reads as PostgreSQL's parser does, character by character: what it lets pass must pass here. */
class Reader {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  read(): Hstore {
    const keys: string[] = []
    const values: (string | null)[] = []
    for (;;) {
      const key = this.#word(false)
      if (key === undefined) return hstoreOf(keys, values)
      this.#skipSpace()
      this.#take('=')
      this.#take('>')
      const value = this.#word(true)
      if (value === undefined) throw unexpectedEnd()
      keys.push(key.text)
      values.push(!value.quoted && /^null$/i.test(value.text) ? null : value.text)
      this.#skipSpace()
      if (this.#at === this.#text.length) return hstoreOf(keys, values)
      this.#take(',')
    }
  }

  #skipSpace(): void {
    while (space.test(this.#text[this.#at] ?? '')) this.#at++
  }

  #take(sign: string): void {
    if (this.#at === this.#text.length) throw unexpectedEnd()
    if (this.#text[this.#at] !== sign) throw this.#wrong()
    this.#at++
  }

  #wrong(): DbError {
    const near = String.fromCodePoint(this.#text.codePointAt(this.#at)!)
    const place = utf8Length(this.#text.slice(0, this.#at))
    return new DbError('syntax_error', `Syntax error near "${near}" at position ${place}`)
  }

  /** A key, which ends at a =, or a value, which ends at a comma. Undefined at the end of the text. */
  #word(isValue: boolean): { text: string; quoted: boolean } | undefined {
    const text = this.#text
    this.#skipSpace()
    if (this.#at === text.length) return undefined
    const quoted = text[this.#at] === '"'
    if (quoted) this.#at++
    else if (text[this.#at] === '=' && !isValue) throw this.#wrong()
    let out = ''
    for (let first = true; ; first = false) {
      let c = text[this.#at]
      if (c === undefined) {
        if (quoted) throw unexpectedEnd()
        return { text: out, quoted }
      }
      if (quoted ? c === '"' : !first && (c === (isValue ? ',' : '=') || space.test(c))) break
      if (c === '\\') {
        c = text[++this.#at]
        if (c === undefined) throw unexpectedEnd()
      }
      out += c
      this.#at++
    }
    if (quoted) this.#at++
    return { text: out, quoted }
  }
}

const quoted = (text: string): string => `"${text.replace(/["\\]/g, '\\$&')}"`

function decodePairs(bytes: Uint8Array, start: number, end: number, client: TypeContext | undefined): Hstore {
  if (end - start < 4) throw shortData()
  const count = Math.max(readI32(bytes, start), 0)
  const keys = youngArray<string>(Math.min(count, (end - start) >> 3))
  const values = youngArray<string | null>(keys.length)
  for (let i = 0, at = start + 4; i < 2 * count; i++) {
    const isNull = end - at >= 4 && readI32(bytes, at) < 0
    if (isNull && i % 2 === 0) throw new DbError('null_value_not_allowed', 'null value not allowed for hstore key')
    const next = isNull ? at + 4 : fieldEnd(bytes, at, end)
    const text = isNull ? null : client ? decodeText(bytes, at + 4, next) : decodeUtf8(bytes, at + 4, next)
    if (i % 2 === 0) keys[i >> 1] = text!
    else values[i >> 1] = text
    at = next
  }
  return client === undefined ? new Hstore(keys, values) : hstoreOf(keys, values)
}

/** Reads the keys and values of a stored hstore as one text. */
class TextCursor {
  readonly #value: StoredHstore
  #at: number
  #textEnd: number

  constructor(value: StoredHstore) {
    this.#value = value
    this.#at = this.#textEnd = value.start + 4
  }

  /** Returns the next byte, or 0 at the end. */
  next(): number {
    const { bytes, end } = this.#value
    while (this.#at === this.#textEnd) {
      if (this.#at === end) return 0
      this.#textEnd += 4 + Math.max(readI32(bytes, this.#at), 0)
      this.#at += 4
    }
    return bytes[this.#at++]
  }
}

export class HstoreType extends BaseType {
  parse(text: string): Hstore {
    return new Reader(text).read()
  }

  format({ keys, values }: Hstore): string {
    const valueText = (value: string | null) => (value === null ? 'NULL' : quoted(value))
    return keys.map((key, i) => `${quoted(key)}=>${valueText(values[i])}`).join(', ')
  }

  encode(hstore: Hstore, out: ByteWriter): void {
    if (hstore instanceof StoredHstore) return out.range(hstore.bytes, hstore.start, hstore.end)
    const { keys, values } = hstore
    out.u32(keys.length)
    for (let i = 0; i < keys.length; i++) {
      const value = values[i]
      out.u32(utf8Length(keys[i]))
      out.utf8(keys[i])
      out.u32(value === null ? 0xffffffff : utf8Length(value))
      if (value !== null) out.utf8(value)
    }
  }

  decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): Hstore {
    if (client !== undefined) return decodePairs(bytes, start, end, client)
    const at = copyToShared(bytes, start, end)
    return new StoredHstore(shared, at, at + end - start)
  }

  #stored(value: Hstore): StoredHstore {
    if (value instanceof StoredHstore) return value
    if (value.stored === undefined) {
      const out = scratch()
      this.encode(value, out)
      value.stored = this.decode(out.buffer, 0, out.length) as StoredHstore
      release(out)
    }
    return value.stored
  }

  override compare(a: Hstore, b: Hstore): number {
    // The key begins with all texts as one, so the first bytes that differ decide.
    const one = new TextCursor(this.#stored(a))
    const other = new TextCursor(this.#stored(b))
    for (let byte = -1; byte !== 0;) {
      byte = one.next()
      const order = byte - other.next()
      if (order !== 0) return Math.sign(order)
    }
    return compareByKey(this, a, b)
  }

  override key(value: Hstore): string {
    return keyString(this, value)
  }

  override encodeKey(value: Hstore, out: ByteWriter): void {
    const texts = textsOf(value)
    let end = 0
    const ends = texts.map((text) => (end += text === null ? 0 : out.utf8(text)))
    out.u8(0)
    out.u32(texts.length)
    for (let i = 0; i < texts.length; i++) {
      out.u32(ends[i])
      out.u8(texts[i] === null ? 1 : 0)
    }
  }

  override skipKey(bytes: Uint8Array, start: number): number {
    const at = skipKeyText(bytes, start)
    return at + 4 + 5 * readI32(bytes, at)
  }
}

/** Keys and values in turns. */
export function textsOf({ keys, values }: Hstore): (string | null)[] {
  const texts: (string | null)[] = []
  for (let i = 0; i < keys.length; i++) texts.push(keys[i], values[i])
  return texts
}
