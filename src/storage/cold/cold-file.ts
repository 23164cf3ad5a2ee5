/**
 * A cold SSTable: an object with the whole file, and a local stub (docs/formats/cold-tier.md).
 *
 *   SSTable   system blocks │ blocks of tables and indexes │ filter, index, footer
 *             └── stub ───┘                                └─────── stub ───────┘
 *
 * The stub holds all that a node needs to start and to replicate, so only queries depend on the cold store.
 */
import { crc32 } from 'node:zlib'
import { assert, DbError } from '../../base/index.ts'
import type { File } from '../../io/index.ts'
import type { Keyring } from '../encryption/keyring.ts'
import type { ColdStore } from './cold-store.ts'

export interface Stub {
  readonly object: string
  readonly objectBytes: number
  /** The data key of the object; 0 for plaintext. */
  readonly keyId: number
  /** The SSTable's size. Its bytes in [coldStart, coldEnd) are only in the object. */
  readonly size: number
  readonly coldStart: number
  readonly coldEnd: number
}

export function encodeStub(stub: Stub, image: Uint8Array): Buffer {
  const json = Buffer.from(JSON.stringify(stub))
  const header = Buffer.alloc(8)
  header.writeUInt32LE(json.length, 0)
  header.writeUInt32LE(crc32(json), 4)
  return Buffer.concat([header, json, image.subarray(0, stub.coldStart), image.subarray(stub.coldEnd)])
}

abstract class ReadOnlyFile implements File {
  abstract readonly path: string
  abstract size(): Promise<number>
  abstract read(into: Uint8Array, intoOffset: number, length: number, position: number): Promise<number>
  async write(): Promise<void> {
    assert(false, 'a cold SSTable is not written to')
  }
  truncate(): Promise<void> {
    return this.write()
  }
  async sync(): Promise<void> {}
  async close(): Promise<void> {}
}

class ObjectFile extends ReadOnlyFile {
  readonly path: string
  readonly #store: ColdStore
  readonly #stub: Stub

  constructor(store: ColdStore, stub: Stub) {
    super()
    this.path = `${store.location}/${stub.object}`
    this.#store = store
    this.#stub = stub
  }

  async size(): Promise<number> {
    return this.#stub.objectBytes
  }

  async read(into: Uint8Array, intoOffset: number, length: number, position: number): Promise<number> {
    const { object, objectBytes } = this.#stub
    const count = Math.max(0, Math.min(length, objectBytes - position))
    await this.#store.read(object, objectBytes, into.subarray(intoOffset, intoOffset + count), position)
    return count
  }
}

export class ColdFile extends ReadOnlyFile {
  readonly path: string
  readonly stub: Stub
  readonly #local: File
  /** Where the SSTable's bytes start in the stub file. */
  readonly #base: number
  readonly #openObject: () => Promise<File>
  #object: File | undefined

  private constructor(local: File, stub: Stub, base: number, openObject: () => Promise<File>) {
    super()
    this.path = local.path
    this.stub = stub
    this.#local = local
    this.#base = base
    this.#openObject = openObject
  }

  /** Takes over the open stub file. */
  static async open(local: File, store: ColdStore, keys: Keyring | undefined): Promise<ColdFile> {
    const start = Buffer.alloc(1024)
    await local.read(start, 0, start.length, 0)
    const json = start.subarray(8, 8 + start.readUInt32LE(0))
    if (json.length === 0 || crc32(json) !== start.readUInt32LE(4))
      throw new DbError('data_corrupted', 'the stub of a cold SSTable is damaged', {
        detail: `File ${local.path}, offset 0.`,
      })
    const stub: Stub = JSON.parse(json.toString())
    const object = new ObjectFile(store, stub)
    return new ColdFile(local, stub, 8 + json.length, async () => keys?.unseal(object) ?? object)
  }

  async size(): Promise<number> {
    return this.stub.size
  }

  async read(into: Uint8Array, intoOffset: number, length: number, position: number): Promise<number> {
    const { coldStart, coldEnd } = this.stub
    if (position + length <= coldStart) return this.#local.read(into, intoOffset, length, this.#base + position)
    if (position >= coldEnd)
      return this.#local.read(into, intoOffset, length, this.#base + coldStart + position - coldEnd)
    this.#object ??= await this.#openObject()
    return this.#object.read(into, intoOffset, length, position)
  }

  override close(): Promise<void> {
    return this.#local.close()
  }
}
