/**
 * The envelope of every backup object: compression, encryption and a checksum. Workers run both directions.
 *
 *   "LBK" │ u8 flags: 1 zstd, 2 encrypted │ body │ u32 CRC-32 of all before it
 */
// A named import of zstd would fail on an old Node before the version check can run.
import zlib, { constants, crc32 } from 'node:zlib'
import type { CpuJob } from '../../io/index.ts'
import { decrypt, encrypt } from '../../security/aead.ts'

const magic = 0x4c424b
const zstdFlag = 1
const encryptedFlag = 2
const headerBytes = 4
/** zlib's default of 16 KiB would join hundreds of pieces. */
const chunkSize = 1024 * 1024

interface Content {
  readonly name: string
  readonly bytes: Uint8Array
  readonly key: Uint8Array | undefined
}

export interface WrapInput extends Content {
  /** Of zstd. 0 stores the bytes as they are. */
  readonly level: number
  readonly nonce: Uint8Array
}

/** Binds an encrypted body to its name and flags, so that objects cannot be swapped. */
const contextOf = (flags: number, name: string): Uint8Array => Buffer.from(`${flags} ${name}`)

export function checksumOf(object: Uint8Array): number {
  return new DataView(object.buffer, object.byteOffset).getUint32(object.length - 4)
}

export function wrap({ name, bytes, key, level, nonce }: WrapInput): Uint8Array {
  const flags = (level > 0 ? zstdFlag : 0) | (key ? encryptedFlag : 0)
  const params = { [constants.ZSTD_c_compressionLevel]: level }
  const packed = level > 0 ? zlib.zstdCompressSync(bytes, { chunkSize, params }) : bytes
  const body = key ? encrypt(key, nonce, packed, contextOf(flags, name)) : packed
  const object = new Uint8Array(headerBytes + body.length + 4)
  const view = new DataView(object.buffer)
  view.setUint32(0, (magic << 8) | flags)
  object.set(body, headerBytes)
  view.setUint32(object.length - 4, crc32(object.subarray(0, -4)))
  return object
}

/** Returns the content, or the reason why the object is unusable. */
export function unwrap({ name, bytes, key }: Content): Uint8Array | string {
  if (bytes.length < headerBytes + 4 || crc32(bytes.subarray(0, -4)) !== checksumOf(bytes))
    return 'is truncated or damaged: its checksum does not match'
  const header = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0)
  const flags = header & 0xff
  if (header >>> 8 !== magic || flags > (zstdFlag | encryptedFlag)) return 'is not a backup object'
  if (((flags & encryptedFlag) !== 0) !== (key !== undefined)) return 'fails authentication'
  const body = bytes.subarray(headerBytes, -4)
  const packed = key ? decrypt(key, body, contextOf(flags, name)) : body
  if (packed === undefined) return 'fails authentication'
  return flags & zstdFlag ? zlib.zstdDecompressSync(packed, { chunkSize }) : packed
}

export const wrapJob: CpuJob<WrapInput, Uint8Array> = { module: import.meta.url, name: 'wrap', run: wrap }
export const unwrapJob: CpuJob<Content, Uint8Array | string> = { module: import.meta.url, name: 'unwrap', run: unwrap }
