/**
 * inet, cidr, macaddr and macaddr8: kept as their canonical text, so a value is a string.
 *
 *   inet      192.168.0.1/24, ::1 (a host's address without /32 or /128)
 *   cidr      192.168.0.0/24, no bits right of the mask
 *   key       family │ address with host bits cleared │ mask length │ whole address
 *
 * Not here: operators and functions (functions/network.ts).
 */

import { DbError } from '../../base/index.ts'
import type { ByteWriter } from '../../encoding/index.ts'
import { lastParsed } from '../regexp/parse-cache.ts'
import { BaseType, invalidSyntax, shortData, type TypeFacts } from './base-type.ts'
import { decodeLatin1 } from './string/code-points.ts'
import type { TypeContext } from './type.ts'

/** An address taken apart: 4 or 16 bytes and how many bits are the network. */
export interface Address {
  readonly bytes: readonly number[]
  readonly bits: number
}

/** Reads one to three digits. Returns NaN for anything else. */
function decimal(text: string, start: number, end: number): number {
  let value = end > start && end - start <= 3 ? 0 : Number.NaN
  for (let at = start; at < end; at++) {
    const digit = text.charCodeAt(at) - 0x30
    value = digit >= 0 && digit <= 9 ? value * 10 + digit : Number.NaN
  }
  return value
}

/** Returns -16 ** 4 for another character, so that a group of up to four digits with one is negative. */
function hexDigit(code: number): number {
  if (code >= 0x30 && code <= 0x39) return code - 0x30
  return (code | 0x20) >= 0x61 && (code | 0x20) <= 0x66 ? (code | 0x20) - 0x57 : -0x10000
}

/** @param partial whether trailing octets may be omitted */
function parseFour(text: string, start: number, end: number, partial: boolean): number[] | undefined {
  const bytes = [0, 0, 0, 0]
  let count = 0
  for (let at = start, from = start; at <= end; at++) {
    if (at < end && text.charCodeAt(at) !== 0x2e) continue
    const octet = decimal(text, from, at)
    if (!(octet <= 255) || count === 4) return undefined
    bytes[count++] = octet | 0
    from = at + 1
  }
  return count === 4 || partial ? bytes : undefined
}

function parseSix(text: string, end: number): number[] | undefined {
  const bytes: number[] = []
  /** The number of bytes before "::". */
  let gap = text.startsWith('::') ? 0 : -1
  for (let at = gap === 0 ? 2 : 0; at < end;) {
    const from = at
    let word = 0
    for (; at < end && at < from + 4 && text[at] !== ':' && text[at] !== '.'; at++)
      word = word * 16 + hexDigit(text.charCodeAt(at))
    if (text[at] === '.') {
      const four = parseFour(text, from, end, false)
      if (four === undefined) return undefined
      bytes.push(...four)
      break
    }
    if (at === from || word < 0 || bytes.push(word >> 8, word & 0xff) > 16) return undefined
    if (at < end && (text[at++] !== ':' || at === end)) return undefined
    if (text[at] === ':' && gap < 0) {
      gap = bytes.length
      at++
    }
  }
  const missing = 16 - bytes.length
  if (gap < 0 ? missing !== 0 : missing <= 0) return undefined
  return zeros.map((_, i) => (i < gap ? bytes[i] : i < gap + missing ? 0 : bytes[i - missing]))
}

const zeros = Array.from({ length: 16 }, () => 0)

/** undefined when the text is no address. */
export function parseAddress(text: string, cidr = false): Address | undefined {
  let end = 0
  let isSix = false
  for (; end < text.length && text.charCodeAt(end) !== 0x2f; end++) isSix ||= text.charCodeAt(end) === 0x3a
  const bytes = isSix ? parseSix(text, end) : parseFour(text, 0, end, cidr)
  if (bytes === undefined) return undefined
  if (end === text.length)
    return { bytes, bits: cidr && !isSix ? classBits(bytes, text.split('.').length) : bytes.length * 8 }
  const bits = decimal(text, end + 1, text.length)
  return bits <= bytes.length * 8 ? { bytes, bits: bits | 0 } : undefined
}

/** Takes a value apart. Its text is canonical, so IPv4 needs one pass and no checks. */
export function addressOf(value: string): Address {
  let word = 0
  let number = 0
  let hasMask = false
  for (let at = 0; at < value.length; at++) {
    const code = value.charCodeAt(at)
    if (code > 0x39) return parseAddress(value)!
    if (code >= 0x30) number = number * 10 + code - 0x30
    else {
      word = (word << 8) | number
      number = 0
      hasMask = code === 0x2f
    }
  }
  if (!hasMask) word = (word << 8) | number
  return { bytes: [word >>> 24, (word >> 16) & 0xff, (word >> 8) & 0xff, word & 0xff], bits: hasMask ? number : 32 }
}

/** Parses an operator's right operand, which is usually a constant. */
export const rightAddress = lastParsed(addressOf)

/** The classful mask of an abbreviated IPv4 network. */
function classBits(bytes: readonly number[], parts: number): number {
  if (parts === 4) return 32
  const first = bytes[0]
  const byClass = first >= 240 ? 32 : first >= 224 ? 8 : first >= 192 ? 24 : first >= 128 ? 16 : 8
  return Math.max(byClass, parts * 8)
}

const hexCodes = Buffer.from('0123456789abcdef')

/** The text that is being written. */
const digits = Buffer.allocUnsafeSlow(128)

/** Like the other writers here, it puts text into `digits` and returns its end. */
function writeDecimal(value: number, from: number): number {
  let at = from
  if (value >= 100) digits[at++] = 0x30 + ((value / 100) | 0)
  if (value >= 10) digits[at++] = 0x30 + (((value / 10) | 0) % 10)
  digits[at] = 0x30 + (value % 10)
  return at + 1
}

function writeFour(bytes: ArrayLike<number>, start: number, from: number): number {
  let at = writeDecimal(bytes[start], from)
  for (let i = 1; i < 4; i++) {
    digits[at] = 0x2e
    at = writeDecimal(bytes[start + i], at + 1)
  }
  return at
}

/** The first longest run of two or more zero groups becomes "::" (RFC 5952). */
function writeSix(bytes: ArrayLike<number>, start: number): number {
  const word = (i: number): number => (bytes[start + 2 * i] << 8) | bytes[start + 2 * i + 1]
  let gap = -1
  let gapLength = 1
  for (let i = 0, run = 0; i < 8; i++) {
    run = word(i) === 0 ? run + 1 : 0
    if (run <= gapLength) continue
    gap = i + 1 - run
    gapLength = run
  }
  let at = 0
  const endsInFour = gap === 0 && (gapLength === 6 || (gapLength === 5 && word(5) === 0xffff))
  for (let i = 0; i < 8; i++) {
    if (i === gap) {
      digits[at++] = 0x3a
      i += gapLength - 1
      if (i === 7) digits[at++] = 0x3a
      continue
    }
    if (i > 0) digits[at++] = 0x3a
    if (i === 6 && endsInFour) return writeFour(bytes, start + 12, at)
    const group = word(i)
    for (let shift = 12; shift >= 0; shift -= 4)
      if (shift === 0 || group >> shift !== 0) digits[at++] = hexCodes[(group >> shift) & 15]
  }
  return at
}

function addressText(bytes: ArrayLike<number>, start: number, size: number, bits: number, alwaysMask: boolean): string {
  let end = size === 4 ? writeFour(bytes, start, 0) : writeSix(bytes, start)
  if (alwaysMask || bits < size * 8) {
    digits[end] = 0x2f
    end = writeDecimal(bits, end + 1)
  }
  return decodeLatin1(digits, 0, end)
}

/** The address without mask. */
export function formatHost(bytes: readonly number[]): string {
  return addressText(bytes, 0, bytes.length, bytes.length * 8, false)
}

export function formatAddress({ bytes, bits }: Address, alwaysMask: boolean): string {
  return addressText(bytes, 0, bytes.length, bits, alwaysMask)
}

/** The bytes with all bits after the first `bits` cleared (or set). */
export function maskedBytes(bytes: readonly number[], bits: number, set = false): number[] {
  const out = bytes.slice()
  for (let i = bits >> 3, host = 0xff >> (bits & 7); i < out.length; i++, host = 0xff)
    out[i] = set ? out[i] | host : out[i] & ~host
  return out
}

/** The number of leading bits that two addresses of one family share. */
export function commonBits(a: readonly number[], b: readonly number[]): number {
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return i * 8 + Math.clz32(a[i] ^ b[i]) - 24
  return a.length * 8
}

function hasHostBits({ bytes, bits }: Address): boolean {
  return commonBits(maskedBytes(bytes, bits), bytes) < bytes.length * 8
}

export class InetType extends BaseType {
  readonly #cidr: boolean

  constructor(facts: TypeFacts, cidr: boolean) {
    super(facts, 'bytes')
    this.#cidr = cidr
  }

  parse(text: string): string {
    const address = parseAddress(text, this.#cidr)
    if (address === undefined) throw invalidSyntax(this.name, text)
    if (this.#cidr && hasHostBits(address)) {
      throw new DbError('invalid_text_representation', `invalid cidr value: "${text}"`, {
        detail: 'Value has bits set to right of mask.',
      })
    }
    return formatAddress(address, this.#cidr)
  }

  format(value: string): string {
    return this.#cidr ? value : this.key(value)
  }

  /** A cidr passes for an inet as it is, and has its mask written even where that covers the whole address. */
  override key(value: string): string {
    const whole = value.includes(':') ? '/128' : '/32'
    return value.endsWith(whole) ? value.slice(0, -whole.length) : value
  }

  /** family (2 or 3) │ bits │ is cidr │ number of bytes │ bytes */
  encode(value: string, out: ByteWriter): void {
    const { bytes, bits } = addressOf(value)
    out.u8(bytes.length === 4 ? 2 : 3)
    out.u8(bits)
    out.u8(this.#cidr ? 1 : 0)
    out.u8(bytes.length)
    for (const byte of bytes) out.u8(byte)
  }

  decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): string {
    const size = bytes[start + 3]
    if (end - start !== 4 + size || (size !== 4 && size !== 16) || bytes[start + 1] > size * 8) {
      throw new DbError('invalid_binary_representation', `invalid length in external "${this.name}" value`)
    }
    const text = addressText(bytes, start + 4, size, bytes[start + 1], this.#cidr)
    if (client && this.#cidr && hasHostBits(parseAddress(text)!))
      throw new DbError('invalid_binary_representation', 'invalid external "cidr" value')
    return text
  }

  override compare(a: string, b: string): number {
    return compareAddresses(addressOf(a), rightAddress(b))
  }

  override encodeKey(value: string, out: ByteWriter): void {
    const { bytes, bits } = addressOf(value)
    out.u8(bytes.length)
    for (const byte of maskedBytes(bytes, bits)) out.u8(byte)
    out.u8(bits)
    for (const byte of bytes) out.u8(byte)
  }

  override skipKey(bytes: Uint8Array, start: number): number {
    return start + 2 + bytes[start] * 2
  }
}

/** Networks first: the common part of both masks, then the mask's length, then the whole address. */
function compareAddresses(a: Address, b: Address): number {
  if (a.bytes.length !== b.bytes.length) return a.bytes.length - b.bytes.length
  const common = commonBits(a.bytes, b.bytes)
  const order = common === a.bytes.length * 8 ? 0 : a.bytes[common >> 3] - b.bytes[common >> 3]
  return common < Math.min(a.bits, b.bits) ? order : a.bits - b.bits || order
}

const pair = '(?:[0-9a-fA-F]{2})'
const sixBytes = new RegExp(
  `^(?:${pair}([:-])(?:${pair}\\1){4}${pair}|${pair}{3}[:-]${pair}{3}|(?:${pair}{2}[.-]){2}${pair}{2}|${pair}{6})$`,
)
const eightBytes = new RegExp(
  `^(?:${pair}([:-])(?:${pair}\\1){6}${pair}|${pair}{3}[:-]${pair}{5}|(?:${pair}{2}[.:-]){3}${pair}{2}|${pair}{8})$`,
)

function macByte(text: string, index: number): number {
  return hexDigit(text.charCodeAt(3 * index)) * 16 + hexDigit(text.charCodeAt(3 * index + 1))
}

const combined = new Uint8Array(8)

/** Combines two canonical MAC addresses byte by byte. */
export function combineMacs(a: string, b: string, operation: (a: number, b: number) => number): string {
  const size = a.length > 17 ? 8 : 6
  for (let i = 0; i < size; i++) combined[i] = operation(macByte(a, i), macByte(b, i))
  return macText(combined, 0, size)
}

function macText(bytes: Uint8Array, start: number, end: number): string {
  for (let i = start, at = 0; i < end; i++) {
    digits[at++] = hexCodes[(bytes[i] >> 4) & 15]
    digits[at++] = hexCodes[bytes[i] & 15]
    digits[at++] = 0x3a
  }
  return decodeLatin1(digits, 0, 3 * (end - start) - 1)
}

export const widenedMac = (text: string): string => `${text.slice(0, 8)}:ff:fe:${text.slice(9)}`

/** macaddr (6 bytes) and macaddr8 (8 bytes; six are widened with ff:fe). */
export class MacType extends BaseType {
  readonly #bytes: 6 | 8

  constructor(facts: TypeFacts, bytes: 6 | 8) {
    super(facts, 'bytes')
    this.#bytes = bytes
  }

  parse(text: string): string {
    const bare = text.trim()
    if (!sixBytes.test(bare) && !(this.#bytes === 8 && eightBytes.test(bare))) throw invalidSyntax(this.name, text)
    const bytes = Buffer.from(bare.replace(/[.:-]/g, ''), 'hex')
    return this.decode(bytes, 0, bytes.length)
  }

  format(value: string): string {
    return value
  }

  encode(value: string, out: ByteWriter): void {
    for (let i = 0; i < this.#bytes; i++) out.u8(macByte(value, i))
  }

  decode(bytes: Uint8Array, start: number, end: number): string {
    if (end - start === 6 && this.#bytes === 8) return widenedMac(macText(bytes, start, end))
    if (end - start !== this.#bytes) throw shortData()
    return macText(bytes, start, end)
  }

  override compare(a: string, b: string): number {
    return a < b ? -1 : a > b ? 1 : 0
  }

  override encodeKey(value: string, out: ByteWriter): void {
    this.encode(value, out)
  }

  override skipKey(_bytes: Uint8Array, start: number): number {
    return start + this.#bytes
  }
}
