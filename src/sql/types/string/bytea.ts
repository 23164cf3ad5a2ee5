/**
 * bytea: a Uint8Array, written as \x and hexadecimal digits, or in the older escape format.
 *
 * Not here: functions of bytes (functions/string/bytea.ts).
 */

import { compareBytes, DbError } from '../../../base/index.ts'
import type { ByteWriter, ValueSlice } from '../../../encoding/index.ts'
import { BaseType, invalidSyntax } from '../base-type.ts'
import { keyBytes, skipKeyBytes } from '../key-encoding.ts'
import { forNative, utf8Bytes } from '../scratch.ts'
import { byteValue } from '../shared-buffer.ts'
import type { TypeContext } from '../type.ts'
import { decodeLatin1 } from './code-points.ts'

/** Decodes hexadecimal digits; blanks between pairs are allowed. */
export function parseHex(text: string): Uint8Array {
  const out = new Uint8Array(text.length >> 1)
  let length = 0
  for (let i = 0; i < text.length;) {
    const unit = text[i]
    if (unit === ' ' || unit === '\n' || unit === '\t' || unit === '\r') {
      i++
      continue
    }
    const high = hexDigit(text, i)
    if (i + 1 >= text.length) {
      throw new DbError('invalid_parameter_value', 'invalid hexadecimal data: odd number of digits')
    }
    out[length++] = (high << 4) | hexDigit(text, i + 1)
    i += 2
  }
  return length === out.length ? out : out.slice(0, length)
}

function hexDigit(text: string, at: number): number {
  const c = text.charCodeAt(at)
  if (c >= 0x30 && c <= 0x39) return c - 0x30
  const lower = c | 0x20
  if (lower >= 0x61 && lower <= 0x66) return lower - 0x57
  const shown = String.fromCodePoint(text.codePointAt(at)!)
  throw new DbError('invalid_parameter_value', `invalid hexadecimal digit: "${shown}"`)
}

/** The escape format: \\ is a backslash, \ooo a byte, everything else itself. */
export function parseEscape(text: string): Uint8Array | undefined {
  if (!text.includes('\\')) return utf8Bytes(text)
  const bytes = Buffer.from(text)
  const out = new Uint8Array(bytes.length)
  let length = 0
  for (let i = 0; i < bytes.length; i++) {
    if (bytes[i] !== 0x5c) {
      out[length++] = bytes[i]
    } else if (bytes[i + 1] === 0x5c) {
      out[length++] = 0x5c
      i++
    } else {
      const octal = bytes.toString('latin1', i + 1, i + 4)
      if (!/^[0-3][0-7]{2}$/.test(octal)) return undefined
      out[length++] = Number.parseInt(octal, 8)
      i += 3
    }
  }
  return out.subarray(0, length)
}

export function formatHex(value: Uint8Array): string {
  return Buffer.prototype.hexSlice.call(forNative(value), 0, value.length)
}

function formatEscape(value: Uint8Array): string {
  let text = ''
  for (const byte of value) {
    if (byte === 0x5c) text += '\\\\'
    else if (byte < 0x20 || byte > 0x7e) text += `\\${byte.toString(8).padStart(3, '0')}`
    else text += String.fromCharCode(byte)
  }
  return text
}

export class ByteaType extends BaseType {
  parse(text: string): Uint8Array {
    if (text.startsWith('\\x')) return parseHex(text.slice(2))
    const value = parseEscape(text)
    if (value === undefined) throw new DbError('invalid_text_representation', 'invalid input syntax for type bytea')
    return value
  }

  format(value: Uint8Array, context: TypeContext): string {
    return context.byteaOutput === 'hex' ? `\\x${formatHex(value)}` : formatEscape(value)
  }

  encode(value: Uint8Array, out: ByteWriter): void {
    out.raw(value)
  }

  decode(bytes: Uint8Array, start: number, end: number): Uint8Array {
    return byteValue(bytes, start, end)
  }

  override compare(a: Uint8Array, b: Uint8Array): number {
    return compareBytes(a, b)
  }

  override key(value: Uint8Array): string {
    return decodeLatin1(forNative(value))
  }

  override encodeKey(value: Uint8Array, out: ByteWriter): void {
    keyBytes(value, out)
  }

  override skipKey(bytes: Uint8Array, start: number): number {
    return skipKeyBytes(bytes, start)
  }
}

/** By character code; 255 for other characters. A table has no branch to mispredict. */
const hexValues = Uint8Array.from({ length: 128 }, (_, code) =>
  '0123456789abcdef'.indexOf(String.fromCharCode(code).toLowerCase()),
)

/** Reads 32 digits, with all four usual hyphens or none. */
function parseUsualUuid(text: string): string | undefined {
  const hasHyphens = text.length === 36
  if (hasHyphens && (text[8] !== '-' || text[13] !== '-' || text[18] !== '-' || text[23] !== '-')) return undefined
  let changed = hasHyphens ? 0 : 1
  for (let i = 0; i < 32; i++) {
    const place = uuidPlaces[i >> 1] + (i & 1)
    const code = text.charCodeAt(hasHyphens ? place : i)
    if (code > 127 || hexValues[code] > 15) return undefined
    uuidText[place] = hexCodes[hexValues[code]]
    changed |= uuidText[place] ^ code
  }
  return changed === 0 ? text : String.fromCharCode.apply(null, uuidText)
}

/** uuid: 36 characters, lower case; 16 bytes when stored. */
export class UuidType extends BaseType {
  parse(text: string): string {
    if (text.length === 32 || text.length === 36) {
      const usual = parseUsualUuid(text)
      if (usual !== undefined) return usual
    }
    const lower = text.toLowerCase()
    const bare = /^\{(.*)\}$/.exec(lower)?.[1] ?? lower
    if (!/^[0-9a-f]{4}(-?[0-9a-f]{4}){7}$/.test(bare)) throw invalidSyntax('uuid', text)
    return parseUsualUuid(bare.replaceAll('-', ''))!
  }

  format(value: string): string {
    return value
  }

  encode(value: string | ValueSlice, out: ByteWriter): void {
    if (typeof value !== 'string') return value.copyTo(out)
    out.reserve(16)
    const { buffer, length } = out
    for (let i = 0; i < 16; i++) {
      const at = uuidPlaces[i]
      buffer[length + i] = (hexValues[value.charCodeAt(at)] << 4) | hexValues[value.charCodeAt(at + 1)]
    }
    out.length = length + 16
  }

  decode(bytes: Uint8Array, start: number, end: number): string {
    if (end - start !== 16) throw new DbError('protocol_violation', 'insufficient data left in message')
    return uuidOf(bytes, start)
  }

  override compare(a: string, b: string): number {
    return a < b ? -1 : a > b ? 1 : 0
  }

  override encodeKey(value: string | ValueSlice, out: ByteWriter): void {
    this.encode(value, out)
  }

  override skipKey(_bytes: Uint8Array, start: number): number {
    return start + 16
  }
}

/** A parsed UUID is put together here, so that it is one flat string: concatenated ones are slow to hash and compare. */
const uuidText = Array.from({ length: 36 }, () => 0x2d)
const uuidPlaces = Uint8Array.of(0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34)
const hexCodes = Uint8Array.from('0123456789abcdef', (digit) => digit.charCodeAt(0))

const uuidCodes = uuidText.map(String)
for (const [i, place] of uuidPlaces.entries()) {
  uuidCodes[place] = `hex[bytes[start + ${i}] >> 4]`
  uuidCodes[place + 1] = `hex[bytes[start + ${i}] & 15]`
}

/** Returns the text of 16 bytes. It is unrolled, so that V8 inlines the call that makes the string. */
export const uuidOf: (bytes: Uint8Array, start?: number) => string = new Function(
  'hex',
  `return (bytes, start = 0) => String.fromCharCode(${uuidCodes})`,
)(hexCodes)
