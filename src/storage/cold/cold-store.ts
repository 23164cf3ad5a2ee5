/**
 * The objects of one data directory in a cold store. Their names start with the directory's random id, so nodes can
 * share a location, and end with a random suffix, so a name is never written twice.
 */
import { asDbError, DbError } from '../../base/index.ts'
import { type Io, listObjects, type ObjectStore, openObjectStore, readText } from '../../io/index.ts'
import { recordFeature } from '../data-directory.ts'
import { replaceFile } from '../replace-file.ts'
import { ChunkCache } from './chunk-cache.ts'

export interface ColdOptions {
  /** An absolute directory path or `s3://bucket/prefix`. */
  readonly location: string
  /** An SSTable moves when its newest write is this old. Default 7 days. */
  readonly afterSeconds?: number
  /** The limit of the local cache. Default 1 GiB. */
  readonly cacheBytes?: number
  /** Neither moves nor deletes anything: for the scratch copy of a directory. */
  readonly readOnly?: boolean
}

/** A failed request to the cold store. Background work retries it instead of ending the node. */
export class ColdStoreError extends DbError {
  constructor(location: string, cause: unknown) {
    super('io_error', `the cold store ${location} is unavailable: ${asDbError(cause).message}`, {
      cause,
      hint: 'Check the store and its credentials, then retry. Data on the local disk remains available.',
    })
  }
}

const idFile = 'COLD'
const chunkBytes = 512 * 1024

export class ColdStore {
  readonly afterMicros: number
  readonly readOnly: boolean
  readonly cache: ChunkCache
  /** Failed requests. */
  errors = 0
  readonly #io: Io
  readonly #objects: ObjectStore
  readonly #prefix: string
  readonly #fetching = new Map<string, Promise<Uint8Array>>()

  private constructor(io: Io, directory: string, objects: ObjectStore, id: string, options: ColdOptions) {
    this.#io = io
    this.#objects = objects
    this.#prefix = `${id}-`
    this.readOnly = options.readOnly === true
    this.afterMicros = (options.afterSeconds ?? 7 * 86_400) * 1e6
    this.cache = new ChunkCache(io, `${directory}/cold-cache`, options.cacheBytes ?? 1 << 30)
  }

  /** Sends no request, so a node starts while the store is down. */
  static async open(io: Io, directory: string, options: ColdOptions): Promise<ColdStore> {
    const objects = openObjectStore(io, options.location)
    const path = `${directory}/${idFile}`
    if (!options.readOnly) await recordFeature(io, directory, 'coldTier')
    if (!(await io.disk.list(directory)).includes(idFile))
      await replaceFile(io, io.disk, path, Buffer.from(`${Buffer.from(io.random.bytes(12)).toString('hex')}\n`))
    const id = (await readText(io, path)).trim()
    if (!/^[0-9a-f]{24}$/.test(id))
      throw new DbError('data_corrupted', `${path} is damaged`, { hint: 'Remove it. Cold SSTables stay readable.' })
    const store = new ColdStore(io, directory, objects, id, options)
    await store.cache.reset()
    return store
  }

  /** Opens a store for reading only, without a cache and without touching the directory. */
  static reader(io: Io, directory: string, location: string): ColdStore {
    return new ColdStore(io, directory, openObjectStore(io, location), 'none', { location, cacheBytes: 0 })
  }

  get location(): string {
    return this.#objects.location
  }

  /** Returns the name of the new object. */
  async upload(table: number, bytes: Uint8Array): Promise<string> {
    const name = `${this.#prefix}${table}-${Buffer.from(this.#io.random.bytes(6)).toString('hex')}.table`
    await this.#request(() => this.#objects.put(name, bytes))
    return name
  }

  /** Deletes this directory's objects that are not in use. No upload may be in flight. */
  async sweep(inUse: (name: string) => boolean): Promise<void> {
    await this.#request(async () => {
      for await (const name of listObjects(this.#objects, this.#prefix)) {
        if (inUse(name) || this.#io.dead) continue
        await this.#objects.delete(name)
        await this.cache.evictAll(name)
      }
    })
  }

  /** Fills `into` from `position` of an object of `size` bytes. Throws ColdStoreError or data_corrupted. */
  async read(name: string, size: number, into: Uint8Array, position: number): Promise<void> {
    for (let done = 0; done < into.length;) {
      const within = (position + done) % chunkBytes
      const start = position + done - within
      const part = into.subarray(done, done + chunkBytes - within)
      if (!(await this.cache.read(`${name} ${start}`, part, within)))
        part.set((await this.#fetch(name, size, start)).subarray(within, within + part.length))
      done += part.length
    }
  }

  #fetch(name: string, size: number, start: number): Promise<Uint8Array> {
    const chunk = `${name} ${start}`
    const download = async (): Promise<Uint8Array> => {
      const length = Math.min(chunkBytes, size - start)
      const bytes = await this.#request(() => this.#objects.getRange(name, start, length))
      if (bytes?.length !== length)
        throw new DbError('data_corrupted', `a cold SSTable is ${bytes === undefined ? 'missing' : 'truncated'}`, {
          detail: `Object ${name} in ${this.location}.`,
          hint: 'Check the cold location, or restore the object.',
        })
      await this.cache.add(chunk, bytes)
      return bytes
    }
    const fetching = this.#fetching.get(chunk) ?? download().finally(() => this.#fetching.delete(chunk))
    this.#fetching.set(chunk, fetching)
    return fetching
  }

  async #request<T>(send: () => Promise<T>): Promise<T> {
    try {
      return await send()
    } catch (error) {
      this.errors++
      throw new ColdStoreError(this.location, error)
    }
  }
}
