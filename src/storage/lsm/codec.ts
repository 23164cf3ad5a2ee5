/**
 * Sections of a table file: checksummed, perhaps compressed. docs/formats/sstable.md has the layout.
 *
 *   │ checksum │ codec │ flags │ stored bytes │ raw bytes │ stored … │        16 bytes of header
 *
 * Not here: which level uses which codec (engine options).
 */

import { createRequire } from 'node:module'
import { crc32 } from 'node:zlib'
import { DbError } from '../../base/index.ts'
import { putSafe } from '../../encoding/index.ts'
import { type Codec, codecs } from '../codec-names.ts'
import { stampBlock } from './sstable/open-block.ts'
import { zstdCompress, zstdDecompress } from './zstd.ts'

export const sectionHeader = 16
/** A flag: the stored bytes begin with an f64, which is the timestamp of all entries of the block. */
export const timestampFlag = 1
export const timestampBytes = 8

export { type Codec, codecs }

interface NativeCodec {
  compressSync(raw: Uint8Array): Buffer
  uncompressSync(stored: Uint8Array): Buffer
}

const packages = { lz4: 'lz4-napi', snappy: 'snappy' }
const loaded: Partial<Record<Codec, NativeCodec>> = {}

/** Loads a native codec on first use. Throws feature_not_supported if its binary for this system is missing. */
export function nativeCodec(codec: keyof typeof packages): NativeCodec {
  try {
    return (loaded[codec] ??= createRequire(import.meta.url)(packages[codec]) as NativeCodec)
  } catch (cause) {
    throw new DbError('feature_not_supported', `could not load the binary of ${packages[codec]} for this system`, {
      hint: 'Install the packages on this system, without --omit=optional. Binaries exist for Linux, macOS, Windows and FreeBSD.',
      cause,
    })
  }
}

const seed = Buffer.alloc(16)
const seedView = new DataView(seed.buffer, seed.byteOffset, 16)

export function sectionChecksum(bytes: Uint8Array, start: number, end: number, file: number, offset: number): number {
  putSafe(seedView, 0, file)
  putSafe(seedView, 8, offset)
  return crc32(bytes.subarray(start + 4, end), crc32(seed))
}

export function tableCorrupted(path: string, offset: number, what: string): DbError {
  return new DbError('data_corrupted', `table corrupted: ${what}`, { detail: `File ${path}, offset ${offset}.` })
}

/** The stored form of a section's raw bytes: the shorter one, when a codec is given. */
export function encodeStored(raw: Uint8Array, codec: Codec): { codec: Codec; stored: Uint8Array } {
  if (codec === 'none' || raw.length < 128) return { codec: 'none', stored: raw }
  const buffer = Buffer.from(raw.buffer, raw.byteOffset, raw.length)
  const stored = codec !== 'zstd' ? nativeCodec(codec).compressSync(buffer) : zstdCompress(raw)
  // What saves less than an eighth is not worth decoding on every read.
  return stored.length > raw.length - raw.length / 8 ? { codec: 'none', stored: raw } : { codec, stored }
}

/**
 * Checks the section that begins at `at` of `bytes` and gives its raw bytes: a view of them when they are stored
 * uncompressed, which is 8-byte aligned when `at` is. Throws data_corrupted with the path and the offset in the file.
 */
export function decodeSection(bytes: Uint8Array, at: number, path: string, file: number, offset: number): Uint8Array {
  if (at + sectionHeader > bytes.length) throw tableCorrupted(path, offset, 'truncated section')
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const stored = view.getUint32(at + 8, true)
  const end = at + sectionHeader + stored
  if (end > bytes.length) throw tableCorrupted(path, offset, 'truncated section')
  if (view.getUint32(at, true) !== sectionChecksum(bytes, at, end, file, offset)) {
    throw tableCorrupted(path, offset, 'section checksum mismatch')
  }
  const isStamped = (bytes[at + 5] & timestampFlag) !== 0
  const body = bytes.subarray(bodyStart(bytes, at), end)
  const raw = view.getUint32(at + 12, true)
  const codec = codecs[view.getUint8(at + 4)]
  if (codec === undefined) throw tableCorrupted(path, offset, `codec ${view.getUint8(at + 4)} is unknown`)
  // Stamping must not change the stored bytes.
  const out = isStamped && codec === 'none' ? new Uint8Array(body) : decodeStored(body, codec, raw)
  if (out.length !== raw) throw tableCorrupted(path, offset, 'decoded section has the wrong size')
  if (isStamped) stampBlock(out, view.getFloat64(at + sectionHeader, true))
  return out
}

/** The offset of the block in the section at `at`. */
export function bodyStart(bytes: Uint8Array, at: number): number {
  return at + sectionHeader + ((bytes[at + 5] & timestampFlag) === 0 ? 0 : timestampBytes)
}

export function isCompressed(bytes: Uint8Array, at: number): boolean {
  return codecs[bytes[at + 4]] !== 'none'
}

export function decodeStored(body: Uint8Array, codec: Codec, rawBytes: number): Uint8Array {
  if (codec === 'none') return body
  const out = codec === 'zstd' ? zstdDecompress(body, rawBytes) : nativeCodec(codec).uncompressSync(body)
  // Blocks are read through typed arrays: eight-byte alignment is owed to them.
  return out.byteOffset % 8 === 0 ? out : Uint8Array.from(out)
}
