/** A simulated S3 service. All nodes of a world share it through `s3://` locations, and it outlives them. */
import { DbError, getOrInsert } from '../base/index.ts'
import { checkObjectName, holdsBytes, type ObjectPage, type ObjectStore, pageOf, redactLocation } from '../io/index.ts'

export interface ObjectRequest {
  readonly kind: 'put' | 'get' | 'list' | 'delete'
  readonly host: string
  readonly location: string
  /** The object's name, or the prefix of a listing. */
  readonly name: string
}

/** 'unavailable' and 'denied' fail without an effect. 'lost-response' takes effect and then fails. */
export type ObjectFault = 'unavailable' | 'denied' | 'lost-response'

export class SimObjectService {
  /** Sees each request when it arrives, and may fail it. */
  onRequest: ((request: ObjectRequest) => ObjectFault | undefined) | undefined
  readonly #locations = new Map<string, Map<string, Uint8Array>>()

  /** The objects at a location, for tests to inspect or damage. */
  objects(location: string): Map<string, Uint8Array> {
    const key = redactLocation(location).replace(/\/+$/, '')
    return getOrInsert(this.#locations, key, () => new Map())
  }
}

interface Caller {
  readonly host: string
  /** Resolves after a network delay, and never if the caller has crashed. */
  travel(): Promise<void>
}

export class SimObjectStore implements ObjectStore {
  readonly location: string
  readonly #service: SimObjectService
  readonly #caller: Caller
  readonly #objects: Map<string, Uint8Array>

  constructor(service: SimObjectService, caller: Caller, location: string) {
    this.location = redactLocation(location).replace(/\/+$/, '')
    this.#service = service
    this.#caller = caller
    this.#objects = service.objects(location)
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    await this.#request('put', checkObjectName(name), () => this.#objects.set(name, new Uint8Array(bytes)))
  }

  async putIfAbsent(name: string, bytes: Uint8Array): Promise<boolean> {
    const create = () => !this.#objects.has(name) && !!this.#objects.set(name, new Uint8Array(bytes))
    return (await this.#request('put', checkObjectName(name), create)) || holdsBytes(this, name, bytes)
  }

  get(name: string): Promise<Uint8Array | undefined> {
    return this.getRange(name, 0, Number.POSITIVE_INFINITY)
  }

  async getRange(name: string, offset: number, length: number): Promise<Uint8Array | undefined> {
    return this.#request('get', checkObjectName(name), () => this.#objects.get(name)?.slice(offset, offset + length))
  }

  list(prefix: string, after?: string, limit?: number): Promise<ObjectPage> {
    return this.#request('list', prefix, () => pageOf([...this.#objects.keys()].sort(), prefix, after, limit))
  }

  async delete(name: string): Promise<void> {
    await this.#request('delete', checkObjectName(name), () => this.#objects.delete(name))
  }

  async #request<T>(kind: ObjectRequest['kind'], name: string, serve: () => T): Promise<T> {
    await this.#caller.travel()
    const fault = this.#service.onRequest?.({ kind, name, host: this.#caller.host, location: this.location })
    const result = fault === undefined || fault === 'lost-response' ? serve() : undefined
    await this.#caller.travel()
    if (fault === undefined) return result as T
    const code = fault === 'denied' ? 'insufficient_privilege' : 'connection_failure'
    throw new DbError(code, `could not ${kind} ${name} in ${this.location}: ${fault}`)
  }
}
