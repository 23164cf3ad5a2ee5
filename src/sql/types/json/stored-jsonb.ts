/**
 * The binary form of jsonb in rows, which is read in place. docs/formats/rows.md specifies it.
 *
 *   scalar      tag │ UTF-8 of a string, or the digits of a number
 *   container   tag │ members │ end of each member │ member count        an object's members are key, value, key, …
 *
 * The offsets follow the members, so a value is written in one pass. The tag gives their width.
 */

import { knobs, reserve, withEffort } from '../../../base/index.ts'
import type { ByteWriter, Words } from '../../../encoding/index.ts'
import { formatNumeric, Numeric, parseNumeric } from '../number/numeric.ts'
import { scratch, takeText } from '../scratch.ts'
import { copyToShared, shared } from '../shared-buffer.ts'
import { decodeUtf8 } from '../string/code-points.ts'
import { youngArray } from '../young-array.ts'
import { formatJsonb, type Jsonb, JsonObject, jsonNull, quoteJson } from './jsonb.ts'

/** The first byte of a stored value. The text form, which clients send and earlier releases stored, begins with 1. */
export const binaryVersion = 2

const nullTag = 0
const falseTag = 1
const trueTag = 2
const stringTag = 3
const numberTag = 4
/** The low two bits of a container's tag are the logarithm of the width of its offsets. */
const arrayTag = 8
const objectTag = 12

/** The memory of a decoded member, and the member count above which it is charged to the statement. */
const memberBytes = 64

function offsetAt(bytes: Uint8Array, at: number, shift: number): number {
  if (shift === 0) return bytes[at]
  if (shift === 1) return (bytes[at] << 8) | bytes[at + 1]
  return ((bytes[at] << 24) | (bytes[at + 1] << 16) | (bytes[at + 2] << 8) | bytes[at + 3]) >>> 0
}

function memberCount(bytes: Uint8Array, start: number, end: number): number {
  const shift = bytes[start] & 3
  return offsetAt(bytes, end - (1 << shift), shift)
}

/** The position of member `i` of `count`. Member `count` stands for the end of the last one. */
function memberStart(bytes: Uint8Array, start: number, end: number, count: number, i: number): number {
  const shift = bytes[start] & 3
  return start + 1 + (i === 0 ? 0 : offsetAt(bytes, end - (count + 2 - i) * (1 << shift), shift))
}

/** Decodes every `step`th member of a container from member `first` on. */
function members<T>(
  bytes: Uint8Array,
  start: number,
  end: number,
  first: number,
  step: number,
  decode: (bytes: Uint8Array, start: number, end: number) => T,
): T[] {
  const count = memberCount(bytes, start, end)
  if (count > knobs.maxUnmeteredJsonbMembers) withEffort(() => reserve(count * memberBytes))
  const out = youngArray<T>(count / step)
  for (let i = first, at = 0; i < count; i += step)
    out[at++] = decode(bytes, memberStart(bytes, start, end, count, i), memberStart(bytes, start, end, count, i + 1))
  return out
}

/** An object that decodes a member only when it is asked for. Its bytes never change. */
export class StoredObject extends JsonObject {
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number

  constructor(bytes: Uint8Array, start: number, end: number) {
    super(undecoded, undecoded)
    this.bytes = bytes
    this.start = start
    this.end = end
  }

  override get size(): number {
    return memberCount(this.bytes, this.start, this.end) / 2
  }

  override get keys(): readonly string[] {
    if (this.decodedKeys === undecoded) this.decodedKeys = members(this.bytes, this.start, this.end, 0, 2, decodeUtf8)
    return this.decodedKeys
  }

  override get values(): readonly Jsonb[] {
    if (this.decodedValues === undecoded) this.decodedValues = members(this.bytes, this.start, this.end, 1, 2, valueAt)
    return this.decodedValues
  }

  override indexOf(key: string): number {
    return searchKey(this.bytes, this.start, this.end, encodeKey(key))
  }

  override get(key: string): Jsonb | undefined {
    const i = this.indexOf(key)
    return i < 0 ? undefined : this.valueAt(i)
  }

  override keyAt(i: number): string {
    return this.decodedKeys === undecoded ? this.#member(2 * i, decodeUtf8) : this.decodedKeys[i]
  }

  override valueAt(i: number): Jsonb {
    return this.decodedValues === undecoded ? this.#member(2 * i + 1, valueAt) : this.decodedValues[i]
  }

  #member<T>(i: number, decode: (bytes: Uint8Array, start: number, end: number) => T): T {
    const { bytes, start, end } = this
    const count = memberCount(bytes, start, end)
    return decode(bytes, memberStart(bytes, start, end, count, i), memberStart(bytes, start, end, count, i + 1))
  }

  override format(): string {
    const out = scratch()
    writeText(this.bytes, this.start, this.end, out)
    return takeText(out)
  }

  /**
   * Decodes one item of the array under a key, counted from the end if negative. Returns it as an array of one, or of none if
   * it is out of range. Undefined if the key has no array.
   */
  itemOf(key: string, index: number): Jsonb[] | undefined {
    const i = this.indexOf(key)
    if (i < 0) return undefined
    const { bytes } = this
    const members = memberCount(bytes, this.start, this.end)
    const start = memberStart(bytes, this.start, this.end, members, 2 * i + 1)
    const end = memberStart(bytes, this.start, this.end, members, 2 * i + 2)
    if (bytes[start] < arrayTag || bytes[start] >= objectTag) return undefined
    const count = memberCount(bytes, start, end)
    const at = index < 0 ? index + count : index
    if (at < 0 || at >= count) return []
    return [valueAt(bytes, memberStart(bytes, start, end, count, at), memberStart(bytes, start, end, count, at + 1))]
  }
}

const undecoded: readonly never[] = []
const shortKeys = Buffer.allocUnsafeSlow(1024)
let keyBytes: Uint8Array = shortKeys

/** Puts the key's UTF-8 into `keyBytes`, and returns its length. */
function encodeKey(key: string): number {
  if (3 * key.length > shortKeys.length) return (keyBytes = Buffer.from(key)).length
  keyBytes = shortKeys
  for (let i = 0; i < key.length; i++) {
    const unit = key.charCodeAt(i)
    if (unit > 0x7f) return shortKeys.write(key)
    shortKeys[i] = unit
  }
  return key.length
}

/** Returns the position of the encoded key among an object's keys, or -1. */
function searchKey(bytes: Uint8Array, start: number, end: number, length: number): number {
  const count = memberCount(bytes, start, end)
  const key = keyBytes
  for (let low = 0, high = (count >> 1) - 1; low <= high;) {
    const middle = (low + high) >> 1
    const from = memberStart(bytes, start, end, count, 2 * middle)
    let order = memberStart(bytes, start, end, count, 2 * middle + 1) - from - length
    for (let i = 0; order === 0 && i < length; i++) order = bytes[from + i] - key[i]
    if (order === 0) return middle
    if (order < 0) low = middle + 1
    else high = middle - 1
  }
  return -1
}

/** Appends a stored value's result in the stored form of its type, and returns false for NULL. */
type StoredStep = (from: Words, start: number, end: number, out: ByteWriter) => boolean

/** Returns the step of `->`, or of `->>`, for values that follow their version byte. It is valid until another key is looked up. */
export function storedField(key: string, asText: boolean): StoredStep {
  const length = encodeKey(key)
  return (source, start, end, out) => {
    const { bytes } = source
    const i = bytes[start] < objectTag ? -1 : searchKey(bytes, start, end, length)
    if (i < 0) return false
    const count = memberCount(bytes, start, end)
    const from = memberStart(bytes, start, end, count, 2 * i + 1)
    const to = memberStart(bytes, start, end, count, 2 * i + 2)
    if (!asText) {
      out.u8(binaryVersion)
      out.words(source, from, to)
    } else if (bytes[from] === stringTag || bytes[from] === numberTag) out.words(source, from + 1, to)
    else if (bytes[from] === nullTag) return false
    else writeText(bytes, from, to, out)
    return true
  }
}

/** Returns the length of a stored array that follows its version byte, or NaN for another value. */
export function storedArrayLength(bytes: Uint8Array, start: number, end: number): number {
  return bytes[start] >= arrayTag && bytes[start] < objectTag ? memberCount(bytes, start, end) : Number.NaN
}

function valueAt(bytes: Uint8Array, start: number, end: number): Jsonb {
  const tag = bytes[start]
  if (tag >= objectTag) return new StoredObject(bytes, start, end)
  if (tag >= arrayTag) return arrayAt(bytes, start, end)
  if (tag === stringTag) return decodeUtf8(bytes, start + 1, end)
  if (tag === numberTag) return numberAt(bytes, start + 1, end)
  return tag === nullTag ? jsonNull : tag === trueTag
}

/** The arrays within the one that is being decoded, which are still empty. */
const unfilled: { readonly items: Jsonb[]; readonly start: number; readonly end: number }[] = []

function itemAt(bytes: Uint8Array, start: number, end: number): Jsonb {
  if (bytes[start] < arrayTag || bytes[start] >= objectTag) return valueAt(bytes, start, end)
  const items: Jsonb[] = []
  unfilled.push({ items, start, end })
  return items
}

/** A loop, since a stored value must be readable whatever the size of compiled stack frames. */
function arrayAt(bytes: Uint8Array, start: number, end: number): Jsonb[] {
  if (unfilled.length > 0) unfilled.length = 0
  const outermost = members(bytes, start, end, 0, 1, itemAt)
  for (let array = unfilled.pop(); array !== undefined; array = unfilled.pop())
    for (const item of members(bytes, array.start, array.end, 0, 1, itemAt)) array.items.push(item)
  return outermost
}

function numberAt(bytes: Uint8Array, start: number, end: number): Numeric {
  let value = 0
  for (let at = start; at < end; at++) {
    const digit = bytes[at] - 0x30
    if (digit < 0 || at - start === 15) return parseNumeric(decodeUtf8(bytes, start, end))!
    value = value * 10 + digit
  }
  return new Numeric(value, 0)
}

/** Reads a value that follows its version byte. It copies the bytes, which the storage engine reuses. */
export function readStoredJsonb(bytes: Uint8Array, start: number, end: number): Jsonb {
  if (bytes[start] < arrayTag) return valueAt(bytes, start, end)
  const at = copyToShared(bytes, start, end)
  return valueAt(shared, at, at + end - start)
}

/** Appends a value, without the version byte. */
export function writeStoredJsonb(value: Jsonb, out: ByteWriter): void {
  if (typeof value === 'string') {
    out.u8(stringTag)
    out.utf8(value)
  } else if (value instanceof Numeric) {
    out.u8(numberTag)
    out.utf8(formatNumeric(value))
  } else if (value instanceof StoredObject) out.range(value.bytes, value.start, value.end)
  else if (value instanceof JsonObject) writeContainer(value.keys, value.values, out)
  else if (Array.isArray(value)) writeContainer(undefined, value, out)
  else out.u8(value === true ? trueTag : value === false ? falseTag : nullTag)
}

function writeContainer(keys: readonly string[] | undefined, values: readonly Jsonb[], out: ByteWriter): void {
  out.u8(0)
  const first = out.length
  const offsets: number[] = []
  for (let i = 0; i < values.length; i++) {
    if (keys !== undefined) {
      out.utf8(keys[i])
      offsets.push(out.length - first)
    }
    writeStoredJsonb(values[i], out)
    offsets.push(out.length - first)
  }
  const largest = Math.max(out.length - first, offsets.length)
  const shift = largest <= 0xff ? 0 : largest <= 0xffff ? 1 : 2
  out.buffer[first - 1] = (keys === undefined ? arrayTag : objectTag) + shift
  offsets.push(offsets.length)
  for (const offset of offsets) {
    if (shift === 0) out.u8(offset)
    else if (shift === 1) out.u16(offset)
    else out.u32(offset)
  }
}

/** Appends the text of a value, as `formatJsonb` gives it. Stored objects are not decoded. */
export function writeJsonbText(value: Jsonb, out: ByteWriter): void {
  if (value instanceof StoredObject) writeText(value.bytes, value.start, value.end, out)
  else out.utf8(formatJsonb(value))
}

function writeText(bytes: Uint8Array, start: number, end: number, out: ByteWriter): void {
  const tag = bytes[start]
  if (tag === stringTag) writeQuoted(bytes, start + 1, end, out)
  else if (tag === numberTag) out.range(bytes, start + 1, end)
  else if (tag < arrayTag) out.utf8(tag === nullTag ? 'null' : tag === trueTag ? 'true' : 'false')
  else {
    const isObject = tag >= objectTag
    const count = memberCount(bytes, start, end)
    out.u8(isObject ? 0x7b : 0x5b)
    for (let i = 0, from = start + 1; i < count; i++) {
      const to = memberStart(bytes, start, end, count, i + 1)
      const followsKey = isObject && i % 2 === 1
      if (i > 0) out.u16(followsKey ? 0x3a20 : 0x2c20)
      if (isObject && !followsKey) writeQuoted(bytes, from, to, out)
      else writeText(bytes, from, to, out)
      from = to
    }
    out.u8(isObject ? 0x7d : 0x5d)
  }
}

function writeQuoted(bytes: Uint8Array, start: number, end: number, out: ByteWriter): void {
  out.reserve(end - start + 2)
  const { buffer } = out
  let to = out.length
  buffer[to++] = 0x22
  for (let at = start; at < end; at++) {
    const byte = bytes[at]
    if (byte < 0x20 || byte === 0x22 || byte === 0x5c) return void out.utf8(quoteJson(decodeUtf8(bytes, start, end)))
    buffer[to++] = byte
  }
  buffer[to++] = 0x22
  out.length = to
}
