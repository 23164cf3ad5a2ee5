/**
 * PostgreSQL's hash functions as SQL sees them (hashtext, hashint4, …): applications take advisory locks by them.
 *
 * Source: Bob Jenkins' lookup3 (2006), with PostgreSQL's starting values. Not here: hashing of the executor, which uses
 * Map keys.
 */

import { canonical } from '../types/base-type.ts'
import { isInfinite, type Micros } from '../types/datetime/calendar.ts'
import { textOid, uuidOid } from '../types/oids.ts'
import { builtinType } from '../types/registry.ts'
import { release, scratch } from '../types/scratch.ts'
import { trimBlanks } from '../types/string/text.ts'
import type { Value } from '../types/type.ts'
import type { FunctionCode } from './function.ts'
import type { Int8 } from './number/integer.ts'

/** The three words of the state. */
const s = new Int32Array(3)

function rotate(x: number, k: number): number {
  return (x << k) | (x >>> (32 - k))
}

function mix(): void {
  let a = s[0]
  let b = s[1]
  let c = s[2]
  a = (a - c) | 0
  a ^= rotate(c, 4)
  c = (c + b) | 0
  b = (b - a) | 0
  b ^= rotate(a, 6)
  a = (a + c) | 0
  c = (c - b) | 0
  c ^= rotate(b, 8)
  b = (b + a) | 0
  a = (a - c) | 0
  a ^= rotate(c, 16)
  c = (c + b) | 0
  b = (b - a) | 0
  b ^= rotate(a, 19)
  a = (a + c) | 0
  c = (c - b) | 0
  c ^= rotate(b, 4)
  b = (b + a) | 0
  s[0] = a
  s[1] = b
  s[2] = c
}

function finish(): void {
  let a = s[0]
  let b = s[1]
  let c = s[2]
  c ^= b
  c = (c - rotate(b, 14)) | 0
  a ^= c
  a = (a - rotate(c, 11)) | 0
  b ^= a
  b = (b - rotate(a, 25)) | 0
  c ^= b
  c = (c - rotate(b, 16)) | 0
  a ^= c
  a = (a - rotate(c, 4)) | 0
  b ^= a
  b = (b - rotate(a, 14)) | 0
  c ^= b
  c = (c - rotate(b, 24)) | 0
  s[1] = b
  s[2] = c
}

/** The bits of an int8 or a float, little-endian. */
const eight = new Uint8Array(8)
const view = new DataView(eight.buffer)

function setInt8(value: Int8): void {
  if (typeof value === 'bigint') view.setBigInt64(0, value, true)
  else {
    view.setInt32(0, value | 0, true)
    view.setInt32(4, Math.floor(value / 2 ** 32), true)
  }
}

function start(length: number, seed: Int8): void {
  s[0] = s[1] = s[2] = 0x9e3779b9 + length + 3923095
  if (seed === 0) return
  setInt8(seed)
  s[0] += view.getInt32(4, true)
  s[1] += view.getInt32(0, true)
  mix()
}

function word(bytes: Uint8Array, at: number): number {
  return bytes[at] | (bytes[at + 1] << 8) | (bytes[at + 2] << 16) | (bytes[at + 3] << 24)
}

/** Follows `start`. Returns the 32-bit hash, and leaves the 64-bit one in s[1] and s[2]. */
function absorb(bytes: Uint8Array, end: number, from = 0): number {
  let at = from
  for (; end - at >= 12; at += 12) {
    s[0] += word(bytes, at)
    s[1] += word(bytes, at + 4)
    s[2] += word(bytes, at + 8)
    mix()
  }
  // The lowest byte of the last word belongs to the length.
  for (let i = at; i < end; i++) {
    const place = i - at
    if (place < 8) s[place >> 2] += bytes[i] << ((place & 3) * 8)
    else s[2] += bytes[i] << ((place - 7) * 8)
  }
  finish()
  return s[2]
}

export function hashRange(bytes: Uint8Array, from: number, end: number, seed: Int8 = 0): number {
  start(end - from, seed)
  return absorb(bytes, end, from)
}

export function hashBytes(bytes: Uint8Array, seed: Int8 = 0): number {
  return hashRange(bytes, 0, bytes.length, seed)
}

/** Returns the 64-bit form of the last hash. */
function wide(): Int8 {
  view.setInt32(0, s[2], true)
  view.setInt32(4, s[1], true)
  return canonical(view.getBigInt64(0, true))
}

export function hashBytesSeeded(bytes: Uint8Array, seed: Int8): Int8 {
  hashBytes(bytes, seed)
  return wide()
}

type Hash = (value: Value, seed: Int8) => number

/** Hashes the binary form of a type's values. */
function hashEncoded(oid: number): Hash {
  const type = builtinType(oid)
  return (value, seed) => {
    const out = scratch()
    type.encode(value, out)
    const hash = hashRange(out.buffer, 0, out.length, seed)
    release(out)
    return hash
  }
}

function hashWord(value: number, seed: Int8): number {
  start(4, seed)
  s[0] += value
  finish()
  return s[2]
}

/** Folds both halves into one word, so that equal numbers of all integer types hash alike. */
function hashInt8(value: Int8, seed: Int8): number {
  setInt8(value)
  const high = view.getInt32(4, true)
  return hashWord(view.getInt32(0, true) ^ (high >= 0 ? high : ~high), seed)
}

function hashFloat(value: number, seed: Int8): number {
  if (value === 0) {
    // Both zeros hash to the seed.
    setInt8(seed)
    s[1] = view.getInt32(4, true)
    return (s[2] = view.getInt32(0, true))
  }
  start(8, seed)
  view.setFloat64(0, value, true)
  return absorb(eight, 8)
}

function microsInteger(value: Micros): Int8 {
  if (!isInfinite(value)) return value
  return value > 0 ? 0x7fffffffffffffffn : -0x8000000000000000n
}

const signedChar = (value: string) => (value === '' ? 0 : (value.charCodeAt(0) << 24) >> 24)

const hashText = hashEncoded(textOid)

const hashes: Record<string, Hash> = {
  hashtext: hashText,
  hashname: hashText,
  hashbpchar: (a: string, seed) => hashText(trimBlanks(a), seed),
  hashint2: hashWord,
  hashint4: hashWord,
  hashoid: hashWord,
  hashint8: hashInt8,
  hashchar: (a: string, seed) => hashWord(signedChar(a), seed),
  hashfloat4: hashFloat,
  hashfloat8: hashFloat,
  timestamp_hash: (a: Micros, seed) => hashInt8(microsInteger(a), seed),
  time_hash: hashInt8,
  uuid_hash: hashEncoded(uuidOid),
}

export const hashCode: Record<string, FunctionCode> = {}
for (const [name, hash] of Object.entries(hashes)) {
  hashCode[name] = (a) => hash(a, 0)
  hashCode[name + (name.includes('_') ? '_extended' : 'extended')] = (a, seed: Int8) => {
    hash(a, seed)
    return wide()
  }
}
