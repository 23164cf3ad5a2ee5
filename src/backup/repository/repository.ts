/** A backup destination: the backups and the archive of one cluster, all under one key or none. */
import { checkVersion, DbError, formats, knobs, MemoryAccount, type Timestamp } from '../../base/index.ts'
import { type Io, listObjects, type ObjectStore, openObjectStore } from '../../io/index.ts'
import { deriveKey, nonceBytes, readKeyFile } from '../../security/aead.ts'
import type { Batch } from '../stream/entries.ts'
import { checksumOf, unwrapJob, wrapJob } from './envelope.ts'
import { checkFormats, type Manifest, manifestName, nameOf, type Part, timestampOf } from './manifest.ts'
import { collect, pipelined } from './pipeline.ts'

export interface RepositoryOptions {
  readonly keyFile?: string
  readonly compression?: 'zstd' | 'none'
  /** From 1, the default and the fastest, to 19. */
  readonly compressionLevel?: number
}

interface Header {
  readonly format: number
  readonly id: string
  /** The id of the cluster that writes here. */
  readonly source: string
  /** Present if the objects are encrypted. */
  readonly keyCheck?: string
}

const headerName = 'repository'
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
const keyCheckOf = (key: Uint8Array, id: string): string => hex(deriveKey(key, `backup key check ${id}`))
/** By node: the parts in flight of all its repositories. */
const accounts = new WeakMap<Io, MemoryAccount>()

export class Repository {
  readonly objects: ObjectStore
  readonly id: string
  readonly source: string
  readonly #io: Io
  readonly #key: Uint8Array | undefined
  readonly #level: number

  private constructor(io: Io, objects: ObjectStore, header: Header, key: Uint8Array | undefined, level: number) {
    this.#io = io
    this.objects = objects
    this.id = header.id
    this.source = header.source
    this.#key = key && deriveKey(key, `backup objects ${header.id}`)
    this.#level = level
  }

  /** @param source the id of the cluster that wants to write; the repository is created if it is missing */
  static async open(io: Io, location: string, options: RepositoryOptions, source?: string): Promise<Repository> {
    const objects = openObjectStore(io, location)
    const key = options.keyFile === undefined ? undefined : await readKeyFile(io, options.keyFile)
    let stored = await objects.get(headerName)
    if (stored === undefined && source !== undefined) {
      const id = hex(io.random.bytes(16))
      const header: Header = { format: formats.backup.current, id, source, keyCheck: key && keyCheckOf(key, id) }
      await objects.putIfAbsent(headerName, Buffer.from(JSON.stringify(header)))
      stored = await objects.get(headerName)
    }
    if (stored === undefined) throw noBackups(objects.location)
    const header = parseHeader(stored, objects.location)
    checkKey(header, key, objects.location)
    if (source !== undefined && header.source !== source)
      throw new DbError('object_in_use', `${objects.location} holds the backups of another cluster`, {
        hint: 'Choose an empty destination. A restored database counts as another cluster.',
      })
    return new Repository(
      io,
      objects,
      header,
      key,
      options.compression === 'none' ? 0 : (options.compressionLevel ?? 1),
    )
  }

  get location(): string {
    return this.objects.location
  }

  async names(prefix: string): Promise<string[]> {
    return collect(listObjects(this.objects, prefix))
  }

  /** The timestamps in the names of all backups or archive segments, ascending. */
  async timestamps(prefix: string): Promise<Timestamp[]> {
    return (await this.names(prefix)).filter((name) => /^[a-z]+-\d{16}$/.test(name)).map(timestampOf)
  }

  /** Overlaps the reads or writes of parts, as far as the node's other transfers leave memory for it. */
  transfer<I, O>(items: Iterable<I> | AsyncIterable<I>, work: (item: I) => Promise<O>): AsyncGenerator<O> {
    const { backupPartsInFlight, backupPartBytes, nodePartsInFlight } = knobs
    if (!accounts.has(this.#io)) accounts.set(this.#io, new MemoryAccount(nodePartsInFlight * backupPartBytes))
    return pipelined(items, backupPartsInFlight, work, accounts.get(this.#io), backupPartBytes)
  }

  /** Consumes the batch's buffer. */
  async writePart(prefix: string, at: Timestamp, { section, bytes, count, storages }: Batch): Promise<Part> {
    const name = `${nameOf(prefix, at)}-${hex(this.#io.random.bytes(8))}`
    const object = await this.#wrap(name, bytes)
    await this.objects.put(name, object).catch(asFinalError)
    return { name, section, bytes: object.length, checksum: checksumOf(object), count, storages }
  }

  async readPart({ name, bytes, checksum }: Part): Promise<Uint8Array> {
    const object = await this.#require(name)
    if (object.length !== bytes) throw this.#damaged(name, `is truncated: it has ${object.length} of ${bytes} bytes`)
    if (checksumOf(object) !== checksum) throw this.#damaged(name, 'does not match its manifest')
    return this.#unwrap(name, object)
  }

  /** Returns false if another writer was first. */
  async writeManifest(manifest: Manifest): Promise<boolean> {
    const name = manifestName(manifest)
    return this.objects.putIfAbsent(name, await this.#wrapJson(name, manifest)).catch(asFinalError)
  }

  async readManifest(prefix: string, at: Timestamp): Promise<Manifest> {
    const name = nameOf(prefix, at)
    const manifest = await this.#unwrapJson<Manifest>(name, await this.#require(name))
    if (manifestName(manifest) !== name) throw this.#damaged(name, 'was renamed')
    checkFormats(manifest, this.location)
    return manifest
  }

  async writeJson(name: string, value: object): Promise<void> {
    await this.objects.put(name, await this.#wrapJson(name, value)).catch(asFinalError)
  }

  async readJson<T>(name: string): Promise<T | undefined> {
    const object = await this.objects.get(name)
    return object && this.#unwrapJson<T>(name, object)
  }

  missing(name: string): DbError {
    return new DbError('undefined_file', `backup object ${name} is missing from ${this.location}`, { hint: remedy })
  }

  async #require(name: string): Promise<Uint8Array> {
    const object = await this.objects.get(name)
    if (object === undefined) throw this.missing(name)
    return object
  }

  #wrapJson(name: string, value: object): Promise<Uint8Array> {
    return this.#wrap(name, new TextEncoder().encode(JSON.stringify(value)))
  }

  async #unwrapJson<T>(name: string, object: Uint8Array): Promise<T> {
    return JSON.parse(new TextDecoder().decode(await this.#unwrap(name, object)))
  }

  #wrap(name: string, bytes: Uint8Array): Promise<Uint8Array> {
    const { tasks, random } = this.#io
    const nonce = new Uint8Array(random.bytes(nonceBytes))
    return tasks.cpu(wrapJob, { name, bytes, key: this.#key, level: this.#level, nonce }, [bytes.buffer])
  }

  async #unwrap(name: string, bytes: Uint8Array): Promise<Uint8Array> {
    const content = await this.#io.tasks.cpu(unwrapJob, { name, bytes, key: this.#key }, [bytes.buffer])
    if (typeof content === 'string') throw this.#damaged(name, content)
    return content
  }

  #damaged(name: string, cause: string): DbError {
    return new DbError('data_corrupted', `backup object ${name} in ${this.location} ${cause}`, { hint: remedy })
  }
}

const remedy = 'Copy the object from another copy of this destination, or use an earlier backup.'

export function noBackups(location: string): DbError {
  return new DbError('undefined_file', `${location} holds no backup`, { hint: 'Check the location.' })
}

/** A job retries disk_full until there is space, but a full destination must fail the backup. */
function asFinalError(error: unknown): never {
  if (!(error instanceof DbError) || error.code !== 'disk_full') throw error
  throw new DbError('io_error', error.message, { hint: 'Free space at the destination.', cause: error })
}

function parseHeader(stored: Uint8Array, location: string): Header {
  let header: Header | undefined
  try {
    header = JSON.parse(new TextDecoder().decode(stored))
  } catch {}
  if (typeof header?.format !== 'number')
    throw new DbError('data_corrupted', `backup object ${headerName} in ${location} is damaged`, { hint: remedy })
  checkVersion(formats.backup, header.format, location)
  return header
}

function checkKey({ id, keyCheck }: Header, key: Uint8Array | undefined, location: string): void {
  if (keyCheck === (key && keyCheckOf(key, id))) return
  const [message, hint] =
    keyCheck === undefined
      ? [`${location} is not encrypted`, 'Omit the key file, or choose an empty destination.']
      : key === undefined
        ? [`${location} is encrypted`, 'Name its key file.']
        : [`wrong key for ${location}`, 'Use the key file of the first backup to this destination.']
  throw new DbError('invalid_parameter_value', message, { hint })
}
