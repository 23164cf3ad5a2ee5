/** Where SSTables are stored: on the local disk or in the cold tier, encrypted or not. */
import { DbError } from '../../../base/index.ts'
import type { File, Io } from '../../../io/index.ts'
import { ColdFile, encodeStub } from '../../cold/cold-file.ts'
import type { ColdStore } from '../../cold/cold-store.ts'
import type { Keyring } from '../../encryption/keyring.ts'
import { type FileOpener, replaceFile } from '../../replace-file.ts'
import { tableCorrupted } from '../codec.ts'
import { stubName, tableName } from './table-meta.ts'

export class TableStorage {
  readonly io: Io
  readonly directory: string
  readonly keys: Keyring | undefined
  readonly cold: ColdStore | undefined
  readonly files: FileOpener

  constructor(io: Io, directory: string, keys?: Keyring, cold?: ColdStore) {
    this.io = io
    this.directory = directory
    this.keys = keys
    this.cold = cold
    this.files = keys ?? io.disk
  }

  /** Opens the local file or, if there is none, the stub. */
  async open(number: number): Promise<File> {
    const path = `${this.directory}/${tableName(number)}`
    const file = (await this.#find(path)) ?? (await this.#openCold(number))
    if (file === undefined) throw tableCorrupted(path, 0, 'the file is missing')
    return file
  }

  /** Whether a file is under the active data key, or needs none. */
  isCurrent(file: File): boolean {
    const { keys } = this
    return keys === undefined || (file instanceof ColdFile ? file.stub.keyId === keys.active : keys.isCurrent(file))
  }

  /** Replaces the local file, and returns the new one. */
  async rewrite(number: number, image: Uint8Array): Promise<File> {
    await replaceFile(this.io, this.files, `${this.directory}/${tableName(number)}`, image)
    return this.open(number)
  }

  /** Uploads an SSTable and then makes its stub durable. The caller removes the local file. */
  async upload(number: number, image: Uint8Array, coldStart: number, coldEnd: number): Promise<File> {
    const keyId = this.keys?.active ?? 0
    const stored = (await this.keys?.seal(image)) ?? image
    const object = await this.cold!.upload(number, stored)
    const stub = { object, objectBytes: stored.length, keyId, size: image.length, coldStart, coldEnd }
    this.unconfirmed.add(object)
    await replaceFile(this.io, this.files, `${this.directory}/${stubName(number)}`, encodeStub(stub, image))
    const file = (await this.#openCold(number))!
    this.unconfirmed.delete(object)
    return file
  }

  /** Objects that a stub on disk may name although no open file does. They are kept until the next start. */
  readonly unconfirmed = new Set<string>()

  async #openCold(number: number): Promise<File | undefined> {
    const stub = await this.#find(`${this.directory}/${stubName(number)}`)
    try {
      if (stub === undefined) return undefined
      if (this.cold !== undefined) return await ColdFile.open(stub, this.cold, this.keys)
      throw new DbError('config_file_error', `${this.directory} has SSTables in a cold store, and none is configured`, {
        hint: 'Pass its location with --cold, or with the option cold.',
      })
    } catch (error) {
      await stub?.close()
      throw error
    }
  }

  async #find(path: string): Promise<File | undefined> {
    try {
      return await this.files.open(path, { readOnly: true })
    } catch (error) {
      if (error instanceof DbError && error.code === 'undefined_file') return undefined
      throw error
    }
  }
}
