/**
 * An encrypted write-once file: SSTables, spill files and the catalog copy.
 *
 *   magic │ data key id │ salt │ page │ page │ … │ last page          page = ciphertext of 16 KiB │ tag
 *
 * The random salt gives each file its own key, so the page number is a unique nonce. The last page is the only short
 * one, which exposes truncation.
 */
import { assert } from '../../base/index.ts'
import type { File, Random } from '../../io/index.ts'
import { type CipherKey, decrypt, deriveKey, encrypt, keyBytes, nonceBytes, notAuthentic, tagBytes } from './cipher.ts'

export const sealedHeaderBytes = 32
export const saltBytes = 20
const magic = Buffer.from('LATTENC1', 'latin1')
const pageBytes = 16 * 1024
const storedPageBytes = pageBytes + tagBytes

export function sealedHeader(keyId: number, salt: Uint8Array): Buffer {
  const header = Buffer.concat([magic, Buffer.alloc(4), salt])
  header.writeUInt32LE(keyId, magic.length)
  return header
}

/** Returns the data key id, or undefined for the start of a plaintext file. */
export function keyIdOf(header: Buffer): number | undefined {
  const sealed = header.length >= sealedHeaderBytes && magic.compare(header, 0, magic.length) === 0
  return sealed ? header.readUInt32LE(magic.length) : undefined
}

function nonceOf(page: number): Buffer {
  const nonce = Buffer.alloc(nonceBytes)
  nonce.writeUIntLE(page, 0, 6)
  return nonce
}

/** Returns the stored form of a whole file. `pause` lets the event loop run between batches of pages. */
export async function sealImage(
  key: CipherKey,
  header: Buffer,
  plain: Uint8Array,
  pause: () => Promise<void>,
): Promise<Buffer> {
  const pages = Math.floor(plain.length / pageBytes) + 1
  const out = Buffer.allocUnsafeSlow(header.length + plain.length + pages * tagBytes)
  out.set(header)
  for (let page = 0; page < pages; page++) {
    const part = plain.subarray(page * pageBytes, (page + 1) * pageBytes)
    encrypt(key, nonceOf(page), header, part, out, header.length + page * storedPageBytes)
    if (page % 64 === 63) await pause()
  }
  return out
}

/** Encrypts a new, empty file under a random key that is never stored. Only the returned object can read it. */
export function sealTemporary(file: File, random: Random): File {
  const salt = random.bytes(saltBytes)
  return new SealedFile(file, deriveKey(random.bytes(keyBytes), salt, 'file'), sealedHeader(0, salt), undefined)
}

/** Positions and sizes are those of the plaintext. Writes append, one at a time, and `sync` completes the file. */
export class SealedFile implements File {
  readonly path: string
  readonly keyId: number
  readonly #file: File
  readonly #key: CipherKey
  readonly #header: Buffer
  #size = 0
  /** The incomplete last page of a file that is being written. Undefined once the file is complete. */
  #tail: Buffer | undefined
  /** Set during a write and after a failed one, whose nonces must not encrypt other bytes. */
  #spent = false

  /** @param storedBytes the size on disk of a complete file; undefined for a new, empty one */
  constructor(file: File, key: CipherKey, header: Buffer, storedBytes: number | undefined) {
    this.path = file.path
    this.keyId = keyIdOf(header)!
    this.#file = file
    this.#key = key
    this.#header = header
    if (storedBytes === undefined) {
      this.#tail = Buffer.alloc(0)
      return
    }
    const body = storedBytes - sealedHeaderBytes
    if (body % storedPageBytes < tagBytes) throw notAuthentic(file.path, storedBytes, 'an encrypted file is truncated')
    this.#size = body - Math.ceil(body / storedPageBytes) * tagBytes
  }

  async size(): Promise<number> {
    return this.#size
  }

  async read(into: Uint8Array, intoOffset: number, length: number, position: number): Promise<number> {
    const end = Math.min(position + length, this.#size)
    if (end <= position) return 0
    const tail = this.#tail
    const storedEnd = this.#size - (tail?.length ?? 0)
    const copy = (bytes: Uint8Array, start: number): void => {
      const from = Math.max(position, start)
      into.set(bytes.subarray(from - start, end - start), intoOffset + from - position)
    }
    if (tail !== undefined && end > storedEnd) copy(tail, storedEnd)
    if (position >= storedEnd) return end - position
    const first = Math.floor(position / pageBytes)
    const pages = Math.ceil(Math.min(end, storedEnd) / pageBytes) - first
    const offset = sealedHeaderBytes + first * storedPageBytes
    const stored = Buffer.allocUnsafeSlow(Math.min(pages * pageBytes, storedEnd - first * pageBytes) + pages * tagBytes)
    const count = await this.#file.read(stored, 0, stored.length, offset)
    if (count < stored.length) throw notAuthentic(this.path, offset + count, 'an encrypted file is truncated')
    for (let i = 0; i < pages; i++) {
      const page = stored.subarray(i * storedPageBytes, (i + 1) * storedPageBytes)
      const plain = decrypt(this.#key, nonceOf(first + i), this.#header, page)
      if (plain === undefined) throw notAuthentic(this.path, offset + i * storedPageBytes)
      copy(plain, (first + i) * pageBytes)
    }
    return end - position
  }

  write(from: Uint8Array, fromOffset: number, length: number, position: number): Promise<void> {
    assert(position === this.#size, 'an encrypted file is only appended to')
    return this.#append(from.subarray(fromOffset, fromOffset + length), false)
  }

  async sync(): Promise<void> {
    if (this.#tail !== undefined) await this.#append(new Uint8Array(0), true)
    await this.#file.sync()
  }

  async truncate(length: number): Promise<void> {
    assert(length === this.#size, 'an encrypted file is not shortened')
  }

  close(): Promise<void> {
    return this.#file.close()
  }

  async #append(bytes: Uint8Array, last: boolean): Promise<void> {
    const tail = this.#tail
    assert(tail !== undefined && !this.#spent, 'each page of an encrypted file is written once')
    const plain = tail.length === 0 ? bytes : Buffer.concat([tail, bytes])
    const first = (this.#size - tail.length) / pageBytes
    const pages = Math.floor(plain.length / pageBytes) + (last ? 1 : 0)
    const taken = Math.min(plain.length, pages * pageBytes)
    const rest = Buffer.from(plain.subarray(taken))
    if (pages > 0) {
      const header = first === 0 ? sealedHeaderBytes : 0
      const out = Buffer.allocUnsafeSlow(header + taken + pages * tagBytes)
      this.#header.copy(out, 0, 0, header)
      for (let i = 0; i < pages; i++) {
        const part = plain.subarray(i * pageBytes, (i + 1) * pageBytes)
        encrypt(this.#key, nonceOf(first + i), this.#header, part, out, header + i * storedPageBytes)
      }
      this.#spent = true
      await this.#file.write(out, 0, out.length, sealedHeaderBytes - header + first * storedPageBytes)
      this.#spent = false
    }
    this.#size += bytes.length
    this.#tail = last ? undefined : rest
  }
}
