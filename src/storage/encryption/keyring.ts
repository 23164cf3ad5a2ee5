/** The data keys of an encrypted directory, and the encryption of its files and records. */

import { knobs, Mutex } from '../../base/index.ts'
import type { File, Io, OpenOptions } from '../../io/index.ts'
import type { FileOpener } from '../replace-file.ts'
import {
  type CipherKey,
  type CipherName,
  cipherNames,
  decrypt,
  deriveKey,
  encrypt,
  keyBytes,
  nonceBytes,
  notAuthentic,
  requireCipher,
  tagBytes,
} from './cipher.ts'
import { fingerprintOf, type KeysState, writeKeys } from './keys-file.ts'
import { keyIdOf, SealedFile, saltBytes, sealedHeader, sealedHeaderBytes, sealImage } from './sealed-file.ts'

/** A sealed record is `key id │ nonce │ ciphertext │ tag`. */
export const recordPrefixBytes = 4 + nonceBytes
export const recordOverheadBytes = recordPrefixBytes + tagBytes
const noSalt = new Uint8Array(0)

export class Keyring implements FileOpener {
  readonly #io: Io
  readonly #directory: string
  #master: Uint8Array
  #state: KeysState
  /** Keeps retired keys too: reads and writes that began before a rotation may still need them. */
  readonly #keys = new Map<number, { readonly bytes: Buffer; readonly cipher: CipherName }>()
  readonly #recordKeys = new Map<string, CipherKey>()
  readonly #mutex = new Mutex()

  constructor(io: Io, directory: string, master: Uint8Array, state: KeysState) {
    this.#io = io
    this.#directory = directory
    this.#master = master
    this.#state = state
    this.#adopt(master, state)
  }

  get active(): number {
    return this.#state.active
  }

  /** The cipher of new data. */
  get cipher(): CipherName {
    return this.#keys.get(this.active)!.cipher
  }

  get masterFingerprint(): string {
    return fingerprintOf(this.#master)
  }

  get allowsPlaintext(): boolean {
    return this.#state.plaintext
  }

  /** Whether some files may be unencrypted or under an older data key. */
  get rotating(): boolean {
    return this.#state.plaintext || Object.keys(this.#state.keys).length > 1
  }

  /** Opens a complete file with `readOnly`, and otherwise starts a new one. See `SealedFile`. */
  async open(path: string, options?: OpenOptions): Promise<File> {
    const file = await this.#io.disk.open(path, options)
    try {
      if (options?.readOnly) return await this.unseal(file)
      if (!options?.exclusive) await file.truncate(0)
      const header = this.#newHeader()
      return new SealedFile(file, this.#fileKey(header, path), header, undefined)
    } catch (error) {
      await file.close()
      throw error
    }
  }

  /** Returns the plaintext view of a stored file. */
  async unseal(file: File): Promise<File> {
    const header = Buffer.alloc(sealedHeaderBytes)
    await file.read(header, 0, header.length, 0)
    if (keyIdOf(header) !== undefined)
      return new SealedFile(file, this.#fileKey(header, file.path), header, await file.size())
    this.checkPlaintext(file.path, 0)
    return file
  }

  /** Returns the bytes that `open` would store for this content. */
  seal(plain: Uint8Array): Promise<Buffer> {
    const header = this.#newHeader()
    return sealImage(this.#fileKey(header, this.#directory), header, plain, () => this.#io.scheduler.pace('encryption'))
  }

  /** Whether a file that `open` returned is under the active key. */
  isCurrent(file: File): boolean {
    return file instanceof SealedFile && file.keyId === this.active
  }

  checkPlaintext(path: string, offset: number): void {
    if (!this.allowsPlaintext) throw notAuthentic(path, offset, 'an encrypted directory holds unencrypted data')
  }

  /**
   * Encrypts a record of an append-only file. The nonce is random because a torn tail is rewritten at the same offset.
   * @param scope names the file. Each scope has its own key, which keeps the nonces per key far below 2^32.
   */
  sealRecord(scope: string, associated: Uint8Array, plain: Uint8Array, into: Buffer, at: number): void {
    const nonce = this.#io.random.bytes(nonceBytes)
    encrypt(this.#recordKey(this.active, scope)!, nonce, associated, plain, into, at + recordPrefixBytes)
    into.writeUInt32LE(this.active, at)
    into.set(nonce, at + 4)
  }

  /** Returns undefined if the record is not authentic. */
  openRecord(scope: string, associated: Uint8Array, record: Buffer): Buffer | undefined {
    const key = record.length < recordOverheadBytes ? undefined : this.#recordKey(record.readUInt32LE(0), scope)
    return key && decrypt(key, record.subarray(4, recordPrefixBytes), associated, record.subarray(recordPrefixBytes))
  }

  /** Makes a new data key durable and then active. */
  addDataKey(cipher: CipherName = this.cipher): Promise<void> {
    return this.#change(undefined, (state) => {
      const active = state.active + 1
      const ciphers = cipher === cipherNames[0] ? state.ciphers : { ...state.ciphers, [active]: cipher }
      return { ...state, active, keys: { ...state.keys, [active]: newDataKey(this.#io) }, ciphers }
    })
  }

  /** Destroys the keys before `id`. The caller has re-encrypted every file since `id` became active. */
  retireBefore(id: number): Promise<void> {
    const kept = <T>(byId: Readonly<Record<number, T>>): Record<number, T> =>
      Object.fromEntries(Object.entries(byId).filter(([key]) => Number(key) >= id))
    return this.#change(undefined, ({ active, keys, ciphers }) => ({
      active,
      keys: kept(keys),
      ciphers: ciphers && kept(ciphers),
      plaintext: false,
    }))
  }

  /** Wraps the data keys with another master key. */
  rewrap(master: Uint8Array): Promise<void> {
    return this.#change(master, (state) => state)
  }

  /** Serializes key changes and the replacement of small files, which a rotation rewrites too. */
  exclusive<T>(work: () => Promise<T>): Promise<T> {
    return this.#mutex.run(work)
  }

  #change(master: Uint8Array | undefined, next: (state: KeysState) => KeysState): Promise<void> {
    return this.exclusive(async () => {
      const state = next(this.#state)
      await writeKeys(this.#io, this.#directory, master ?? this.#master, state)
      this.#adopt(master ?? this.#master, state)
    })
  }

  #adopt(master: Uint8Array, state: KeysState): void {
    this.#master = master
    this.#state = state
    for (const [id, key] of Object.entries(state.keys)) {
      const cipher = state.ciphers?.[Number(id)] ?? cipherNames[0]
      requireCipher(cipher)
      this.#keys.set(Number(id), { bytes: Buffer.from(key, 'hex'), cipher })
    }
  }

  #newHeader(): Buffer {
    return sealedHeader(this.active, this.#io.random.bytes(saltBytes))
  }

  #fileKey(header: Buffer, path: string): CipherKey {
    const key = this.#keys.get(keyIdOf(header)!)
    if (key === undefined) throw notAuthentic(path, 0, `a file is encrypted with unknown data key ${keyIdOf(header)}`)
    return deriveKey(key.bytes, header.subarray(-saltBytes), 'file', key.cipher)
  }

  #recordKey(id: number, scope: string): CipherKey | undefined {
    const name = `${id} ${scope}`
    const dataKey = this.#keys.get(id)
    if (dataKey !== undefined && !this.#recordKeys.has(name)) {
      if (this.#recordKeys.size >= knobs.maxCachedRecordKeys) this.#recordKeys.clear()
      this.#recordKeys.set(name, deriveKey(dataKey.bytes, noSalt, scope, dataKey.cipher))
    }
    return this.#recordKeys.get(name)
  }
}

export function newDataKey(io: Io): string {
  return Buffer.from(io.random.bytes(keyBytes)).toString('hex')
}
