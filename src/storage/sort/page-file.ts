/** A temporary file of pages that are read and overwritten in place, without waiting. The OS page cache absorbs most of that. */
import type { File, Random } from '../../io/index.ts'
import {
  type CipherKey,
  decrypt,
  deriveKey,
  encrypt,
  keyBytes,
  nonceBytes,
  notAuthentic,
  tagBytes,
} from '../encryption/cipher.ts'

/** Format: the size of a page, as a power of two. */
export const pageBits = 12
/** Format: the same in bytes. */
export const pageBytes = 1 << pageBits

/** An encrypted page: nonce │ ciphertext │ tag. Its slot number is authenticated with it. */
const sealed = Buffer.alloc(nonceBytes + pageBytes + tagBytes)
const nonce = sealed.subarray(0, nonceBytes)

export class PageFile {
  readonly file: File
  readonly #key: CipherKey | undefined
  /** The last nonce. */
  #writes = 0

  /** @param random encrypts the pages under a key that is never stored */
  constructor(file: File, random?: Random) {
    this.file = file
    this.#key = random && deriveKey(random.bytes(keyBytes), new Uint8Array(0), 'pages')
  }

  /** Throws disk_full, io_error. */
  write(slot: number, page: Uint8Array): void {
    if (this.#key === undefined) return this.file.writeBlocking!(page, slot * pageBytes)
    nonce.fill(0).writeUIntLE(++this.#writes, 0, 6)
    encrypt(this.#key, nonce, Buffer.from(String(slot)), page, sealed, nonceBytes)
    this.file.writeBlocking!(sealed, slot * sealed.length)
  }

  /** Throws io_error, data_corrupted. */
  read(slot: number, page: Uint8Array): void {
    const stored = this.#key === undefined ? page : sealed
    const position = slot * stored.length
    if (this.file.readBlocking!(stored, position) < stored.length)
      throw notAuthentic(this.file.path, position, 'a temporary file is truncated')
    if (this.#key === undefined) return
    const plain = decrypt(this.#key, nonce, Buffer.from(String(slot)), sealed.subarray(nonceBytes))
    if (plain === undefined) throw notAuthentic(this.file.path, position)
    page.set(plain)
  }
}
