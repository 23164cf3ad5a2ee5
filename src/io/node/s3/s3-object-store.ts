/**
 * An object store in an S3 bucket. s3mini signs the requests.
 *
 * As the S3 user guide prescribes, these are retried with exponential backoff and full jitter: 5xx responses (503 SlowDown
 * is throttling), 429, RequestTimeout, 409 ConditionalRequestConflict and broken connections.
 */

import { createHash } from 'node:crypto'
import type { S3mini } from 's3mini'
import { DbError } from '../../../base/index.ts'
import {
  checkObjectName,
  defaultPageSize,
  holdsBytes,
  isObjectName,
  type ObjectPage,
  type ObjectStore,
  redactLocation,
} from '../../object-store.ts'
import type { Random, Tasks } from '../../ports.ts'
import { Backoff, fullJitter, sleep } from '../../timers.ts'
import { realTimers } from '../real-timers.ts'
import { progressFetch } from './progress-fetch.ts'
import { CredentialSource, type S3Credentials } from './s3-credentials.ts'
import { parseS3Location, type S3Location } from './s3-location.ts'

const maxAttempts = 7
const firstBackoffMs = 100
const stallMs = 60_000
/** Not a valid object name, so listings omit it. */
const probeName = '_conditional-write-probe'
const ifAbsent = { 'if-none-match': '*' }
const staleCredentials = /^(ExpiredToken|InvalidToken|TokenRefreshRequired|InvalidAccessKeyId|SignatureDoesNotMatch)$/

/** The fields of s3mini's errors. `status` is absent when no response arrived. */
interface S3Failure {
  readonly status?: number
  readonly code?: string
  readonly name?: string
}

function isTransient({ status, code }: S3Failure): boolean {
  if (status === undefined || status === 429 || (status >= 500 && status !== 501)) return true
  return code === 'RequestTimeout' || code === 'ConditionalRequestConflict' || code === 'OperationAborted'
}

export class S3ObjectStore implements ObjectStore {
  readonly location: string
  readonly #ports: { readonly tasks: Pick<Tasks, 'after'>; readonly random: Random }
  readonly #s3: S3Location
  readonly #credentials: CredentialSource
  #client: { readonly credentials: S3Credentials; readonly connected: Promise<S3mini> } | undefined
  #probed: Promise<void> | undefined

  constructor(ports: { tasks: Pick<Tasks, 'after'>; random: Random }, location: string, environment = process.env) {
    this.#ports = ports
    this.#s3 = parseS3Location(location, environment)
    this.#credentials = new CredentialSource(this.#s3.credentials, this.#s3.region)
    this.location = redactLocation(location).replace(/\/+$/, '')
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    await this.#upload(checkObjectName(name), bytes, {})
  }

  /** A retry after a lost response finds its own object, so 412 alone does not mean that another writer won. */
  async putIfAbsent(name: string, bytes: Uint8Array): Promise<boolean> {
    checkObjectName(name)
    this.#probed ??= this.#requireConditionalWrites().catch((error) => {
      this.#probed = undefined
      throw error
    })
    await this.#probed
    return (await this.#upload(name, bytes, ifAbsent)) || holdsBytes(this, name, bytes)
  }

  /** Some services accept If-None-Match and ignore it. The probe stays, since a bucket may forbid deletes. */
  async #requireConditionalWrites(): Promise<void> {
    for (let i = 0; i < 2; i++) if (!(await this.#upload(probeName, Uint8Array.of(1), ifAbsent))) return
    throw new DbError('feature_not_supported', `${this.location} ignores conditional writes`, {
      detail: "Two writers could overwrite each other's objects.",
      hint: 'Use a service that supports If-None-Match on PUT, or a directory.',
    })
  }

  get(name: string): Promise<Uint8Array | undefined> {
    return this.#download(name)
  }

  async getRange(name: string, offset: number, length: number): Promise<Uint8Array | undefined> {
    // HTTP has no empty range.
    return (await this.#download(name, offset, offset + Math.max(1, length)))?.subarray(0, length)
  }

  async list(prefix: string, after?: string, limit = defaultPageSize): Promise<ObjectPage> {
    const root = this.#s3.prefix
    const options = after === undefined ? {} : { 'start-after': root + after }
    const page = await this.#request('list objects', async (client) => {
      const found = await client.listObjectsPaged('/', root + prefix, limit, undefined, options)
      if (!found) throw { status: 404, code: 'NoSuchBucket' } satisfies S3Failure
      return found
    })
    const names = (page.objects ?? []).map(({ Key }) => String(Key).slice(root.length))
    return { names: names.filter(isObjectName), next: page.nextContinuationToken ? names.at(-1) : undefined }
  }

  async delete(name: string): Promise<void> {
    const key = this.#key(name)
    await this.#request(`delete ${name}`, (client) => client.deleteObject(key))
  }

  #key(name: string): string {
    return this.#s3.prefix + checkObjectName(name)
  }

  /** Returns false if a precondition failed. */
  async #upload(name: string, bytes: Uint8Array, conditions: Record<string, string>): Promise<boolean> {
    const key = this.#s3.prefix + name
    // Buckets with Object Lock require a checksum, and this is the one that all services know.
    const headers = { ...conditions, 'content-md5': createHash('md5').update(bytes).digest('base64') }
    return this.#request(`write ${name}`, async (client) => {
      try {
        await (await client.putObject(key, bytes, undefined, undefined, headers)).arrayBuffer()
        return true
      } catch (error) {
        if ((error as S3Failure).status === 412) return false
        throw error
      }
    })
  }

  async #download(name: string, start?: number, end?: number): Promise<Uint8Array | undefined> {
    const key = this.#key(name)
    return this.#request(`read ${name}`, async (client) => {
      try {
        return new Uint8Array(await (await client.getObjectRaw(key, start === undefined, start, end)).arrayBuffer())
      } catch (error) {
        const { status, code } = error as S3Failure
        if (status === 416) return new Uint8Array(0)
        if (status === 404 && code !== 'NoSuchBucket') return undefined
        throw error
      }
    })
  }

  async #request<T>(action: string, send: (client: S3mini) => Promise<T>): Promise<T> {
    const { tasks, random } = this.#ports
    const backoff = new Backoff(firstBackoffMs, Number.POSITIVE_INFINITY, fullJitter(random))
    for (let attempt = 1, isRenewed = false; ; attempt++) {
      const credentials = await this.#credentials.current(this.location)
      if (this.#client?.credentials !== credentials)
        this.#client = { credentials, connected: connect(this.#s3, credentials) }
      const client = await this.#client.connected
      try {
        return await send(client)
      } catch (error) {
        const failure = error as S3Failure
        if (!isRenewed && staleCredentials.test(failure.code ?? '') && this.#credentials.forget()) {
          isRenewed = true
          continue
        }
        if (!isTransient(failure) || attempt >= maxAttempts) throw this.#describe(action, failure)
        await sleep(tasks, backoff.next())
      }
    }
  }

  /** Omits the response body, which quotes the access key after a signature error. */
  #describe(action: string, failure: S3Failure): DbError {
    const { status, code = failure.name } = failure
    const cause = status === undefined ? `the request failed (${code})` : `S3 returned ${status} ${code}`
    const message = `could not ${action} in ${this.location}: ${cause}`
    if (isTransient(failure))
      return new DbError('connection_failure', message, { hint: 'Check the endpoint and the network, then retry.' })
    if (status === 403 || staleCredentials.test(code ?? ''))
      return new DbError('insufficient_privilege', message, { hint: 'Check the credentials and the bucket policy.' })
    if (status === 404) return new DbError('undefined_file', message, { hint: 'Create the bucket first.' })
    return new DbError('io_error', message, { hint: "Check the endpoint and the bucket's region." })
  }
}

type Sign = (method: string, key: string, query: object, headers: object) => unknown

async function connect({ bucketUrl: endpoint, region }: S3Location, credentials: S3Credentials): Promise<S3mini> {
  const { accessKeyId, secretAccessKey, sessionToken } = credentials
  const { S3mini } = await import('s3mini')
  const client = new S3mini({
    accessKeyId,
    secretAccessKey,
    region,
    endpoint,
    fetch: progressFetch(realTimers, stallMs),
  })
  if (sessionToken === undefined) return client
  // s3mini has no option for temporary credentials, and S3 requires their header to be signed.
  const signer = client as unknown as { _sign: Sign }
  const sign = signer._sign.bind(client)
  signer._sign = (method, key, query, headers) =>
    sign(method, key, query, { ...headers, 'x-amz-security-token': sessionToken })
  return client
}
