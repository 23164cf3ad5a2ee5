/**
 * MVCC key encoding (docs/formats/key-value-store.md).
 *
 *   space, key with 00 escaped as 00 ff, 00 00, inverted timestamp (8 bytes), inverted generation (6 bytes)
 *
 * Stored keys sort by key, then newest timestamp first, then newest generation first.
 */
import type { Timestamp } from '../../base/index.ts'
import type { Span } from '../engine.ts'

/** The first byte of a stored key. */
export const spaces = { state: 0, counts: 1, versions: 2, samples: 3 } as const
/** The first byte of a stored version. A counted value is part of its storage's live key count. */
export const kinds = { deletion: 0, value: 1, counted: 2 } as const

const suffixBytes = 16
export const maxGeneration = 2 ** 48 - 1
const word = 2 ** 32

function encode(space: number, bytes: Uint8Array, start: number, end: number, extra: number): Buffer {
  let length = 1 + end - start + extra
  for (let i = start; i < end; i++) if (bytes[i] === 0) length++
  const out = Buffer.allocUnsafe(length)
  out[0] = space
  for (let i = start, at = 1; i < end; i++) {
    out[at++] = bytes[i]
    if (bytes[i] === 0) out[at++] = 0xff
  }
  return out
}

/** Sorts after the versions of all smaller keys and before those of `key`. Undefined is the end of the space. */
export function boundOf(key: Uint8Array | undefined, space: number = spaces.versions): Uint8Array {
  return key === undefined ? Uint8Array.of(space + 1) : encode(space, key, 0, key.length, 0)
}

export function versionKey(key: Uint8Array, timestamp: Timestamp, generation: number): Uint8Array {
  const out = encode(spaces.versions, key, 0, key.length, suffixBytes)
  const inverted = Math.max(0, Number.MAX_SAFE_INTEGER - timestamp)
  let at = out.writeUInt16BE(0, out.length - suffixBytes)
  at = out.writeUInt32BE(Math.floor(inverted / word), at)
  at = out.writeUInt32BE(inverted % word, at)
  out.writeUIntBE(maxGeneration - generation, at, 6)
  return out
}

/** Sorts after all versions of `key` and before those of greater keys. */
export function afterVersionsOf(key: Uint8Array): Uint8Array {
  const out = encode(spaces.versions, key, 0, key.length, 2)
  out.writeUInt16BE(1, out.length - 2)
  return out
}

function readNumber(bytes: Uint8Array, start: number, end: number): number {
  let value = 0
  for (let i = start; i < end; i++) value = value * 256 + bytes[i]
  return value
}

export function timestampOf(stored: Uint8Array): Timestamp {
  return Number.MAX_SAFE_INTEGER - readNumber(stored, stored.length - 14, stored.length - 6)
}

export function generationOf(stored: Uint8Array): number {
  return maxGeneration - readNumber(stored, stored.length - 6, stored.length)
}

/** Returns a copy of the key in a stored key. */
export function keyOf(stored: Uint8Array): Uint8Array {
  const end = stored.length - suffixBytes
  let length = 0
  for (let i = 1; i < end; i += stored[i] === 0 ? 2 : 1) length++
  const key = new Uint8Array(length)
  for (let i = 1, at = 0; i < end; i += stored[i] === 0 ? 2 : 1) key[at++] = stored[i]
  return key
}

/** The keys that `storageOfKey` maps to a storage id. */
export function spanOfStorage(storage: number): Span {
  return { start: firstKeyOf(storage), end: storage === word - 1 ? undefined : firstKeyOf(storage + 1) }
}

function firstKeyOf(storage: number): Uint8Array {
  const key = Uint8Array.of(storage >>> 24, storage >>> 16, storage >>> 8, storage)
  return key.subarray(0, key.findLastIndex((byte) => byte !== 0) + 1)
}
