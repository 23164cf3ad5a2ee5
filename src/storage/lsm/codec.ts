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
import { heapOffset, isColumnBlock } from './columnar/column-format.ts'
import { zstdCompress, zstdDecompress } from './zstd.ts'

export const sectionHeader = 16
/** A flag: the stored bytes begin with an f64, which is the timestamp of all entries of the block. */
export const timestampFlag = 1
export const timestampBytes = 8

/** Format: set in the codec byte of a column block of which only the heap is compressed. */
const heapFlag = 0x80

export { type Codec, codecs }

export interface DecodedBlock {
  /** The block, or the part before its heap. A row block's are aligned to 8 if the section is, and may be written if it has a timestamp. */
  readonly bytes: Uint8Array
  /** Returns the heap of a column block, in memory of its own. */
  readonly heap?: (() => Uint8Array) | undefined
  /** Replaces all of the block's own timestamps. */
  readonly timestamp?: number | undefined
}

export function codecOfByte(byte: number): Codec {
  return codecs[byte & ~heapFlag]
}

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

/** Returns the offset of a column block's heap if that is worth skipping, and otherwise 0. */
function largeHeapOffset(block: Uint8Array, rawBytes: number): number {
  const heapAt = heapOffset(block)
  return 3 * heapAt <= 2 * rawBytes ? heapAt : 0
}

/** The contents of a section. */
export interface Section {
  /** The codec byte. */
  readonly codec: number
  readonly rawBytes: number
  readonly stored: Uint8Array
}

/** Divides a block with a large heap into the part before the heap, and the heap. */
export function splitHeap(block: Section): [head: Section, heap?: Section] {
  const { codec, rawBytes, stored } = block
  const heapAt = codecOfByte(codec) === 'none' || codec & heapFlag ? largeHeapOffset(stored, rawBytes) : 0
  if (heapAt === 0) return [block]
  return [
    { codec: codecs.indexOf('none'), rawBytes: heapAt, stored: stored.subarray(0, heapAt) },
    { codec: codec & ~heapFlag, rawBytes: rawBytes - heapAt, stored: stored.subarray(heapAt) },
  ]
}

/** The stored form of a section's raw bytes: the shorter one, when a codec is given. */
export function encodeStored(raw: Uint8Array, wanted: Codec): { codec: number; stored: Uint8Array } {
  const heapAt = largeHeapOffset(raw, raw.length)
  const isSplit = heapAt > 0
  const { codec, stored } = compress(isSplit ? raw.subarray(heapAt) : raw, wanted)
  const byte = codecs.indexOf(codec)
  if (!isSplit || codec === 'none') return { codec: byte, stored: isSplit ? raw : stored }
  return { codec: byte | heapFlag, stored: Buffer.concat([raw.subarray(0, heapAt), stored]) }
}

function compress(raw: Uint8Array, codec: Codec): { codec: Codec; stored: Uint8Array } {
  if (codec === 'none' || raw.length < 128) return { codec: 'none', stored: raw }
  const buffer = Buffer.from(raw.buffer, raw.byteOffset, raw.length)
  const stored = codec !== 'zstd' ? nativeCodec(codec).compressSync(buffer) : zstdCompress(raw)
  // What saves less than an eighth is not worth decoding on every read.
  return stored.length > raw.length - raw.length / 8 ? { codec: 'none', stored: raw } : { codec, stored }
}

/** Checks the section that begins at `at`, and returns its stored bytes. Throws data_corrupted with the path and the offset in the file. */
function checkSection(
  bytes: Uint8Array,
  view: DataView,
  at: number,
  path: string,
  file: number,
  offset: number,
): Uint8Array {
  if (at + sectionHeader > bytes.length) throw tableCorrupted(path, offset, 'truncated section')
  const end = at + sectionHeader + view.getUint32(at + 8, true)
  if (end > bytes.length) throw tableCorrupted(path, offset, 'truncated section')
  if (view.getUint32(at, true) !== sectionChecksum(bytes, at, end, file, offset)) {
    throw tableCorrupted(path, offset, 'section checksum mismatch')
  }
  if (codecOfByte(bytes[at + 4]) === undefined) throw tableCorrupted(path, offset, `codec ${bytes[at + 4]} is unknown`)
  return bytes.subarray(bodyStart(bytes, at), end)
}

/** Checks the section of a heap, a filter, an index or the properties, and returns a function that decodes it. */
export function deferSection(
  bytes: Uint8Array,
  at: number,
  path: string,
  file: number,
  offset: number,
): () => Uint8Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const body = checkSection(bytes, view, at, path, file, offset)
  return () => {
    const raw = decompress(body, codecOfByte(bytes[at + 4]), view.getUint32(at + 12, true))
    if (raw.length !== view.getUint32(at + 12, true))
      throw tableCorrupted(path, offset, 'decoded section has the wrong size')
    return raw
  }
}

/** Checks and decodes the section of a block. Uncompressed bytes come as a view. */
export function decodeSection(bytes: Uint8Array, at: number, path: string, file: number, offset: number): DecodedBlock {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const body = checkSection(bytes, view, at, path, file, offset)
  const raw = view.getUint32(at + 12, true)
  const timestamp = (bytes[at + 5] & timestampFlag) === 0 ? undefined : view.getFloat64(at + sectionHeader, true)
  const block = decodeStored(body, bytes[at + 4], raw, timestamp)
  if (block.heap === undefined && block.bytes.length !== raw)
    throw tableCorrupted(path, offset, 'decoded section has the wrong size')
  return block
}

/** The offset of the block in the section at `at`. */
function bodyStart(bytes: Uint8Array, at: number): number {
  return at + sectionHeader + ((bytes[at + 5] & timestampFlag) === 0 ? 0 : timestampBytes)
}

export function decodeStored(body: Uint8Array, codecByte: number, rawBytes: number, timestamp?: number): DecodedBlock {
  const codec = codecOfByte(codecByte)
  if (codec !== 'none' && (codecByte & heapFlag) === 0)
    return { bytes: decompress(body, codec, rawBytes), heap: undefined, timestamp }
  const heapAt = heapOffset(body)
  if (heapAt > 0) {
    const heap = () => decompress(body.subarray(heapAt), codec, rawBytes - heapAt)
    return { bytes: body.subarray(0, heapAt), heap, timestamp }
  }
  // Stamping must not change the stored bytes.
  return {
    bytes: timestamp === undefined || isColumnBlock(body) ? body : new Uint8Array(body),
    heap: undefined,
    timestamp,
  }
}

/** Returns a copy that shares its memory with no other array. */
export function ownCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}

function decompress(stored: Uint8Array, codec: Codec, rawBytes: number): Uint8Array {
  if (codec === 'none') return ownCopy(stored)
  const out = codec === 'zstd' ? zstdDecompress(stored, rawBytes) : nativeCodec(codec).uncompressSync(stored)
  // Blocks are read through typed arrays: eight-byte alignment is owed to them.
  return out.byteOffset % 8 === 0 ? out : Uint8Array.from(out)
}
